import type { SyncEvent } from '../../src/base/model/event.js'
import { RETIRED_FILE } from '../../src/durable/commit/set-aside.js'
import type { Storage } from '../../src/items/storage/storage.js'
import type { MeshNodeOptions } from '../../src/node/config/config.js'
import { MeshNode } from '../../src/node/mesh-node.js'
import { ALL_CHECKERS } from '../checkers/all.js'
import type { Checker } from '../checkers/checker.js'
import { Cluster } from '../cluster/cluster.js'
import type { Server } from '../cluster/server.js'
import { countEvents } from '../coverage/count-events.js'
import { Coverage } from '../coverage/coverage.js'
import type { NameIn } from '../coverage/expected.js'
import { override, type Replacement } from '../override.js'
import { SimulatedStore } from '../store/simulated-store.js'
import { GroupSurvival } from '../strong/group-survival.js'
import { GroupWrites } from '../strong/group-writes.js'
import { StrongHistory } from '../strong/history.js'
import { limitTransactions, useRaftSizes } from '../strong/raft-sizes.js'
import { startRecovered } from '../strong/start-recovered.js'
import { Alterations } from './alterations.js'
import { attachApplication } from './application.js'
import { losesStrongKeys, useLogSizes } from './for-backends.js'
import { worldsNow } from './for-worlds.js'
import { lastingIn, takesNewNames } from './guests.js'
import { Holdings } from './holdings.js'
import { labelOfFrame } from './label-of-frame.js'
import { Ledger } from './ledger.js'
import type { Named } from './named.js'
import { nodeOptions } from './node-options.js'
import type { Place, RunOptions } from './options.js'
import { Probes } from './probes.js'
import type { Heard, OpenQuestion, PublishedEvent, Repeated, TimedValue } from './records.js'
import { type ServerStatus, statusOf } from './server-status.js'
import { crashSomeStops, damageSomePacks, watchStacks } from './sleep-sooner.js'
import { startAsServer } from './start-as-server.js'
import { TransferAccount } from './transfer-account.js'
import { tuningOf } from './tuning.js'
import type { Violation } from './violation.js'
import { WithdrawalBook } from './withdrawal-book.js'

/** A server whose process ended by itself is started again after this, as a supervisor would. */
const SUPERVISOR_DELAY_MS = 500
/** The key proves the identity of a server. Without it the mesh refuses the name, so operators keep a copy. */
const KEY_FILE = '/data/server.key'

/** One simulated history: the cluster, what the harness knows of it, and the first promise that was broken. */
export class Run {
  readonly cluster: Cluster<MeshNode>
  readonly ledger = new Ledger()
  readonly withdrawals = new WithdrawalBook()
  /** Operations by the name that they have in the ledgers of the servers. */
  readonly named = new Map<string, Named>()
  readonly holdings = new Holdings()
  readonly probes = new Probes()
  readonly coverage = new Coverage()
  readonly strong = new StrongHistory(() => this.nowUs)
  readonly groupWrites = new GroupWrites()
  readonly transfers = new TransferAccount()
  readonly alterations = new Alterations(this)
  /** That all servers share; undefined: they have links alone. */
  readonly store: SimulatedStore | undefined
  readonly checkers: readonly Checker[]
  readonly places: readonly Place[]
  readonly items: readonly string[]
  /** Items with the names that they get. */
  readonly renamed = new Map<string, string>()
  readonly published: PublishedEvent[] = []
  readonly timedValues: TimedValue[] = []
  /** By operation id. */
  readonly repeated = new Map<string, Repeated>()
  /** Servers that start with the secret file that a token gave them. */
  readonly invited = new Set<number>()
  /** Servers whose next start has `standingReport: true`. */
  readonly standingReports: Set<number>
  /** The servers that never drop a world, and so keep theirs in their configuration. */
  readonly steadyHosts = new Set<number>()
  readonly heard = new Map<string, Heard>()
  violation: Violation | undefined
  /** Why the run ended early without a verdict: it reached a documented limit of the product. */
  excuse: string | undefined
  #statuses: readonly ServerStatus[] = []
  #statusesAt = -1
  readonly #open = new Set<OpenQuestion>()
  readonly #damaged = new Set<number>()
  readonly #survival = new GroupSurvival(this)
  readonly #cleanUps: (() => void)[] = []
  readonly #runningListeners: ((server: Server<MeshNode>, node: MeshNode) => void)[] = []
  readonly #lostDiskListeners: ((server: Server<MeshNode>) => void)[] = []
  readonly #restoredListeners: ((server: number, toUs: number) => void)[] = []
  /** Kernel events that the harness itself has scheduled for later. */
  plannedEvents = 0
  /** No process runs before this time, so the checkers have nothing to observe. */
  idleUntilUs = 0

  constructor(
    readonly options: RunOptions,
    record: boolean,
  ) {
    this.places = options.places
    this.standingReports = new Set(options.standingReports)
    this.items = Array.from({ length: options.items }, (_, number) =>
      options.workload === 'upper-case' ? `minecraft:"ITEM_${number}"` : `sim:item_${number}`,
    )
    this.cluster = new Cluster<MeshNode>(
      { ...options, record, labelOf: labelOfFrame },
      (server, environment, generation) =>
        this.#start(server, generation, {
          ...nodeOptions(this, server, generation),
          environment: { ...environment, probe: this.probes.of(server), tuning: tuningOf(options) },
        }),
      {
        running: (server, node) => this.#running(server, node),
        gone: (server) => this.#gone(server),
        startFailed: (server, error) => this.#startFailed(server, error),
        stopFailed: (server, error) => this.#stopFailed(server, error),
        uncaught: (server, error) => this.fail('N1', `uncaught: ${stackOf(error)}`, server),
        mayLoseDisk: (server) => this.#survival.mayLose(server),
        diskReplaced: (server, fromUs) => this.#forgot(server, fromUs),
        faultHappened: (kind) => this.coverage.count('fault', kind),
        diskDamaged: (server) => {
          this.#damaged.add(server)
          this.ledger.serverForgot(server, this.nowUs, undefined)
        },
      },
    )
    this.store = options.store && new SimulatedStore(this.cluster.kernel, options.store)
    this.cluster.store = this.store
    damageSomePacks(this)
    crashSomeStops(this)
    watchStacks(this)
    useRaftSizes(this)
    limitTransactions(this)
    useLogSizes(this)
    countEvents(this)
    this.checkers = ALL_CHECKERS.map((create) => create(this))
  }

  get nowUs(): number {
    return this.cluster.kernel.nowUs
  }

  /** The machine that runs a copy of another server's disk, if there is one. */
  get copy(): number | undefined {
    return this.options.copyOf === undefined ? undefined : this.options.names.length - 1
  }

  /** Under which name the server is known in the mesh: a copy has that of its original. */
  serverId(server: number, generation: number = this.cluster.servers[server]!.generation): string {
    const { copyOf, names } = this.options
    const name = names[server === this.copy ? copyOf! : server]!
    return takesNewNames(this.options, server) ? `${name}-${generation}` : name
  }

  /** Whether another process has the name of this server, or will have it. */
  isCopied(server: number): boolean {
    return this.copy !== undefined && (server === this.copy || server === this.options.copyOf)
  }

  /** The servers that the mesh consists of at the end. */
  get members(): readonly Server<MeshNode>[] {
    return this.cluster.servers.filter(({ number }) => number !== this.copy).slice(0, lastingIn(this.options))
  }

  /** Ends the run without a verdict: the product promises nothing for what follows. */
  endWithout(excuse: string): void {
    if (this.over) return
    this.excuse = excuse
    this.cluster.kernel.stop()
  }

  get over(): boolean {
    return this.violation !== undefined || this.excuse !== undefined
  }

  /** Counts a check of this invariant, which fails if the invariant is broken. */
  checked(invariant: NameIn<'check'>): void {
    this.coverage.count('check', invariant)
  }

  /** The first broken promise ends the run. */
  fail(invariant: string, detail: string, server: number | undefined): void {
    if (this.over) return
    this.violation = { invariant, detail, server, atUs: this.nowUs }
    this.cluster.recorder?.mark({
      kind: 'violation',
      server,
      atUs: this.nowUs,
      label: `${invariant}: ${detail}`,
    })
    this.cluster.kernel.stop()
  }

  /** Undoes what the run has done to the process it runs in. */
  cleanUp(): void {
    for (const task of this.#cleanUps.splice(0).reverse()) task()
  }

  atCleanUp(task: () => void): void {
    this.#cleanUps.push(task)
  }

  /** Replaces a method of a class until the run is over; ../override.ts says what for. */
  override<T extends object, K extends keyof T>(target: T, name: K, replace: Replacement<T, K>): void {
    this.atCleanUp(override(target, name, replace))
  }

  /** Called whenever a node has started. */
  onRunning(listener: (server: Server<MeshNode>, node: MeshNode) => void): void {
    this.#runningListeners.push(listener)
  }

  /** Called whenever a backup has been put back, with the time at which it was taken. */
  onRestored(listener: (server: number, toUs: number) => void): void {
    this.#restoredListeners.push(listener)
  }

  /** Called when a run with the suffix `+lost` has destroyed its disk. */
  onLostDisk(listener: (server: Server<MeshNode>) => void): void {
    this.#lostDiskListeners.push(listener)
  }

  /** Kills a server, and leaves it nothing but its key. */
  destroyDisk(server: Server<MeshNode>): void {
    server.replaceDisk(new Map())
    this.strong.answered()
    this.#forgot(server.number, undefined)
    for (const listener of this.#lostDiskListeners) listener(server)
  }

  /** Lets days pass at no cost, by freezing all processes while their clocks go on. */
  idle(ms: number): Promise<void> {
    this.idleUntilUs = this.nowUs + ms * 1_000
    for (const { machine } of this.cluster.servers) machine.process?.blockUntil(this.idleUntilUs)
    return new Promise((resolve) => this.cluster.after(ms, resolve))
  }

  observe(): void {
    this.#survival.observe()
    for (const checker of this.checkers) checker.observe?.()
  }

  /** What every running node holds; taken once between two events, since several checkers ask. */
  statuses(): readonly ServerStatus[] {
    const { executed } = this.cluster.kernel
    if (this.#statusesAt !== executed) {
      this.#statusesAt = executed
      this.#statuses = this.cluster.servers.flatMap((server) =>
        server.node === undefined ? [] : [statusOf(server, server.node)],
      )
    }
    return this.#statuses
  }

  hosts(server: number, place: Place): boolean {
    return place.world === undefined || worldsNow(this, server).includes(place.world)
  }

  storage(node: MeshNode, place: Place): Storage {
    return node.storage(place.storage, place.world === undefined ? {} : { world: place.world })
  }

  /** Watches a JavaScript promise of a node: it must settle while the process lives. */
  ask(
    server: Server<MeshNode>,
    what: string,
    promise: Promise<unknown>,
    done: (error: unknown) => void,
  ): void {
    const question = { what, server: server.number, generation: server.generation, atUs: this.nowUs }
    this.#open.add(question)
    const settle = (error: unknown) => {
      this.#open.delete(question)
      done(error)
    }
    promise.then(
      () => settle(undefined),
      (error: unknown) => settle(error ?? new Error('rejected with nothing')),
    )
  }

  openQuestions(): OpenQuestion[] {
    return [...this.#open].filter(({ server, generation }) => {
      const asked = this.cluster.servers[server]
      return asked?.generation === generation && asked.state === 'running'
    })
  }

  /**
   * Unless the servers choose, one founds the strong group, and its program says so at every start. Until the group has answered it may
   * found without having asked, as the first start after `silo-mesh init` does.
   */
  #start(server: number, generation: number, options: MeshNodeOptions): Promise<MeshNode> {
    // It has left, and was killed before it could say so: it begins as a new server.
    if (this.cluster.servers[server]!.machine.disk.image().has(`/data/${RETIRED_FILE}`)) {
      this.strong.answered()
      this.#forgot(server, undefined)
    }
    const isRecovered = this.groupWrites.recoveries.delete(server)
    const startNode = this.options.kinds ? startAsServer : (given: MeshNodeOptions) => MeshNode.start(given)
    const start = isRecovered ? startRecovered : startNode
    if (this.options.selfFounding)
      return start(server === this.groupWrites.namedFounder ? { ...options, found: true } : options)
    const { founder, founderAsks = false, secondFounder } = this.options
    if (server !== founder && server !== secondFounder) return start({ ...options, found: false })
    // A server whose disk is copied returns as a later incarnation, which belongs to no group yet.
    const isRepeated = generation > 1 && (server !== founder || this.isCopied(server))
    const asks = isRepeated || (server === founder && (this.strong.founded || founderAsks))
    const ephemeral = options.dataDir === undefined
    return start({ ...options, found: asks ? true : 'without-asking', ephemeral })
  }

  #running(server: Server<MeshNode>, node: MeshNode): void {
    const keyFile = server.machine.disk.image().get(KEY_FILE)
    if (keyFile !== undefined) server.keptElsewhere.set(KEY_FILE, keyFile)
    const events = new Set<string>()
    const key = `${server.number} ${server.generation}`
    this.heard.set(key, { sinceUs: this.nowUs, events })
    this.#mark(server.number, 'node runs')
    for (const listener of this.#runningListeners) listener(server, node)
    attachApplication(this, server, node)
    const hear = (event: SyncEvent) => {
      if (event.type === 'SERVER_JOIN' || event.type === 'SERVER_LEAVE') return
      this.checked('E2')
      // What a store lost and a server puts back later is created once more, as the version that it was.
      // So is an entity whose deletion a recovery has given up.
      const mayComeBack =
        (losesStrongKeys(this.options) || this.groupWrites.areSomeGivenUp) &&
        /^(ANCHOR|TRANSFER)_/.test(event.type)
      if (events.has(event.eventId) && !mayComeBack)
        this.fail('E2', `event ${event.eventId} came twice`, server.number)
      events.add(event.eventId)
    }
    // Named subscribers get both kinds, and the clocks decide which kind an event is.
    node.on('event', hear).on('earlierEvent', hear)
    node.on('mismatch', ({ serverId, replica }) => {
      if (this.alterations.explains(replica)) return
      this.fail('S1', `${server.name} reports unequal state with ${serverId} for ${replica}`, server.number)
    })
    node.on('incarnation', ({ replica }) => this.#mark(server.number, `new incarnation ${replica}`))
    node.on('linkRefused', (refusal) => this.#mark(server.number, `link refused: ${JSON.stringify(refusal)}`))
    const restartWhenFailed = () => {
      if (node.status().journal !== 'failed') return
      this.#mark(server.number, 'journal failed: the supervisor restarts the process')
      const { generation } = server
      this.cluster.after(SUPERVISOR_DELAY_MS, () => {
        if (server.generation !== generation) return
        server.kill()
        server.start()
      })
    }
    node.on('journal', ({ status }) => {
      this.#mark(server.number, `journal ${status}`)
      if (status === 'failed') restartWhenFailed()
    })
    restartWhenFailed()
  }

  #gone(server: Server<MeshNode>): void {
    this.#mark(server.number, 'process gone')
    if (this.#keepsNothing(server.number)) this.#forgot(server.number, undefined)
  }

  /** Its disk is as it was at `backToUs`, or empty. */
  #forgot(server: number, backToUs: number | undefined): void {
    const toUs = this.#keepsNothing(server) ? undefined : backToUs
    this.ledger.serverForgot(server, this.nowUs, toUs)
    this.holdings.forgot(server, this.nowUs, toUs)
    if (toUs === undefined) return
    for (const listener of this.#restoredListeners) listener(server, toUs)
  }

  #keepsNothing(server: number): boolean {
    return this.options.durability[server] === 'memory'
  }

  #startFailed(server: Server<MeshNode>, error: unknown): void {
    this.#mark(server.number, `start failed: ${textOf(error)}`)
    if (this.#damaged.has(server.number)) {
      // A stored bit was flipped, here or in the backup that was put back. What the message advises: move the
      // directory away and let the server rejoin with an empty one.
      server.replaceDisk(new Map())
      this.#forgot(server.number, undefined)
    } else if (!isDiskTrouble(error)) {
      this.fail('N2', `${server.name} does not start: ${textOf(error)}`, server.number)
      return
    }
    this.cluster.after(SUPERVISOR_DELAY_MS, () => server.start())
  }

  #stopFailed(server: Server<MeshNode>, error: unknown): void {
    if (!isDiskTrouble(error))
      this.fail('N2', `${server.name} does not stop: ${textOf(error)}`, server.number)
  }

  #mark(server: number, label: string): void {
    this.cluster.recorder?.mark({ kind: 'node', server, atUs: this.nowUs, label })
  }
}

const TROUBLE = new Set<unknown>(['DISK_FULL', 'DISK_FAILED', 'JOURNAL_FAILED', 'STORE_FOREIGN'])

/** Whether a fault of a disk or a store explains the error. If so, a supervisor tries again. */
function isDiskTrouble(error: unknown): boolean {
  return TROUBLE.has((error as { code?: unknown } | undefined)?.code)
}

export function textOf(error: unknown): string {
  return error instanceof Error ? `${error.name}: ${error.message}` : String(error)
}

/** With where it was thrown, for what should not have been thrown at all. */
export function stackOf(error: unknown): string {
  return error instanceof Error && error.stack !== undefined ? error.stack : String(error)
}
