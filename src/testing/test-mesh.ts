import { InvalidArgumentError } from '../base/model/errors.js'
import { requireKnownOptions } from '../base/model/options.js'
import type { Tuning } from '../base/model/tuning.js'
import type { Environment, Scheduler } from '../base/ports/environment.js'
import { pause } from '../base/util/deadline.js'
import { serverAccess } from '../node/access/server.js'
import type { MeshNodeOptions } from '../node/config/config.js'
import { MeshNode } from '../node/mesh-node.js'
import type { EarlierSavesPorts } from '../save-stores/earlier/earlier-saves.js'
import { linkedSaves, type MemoryTable, memoryTable } from '../save-stores/memory-saves.js'
import { type GameOptions, GameServer, type SaveObserver } from '../server/game-server.js'
import { storesIn } from '../server/open-stores.js'
import { FOLDERS, type SavePlace } from '../server/places/save-place.js'
import { kindFor, requireGameOptions, requireTakeOver, splitOptions } from '../server/settings.js'
import { DEFAULT_DISK_PROFILE, type DiskProfile, type StoredDisk } from '../virtual/disk/store.js'
import type { Kernel } from '../virtual/kernel/kernel.js'
import { Machine } from '../virtual/machine.js'
import { DEFAULT_PROFILE, NetworkConditions, profileWithRoundTrip } from '../virtual/network/conditions.js'
import { VirtualNetwork } from '../virtual/network/network.js'
import type { MessageObserver } from '../virtual/network/pipe.js'
import { databaseLink } from './test-database.js'
import { TestTime } from './test-time.js'

const DISK_BYTES = 10_000_000_000
/** It is longer than any start waits for its first load. */
const START_TIMEOUT_MS = 120_000

/** Options of a `TestMesh`. */
export interface TestMeshOptions {
  /**
   * Seeds the simulated delays and random numbers. The same seed and the same calls give the same run. Default 1.
   */
  readonly seed?: number | string
  /**
   * 'virtual' (default): time passes only while `start`, `passUntil` or `pass` waits, as fast as the machine can.
   * 'real': time passes by itself, so that any code can await promises of the nodes.
   */
  readonly time?: 'virtual' | 'real'
  /** The time of a round trip to the saves of `startServer`, in milliseconds. Default 0. */
  readonly databaseMs?: number
  /**
   * The time of a round trip between any two servers, in milliseconds. Messages also have a little jitter, and keep their order.
   * By default the servers share a local network, in which each pair has its own round trip of up to 10 ms.
   */
  readonly roundTripMs?: number
}

/** Options of a node in a `TestMesh`; all have defaults. */
export type TestNodeOptions = Partial<Omit<MeshNodeOptions, 'serverId' | 'environment'>>

/** Options of `TestMesh.startServer()`: the description of the game, and any options of its node. */
export interface TestServerOptions<Player = unknown, Chunk = unknown>
  extends GameOptions<Player, Chunk>,
    TestNodeOptions {}

interface TestServer {
  readonly number: number
  readonly machine: Machine
  node: MeshNode | undefined
  hasStopped: boolean
  /** The timers of its latest process. */
  scheduler?: Scheduler
  isCutFromDatabase?: boolean
}

/**
 * Several servers with real nodes in one process, for tests of an application. Network, disks, clocks and randomness are
 * in memory; no socket is opened and no file is written.
 */
export class TestMesh implements AsyncDisposable {
  /** @internal The tuning of the nodes that start from now on. */
  tuning: Partial<Tuning> = {}
  /** @internal Replaces ports of the nodes that start from now on. */
  ports: Partial<Environment> = {}
  /** @internal The disks of the servers that first start from now on. */
  diskProfile: DiskProfile = DEFAULT_DISK_PROFILE
  /** @internal Is called for each frame that reaches a server. */
  onFrame: MessageObserver | undefined
  readonly #time: TestTime
  readonly #network: VirtualNetwork
  readonly #servers = new Map<string, TestServer>()
  /** The stores of `startServer`, by the names that its descriptions give. */
  readonly #saves = new Map<string, MemoryTable>()
  readonly #databaseMs: number

  constructor(options: TestMeshOptions = {}) {
    requireKnownOptions('TestMesh', options, { seed: true, time: true, databaseMs: true, roundTripMs: true })
    const { databaseMs = 0, roundTripMs, seed = 1, time = 'virtual' } = options
    this.#databaseMs = checkDelay('databaseMs', databaseMs)
    const profile =
      roundTripMs === undefined
        ? DEFAULT_PROFILE
        : profileWithRoundTrip(checkDelay('roundTripMs', roundTripMs) * 1_000)
    this.#time = new TestTime(seed, time === 'real')
    const { kernel } = this.#time
    this.#network = new VirtualNetwork(
      kernel,
      new NetworkConditions(profile, kernel.random.fork('network')),
      (from, to, sentUs, frame) => this.onFrame?.(from, to, sentUs, frame),
    )
  }

  /**
   * Starts the node of a server. Without options it has a data directory, listens, and dials all servers that run; with a
   * `backend` it does neither. The first server founds the strong group. A server that has stopped or crashed starts again with
   * its old disk.
   * @throws InvalidArgumentError while the server runs, and what `MeshNode.start` throws
   */
  async start(serverId: string, options: TestNodeOptions = {}): Promise<MeshNode> {
    const server = this.#servers.get(serverId) ?? this.#addServer(serverId)
    if (server.node && !server.hasStopped) throw new InvalidArgumentError(`server ${serverId} runs already`)
    const isFirst = this.#servers.size === 1 && !server.hasStopped
    server.machine.kill()
    const { environment } = server.machine.start()
    server.scheduler = environment.scheduler
    const peers = [...this.#servers.values()].flatMap(({ node, hasStopped }) =>
      node && !hasStopped && node.address !== '' ? [node.address] : [],
    )
    const node = await this.passUntil(
      MeshNode.start({
        clusterId: 'test',
        ...(options.secretFile === undefined && { secret: new Uint8Array(32) }),
        dataDir: '/data',
        ...(options.backend ? {} : { listen: { host: serverId, port: 0 }, peers }),
        ...(isFirst && { found: true }),
        ...options,
        serverId,
        environment: { ...environment, ...this.ports, tuning: this.tuning },
      }),
    )
    server.node = node
    server.hasStopped = false
    node.on('stopped', () => {
      server.hasStopped = true
      server.node = undefined
    })
    return node
  }

  /**
   * Starts a server as `startServer` of `silo-mesh/server` does, without its socket, log and signals. All servers of this mesh keep their
   * saves in the same stores in memory, which outlive crashes.
   * @throws ConfigError, and as `start`
   */
  startServer<Player, Chunk = never>(
    serverId: string,
    options: TestServerOptions<Player, Chunk>,
  ): Promise<GameServer<Player, Chunk>> {
    return this.startObservedServer(serverId, options, undefined)
  }

  /** @internal */
  async startObservedServer<Player, Chunk>(
    serverId: string,
    options: TestServerOptions<Player, Chunk>,
    observer: SaveObserver | undefined,
  ): Promise<GameServer<Player, Chunk>> {
    requireGameOptions(options)
    const { game, rest } = splitOptions<Player, Chunk, Omit<TestServerOptions, 'player' | 'chunk'>>(options)
    const link = databaseLink({
      latencyMs: this.#databaseMs,
      isCut: () => server.isCutFromDatabase === true,
      isAlive: () => server.scheduler === scheduler && server.machine.process !== undefined,
      inNetwork: (ms) => this.after(ms),
      inProcess: (ms) => pause(scheduler!, ms),
    })
    // The stores are made before the process whose time they use.
    const timeOfCopies: EarlierSavesPorts = {
      clock: { monotonicMs: () => environment.clock.monotonicMs(), wallMs: () => environment.clock.wallMs() },
      scheduler: { after: (ms, task) => scheduler!.after(ms, task), soon: (task) => scheduler!.soon(task) },
      warn: (message) => alert({}, message),
    }
    const open: SavePlace['open'] = (name, storeOptions) => {
      if (!this.#saves.has(name)) this.#saves.set(name, memoryTable())
      return linkedSaves(this.#saves.get(name)!, link, storeOptions, timeOfCopies)
    }
    const stores = storesIn({ defaultNames: FOLDERS, open }, game)
    const isFirst = (this.#servers.get(serverId)?.number ?? this.#servers.size) === 0
    const ofNode = rest as TestNodeOptions
    requireTakeOver(game, ofNode)
    const node = await this.start(serverId, { ...kindFor({ found: isFirst, ...ofNode }), ...ofNode })
    const server = this.#server(serverId)
    const { scheduler } = server
    const { alert, environment } = serverAccess(node)
    const started = new GameServer(node, game, { ...stores, observer })
    try {
      await this.passUntil(serverAccess(node).awaitFirstLoad(), { timeoutMs: START_TIMEOUT_MS })
    } catch (error) {
      await this.passUntil(started.stop())
      throw error
    }
    return started
  }

  /** @internal Has the stores of that name keep their saves in this map. */
  useTable(name: string, saves: MemoryTable['saves']): void {
    this.#saves.set(name, memoryTable(saves))
  }

  /** @internal The time since the mesh was made. */
  get nowMs(): number {
    return this.#time.kernel.nowUs / 1_000
  }

  /** @internal */
  get kernel(): Kernel {
    return this.#time.kernel
  }

  /** @internal */
  diskOf(serverId: string): StoredDisk {
    return this.#server(serverId).machine.disk
  }

  /** @internal Like `pass`, but it does not itself make time pass. */
  after(ms: number): Promise<void> {
    return this.#time.after(ms)
  }

  /** A timer for a game's own code on a server. It waits while the server is frozen, and never fires after a crash. It does not make time pass. */
  sleep(serverId: string, ms: number): Promise<void> {
    return pause(this.#server(serverId).scheduler!, ms)
  }

  /**
   * Waits for a promise while time passes for all nodes.
   * @throws what the promise rejects with; AbortedError when it is still pending after `timeoutMs` (default 60,000)
   */
  passUntil<Value>(promise: Promise<Value>, options: { readonly timeoutMs?: number } = {}): Promise<Value> {
    requireKnownOptions('passUntil', options, { timeoutMs: true })
    return this.#time.passUntil(promise, options.timeoutMs ?? 60_000)
  }

  /** Lets time pass for all nodes, in milliseconds. */
  pass(ms: number): Promise<void> {
    return this.#time.pass(ms)
  }

  /** Cuts the network between two servers, in both directions, so the order does not matter. Open links notice it by their timeouts. */
  cut(serverId: string, otherId: string): void {
    const [one, other] = [this.#server(serverId), this.#server(otherId)]
    this.#network.conditions.cut(one.number, other.number)
    this.#network.conditions.cut(other.number, one.number)
  }

  /** Cuts a server off from the saves of `startServer`. With `databaseMs`, a write that is under way may land although it fails. */
  cutDatabase(serverId: string): void {
    this.#server(serverId).isCutFromDatabase = true
  }

  /**
   * Fills a server's disk, so that its writes fail until `heal`, also after a crash. With `freeBytes` the disk only reports that so little of its
   * 10 GB is left, and still takes writes.
   */
  fillDisk(serverId: string, options: { readonly freeBytes?: number } = {}): void {
    requireKnownOptions('fillDisk', options, { freeBytes: true })
    const { freeBytes = 0 } = options
    if (!(Number.isFinite(freeBytes) && freeBytes >= 0 && freeBytes <= DISK_BYTES))
      throw new InvalidArgumentError(`freeBytes: a number from 0 to ${DISK_BYTES} expected`)
    const disk = this.diskOf(serverId)
    disk.space = { freeBytes, totalBytes: DISK_BYTES }
    disk.full = freeBytes === 0
  }

  /** Lets a server's disk hang until `heal`, also after a crash. With `syncMs` it works, and each sync takes that long. */
  stallDisk(serverId: string, options: { readonly syncMs?: number } = {}): void {
    requireKnownOptions('stallDisk', options, { syncMs: true })
    const disk = this.diskOf(serverId)
    if (options.syncMs === undefined) disk.stall()
    else {
      disk.addedSyncUs = checkDelay('syncMs', options.syncMs) * 1_000
      disk.resume()
    }
  }

  /** Restores all connections that `cut` or `cutDatabase` has severed, and cures all disks. */
  heal(): void {
    for (const server of this.#servers.values()) {
      server.isCutFromDatabase = false
      server.machine.disk.cure()
    }
    for (const { number: from } of this.#servers.values())
      for (const { number: to } of this.#servers.values()) this.#network.conditions.restore(from, to)
  }

  /**
   * Ends a server's process at once, as `kill -9` does. With `losePower` its disk also loses what was not synced. Promises
   * of the old node never settle. `start` starts the server again.
   */
  crash(serverId: string, options: { readonly losePower?: boolean } = {}): void {
    requireKnownOptions('crash', options, { losePower: true })
    const server = this.#server(serverId)
    if (options.losePower) server.machine.losePower()
    else server.machine.kill()
    server.hasStopped = true
  }

  /** Lets time pass while a server's process does not run, as after SIGSTOP or in a long tick of the game. */
  freeze(serverId: string, ms: number): Promise<void> {
    this.#server(serverId).machine.process?.blockUntil(this.#time.kernel.nowUs + ms * 1_000)
    return this.pass(ms)
  }

  /** Cures all disks and stops all nodes; after that no time passes. Idempotent. */
  async stop(): Promise<void> {
    for (const { machine } of this.#servers.values()) machine.disk.cure()
    const running = [...this.#servers.values()].filter(({ hasStopped }) => !hasStopped)
    try {
      await this.passUntil(Promise.all(running.map(({ node }) => node?.stop())))
    } finally {
      this.#time.end()
    }
  }

  /** Calls `stop`; for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  #server(serverId: string): TestServer {
    const server = this.#servers.get(serverId)
    if (!server) throw new InvalidArgumentError(`no server ${serverId} was started`)
    return server
  }

  #addServer(serverId: string): TestServer {
    const number = this.#servers.size
    const machine = new Machine(this.#time.kernel, this.#network, {
      server: number,
      disk: this.diskProfile,
      clockRate: 1,
      wallOffsetMs: 0,
    })
    const server = { number, machine, node: undefined, hasStopped: false }
    this.#servers.set(serverId, server)
    return server
  }
}

/** @throws InvalidArgumentError */
function checkDelay(name: string, ms: number): number {
  if (!Number.isFinite(ms) || ms < 0)
    throw new InvalidArgumentError(`${name}: a number from 0 on expected, in milliseconds`)
  return ms
}
