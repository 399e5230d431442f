import { AbortedError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { holdsWithin, pause } from '../../base/util/deadline.js'
import { ProcessFailure } from '../../platform/forked-program.js'
import { machineMs } from '../../platform/machine-time.js'
import type { Crash } from '../core/history/plays.js'
import type { Backup, Fault, Recovery } from '../core/history/records.js'
import { MIN_OPERATIONS } from '../core/judge/evidence.js'
import type { GameSettings } from '../players/chaos-game.js'
import type { DatabaseType } from '../players/database-pools.js'
import { createDatabase } from '../players/database-pools.js'
import type { StorePlace } from '../players/store-faults.js'
import type { ProgressReport } from '../processes/progress.js'
import { areEqual } from '../processes/server-state.js'
import type { AddedKind, StepOptions } from '../script.js'
import { ChaosBackend } from './chaos-backend.js'
import { ChaosServer } from './chaos-server.js'
import { BACKEND, DATABASE, Links } from './links.js'
import { PlayerProxy } from './player-proxy.js'
import type { RunDirectory } from './run-directory.js'

const SECRET_BYTES = 32
const KEEPERS = 2
/** A backup dumps a whole database, and the one that a new server has is its own. */
const GAME_DATABASE = 'game'
const LOOK_MS = 50
const DETAIL_MS = 100
/**
 * The operations that each server makes in a step. The judge needs fewer, but does not count those begun before the
 * step.
 */
const OPERATIONS_A_STEP = 1.5 * MIN_OPERATIONS
/** A step that is shorter than this share of the run needs proportionally fewer operations. */
const WHOLE_STEP = 0.1
/** Anything that takes longer than this is stuck, even on a busy machine. */
export const PATIENCE_MS = 60_000

/** The servers of a run, and the workload that they run. */
export interface Cast {
  readonly cluster: string
  readonly servers: readonly string[]
  /** The path of the module that each server process runs. It calls `serveNode`. */
  readonly module: string
  /** What the progress line calls the operations that the workload has completed. */
  readonly counted: string
  /** Whether players roam over the servers, and some servers are keepers. */
  readonly hasPlayers: boolean
  /** See `Scenario`. */
  readonly callbackTimeoutMs?: number | undefined
  readonly oldVaults?: number | undefined
  readonly copiesPacks?: boolean | undefined
  readonly takesBackups?: boolean | undefined
  readonly assemblesByHand?: boolean | undefined
}

export interface StageOptions {
  /** Whether to keep the directory with the data and the witness logs. */
  readonly keep?: boolean
  /** How long the clients work. */
  readonly seconds: number
  readonly seed: number
  /** Type of a backend that the servers share instead of links. */
  readonly backend?: string
  /** The type of a private database for the players' saves, which are in a folder otherwise. */
  readonly saves?: DatabaseType
  /** The directory of a built package of the previous release. */
  readonly previous?: string
}

/** The servers of a run, the links between them, and the faults so far. */
export class Stage {
  /** The members of the mesh. */
  readonly servers: Map<string, ChaosServer>
  readonly departed: ChaosServer[] = []
  /** The servers that the script has added, even if they are gone. */
  readonly added = new Map<string, AddedKind>()
  readonly recoveries: Recovery[] = []
  readonly backups: Backup[] = []
  readonly faults: Fault[] = []
  readonly crashes: Crash[] = []
  /** This includes the keepers that have departed. */
  readonly keepers: string[]
  readonly players: PlayerProxy | undefined
  readonly originMs = machineMs()
  readonly clones: ChaosServer[] = []
  readonly network: Links
  backend: ChaosBackend | undefined
  /** The database of saves. */
  database: ChaosBackend | undefined
  readonly secret: string
  private lastNumber: number
  private readonly ended = new AbortController()

  constructor(
    readonly environment: Environment,
    readonly directory: RunDirectory,
    readonly cast: Cast,
    readonly options: StageOptions,
    readonly progress: ProgressReport,
    interrupted: AbortSignal,
  ) {
    onAbort(interrupted, () => this.end(new AbortedError('the run was interrupted')))
    this.secret = Buffer.from(environment.random.bytes(SECRET_BYTES)).toString('hex')
    this.servers = new Map(cast.servers.map((name) => [name, this.create(name, name)]))
    this.lastNumber = cast.servers.length
    this.network = new Links((name) => this.portOf(name), options.seed)
    this.keepers = cast.hasPlayers ? cast.servers.slice(0, KEEPERS) : []
    this.players = cast.hasPlayers ? new PlayerProxy(this) : undefined
  }

  private portOf(name: string): number | undefined {
    if (name === BACKEND) return this.backend?.port
    return name === DATABASE ? this.database?.port : this.servers.get(name)?.port
  }

  /** @throws ProcessFailure */
  requirePlayers(): PlayerProxy {
    if (!this.players) throw new ProcessFailure('this step needs players, and a run from --previous has none')
    return this.players
  }

  /** Creates a second process for the server, which reaches only `others`. The caller starts it. */
  async addClone(serverId: string, others: readonly string[]): Promise<ChaosServer> {
    if (this.clones.some(({ id }) => id === serverId))
      throw new ProcessFailure(`${serverId} has been cloned before`)
    const name = `clone-${serverId}`
    await this.network.open([name], others)
    this.clones.push(this.create(serverId, name))
    return this.clones.at(-1)!
  }

  /** Returns a name that no server has had. */
  claimName(): string {
    return `s${++this.lastNumber}`
  }

  /** Creates a server, which may take the place of `old`, and tells the others how to reach it. The caller starts it. */
  async addServer(name: string, old?: ChaosServer): Promise<ChaosServer> {
    const { backend, database, network } = this
    const others = [...this.servers.keys()]
    // It may hear of departed servers, and dials them in vain.
    const gone = this.departed.map(({ id }) => id)
    await network.open(
      [name],
      [...(backend ? [BACKEND] : [...others, ...gone]), ...(database ? [DATABASE] : [])],
    )
    if (!backend) await network.open(others, [name])
    for (const id of gone) network.setGone(id, true)
    await Promise.all(this.awake.map((server) => server.call('routes', network.routesOf(server.id))))
    if (old && this.keepers.includes(old.id)) this.keepers.push(name)
    const server = this.create(name, name)
    server.hasTiers = (old ?? this.server(others[0]!)).hasTiers
    this.servers.set(name, server)
    return server
  }

  noteDeparture(server: ChaosServer): void {
    this.servers.delete(server.id)
    this.departed.push(server)
  }

  private create(serverId: string, name: string): ChaosServer {
    const { directory, environment, options, originMs, secret } = this
    return new ChaosServer({
      environment,
      module: this.cast.module,
      params: {
        clusterId: this.cast.cluster,
        serverId,
        secret,
        dataDir: `${directory.path}/${name}`,
        witnessLog: `${directory.path}/${name}.log`,
        originMs,
        advertise: Links.advertised(serverId),
        seed: options.seed,
        oldVaults: this.cast.oldVaults,
        copiesPacks: this.cast.copiesPacks,
        isMember: !this.cast.servers.includes(serverId) && !this.keepers.includes(serverId),
        added: this.added.get(serverId),
        isClone: name !== serverId,
      },
      ways: () => {
        const { [Links.advertised(DATABASE)]: toDatabase, ...routes } = this.network.routesOf(name)
        return {
          routes,
          isKeeper: this.keepers.includes(serverId),
          ...(this.players && name === serverId && { game: this.gameWith(this.savesBy(toDatabase)) }),
          ...(this.backend && { backend: this.backend.settingsBy(routes[Links.advertised(BACKEND)]!) }),
        }
      },
      onLaunch: (pid) => directory.add(pid),
      onCrash: () => this.crashes.push({ type: 'crash', server: name, at: this.now() }),
      onGone: (isGone) => this.network.setGone(name, isGone),
      onUnexpectedEnd: (error) => this.end(error),
    })
  }

  gameWith(saves: StorePlace): GameSettings {
    const { assemblesByHand, callbackTimeoutMs, takesBackups } = this.cast
    return { saves, kits: this.requirePlayers().kits, assemblesByHand, callbackTimeoutMs, takesBackups }
  }

  private savesBy(proxy: string | undefined): StorePlace {
    const { database, directory, options } = this
    if (!database) return { type: 'folder', at: `${directory.path}/saves` }
    const url = new URL(String((proxy ? database.settingsBy(proxy) : database.settings).url))
    if (this.cast.takesBackups) url.pathname = GAME_DATABASE
    return { type: options.saves!, at: url.href }
  }

  /** The store of saves, without a proxy. */
  get saves(): StorePlace {
    return this.savesBy(undefined)
  }

  /** Fires when the run is over. */
  get signal(): AbortSignal {
    return this.ended.signal
  }

  /** Makes every step of the run fail for this reason. */
  end(reason: Error): void {
    if (!this.ended.signal.aborted) this.ended.abort(reason)
  }

  /** The servers that are running and not frozen. */
  get awake(): ChaosServer[] {
    return [...this.servers.values()].filter(({ isRunning, isFrozen }) => isRunning && !isFrozen)
  }

  get operations(): number {
    return [...this.servers.values(), ...this.departed].reduce((sum, { operations }) => sum + operations, 0)
  }

  /** Milliseconds since the run began. */
  now(): number {
    return Math.round((machineMs() - this.originMs) * 10) / 10
  }

  /** @throws ProcessFailure for a name that no server has */
  server(name: string): ChaosServer {
    const server = this.servers.get(name)
    if (!server)
      throw new ProcessFailure(`there is no server ${name}; there are ${[...this.servers.keys()].join(', ')}`)
    return server
  }

  /** Runs the work for every server at once. */
  all<T>(work: (server: ChaosServer) => Promise<T>): Promise<T[]> {
    return this.orEnd(Promise.all([...this.servers.values()].map(work)))
  }

  /** Starts all servers, and their clients once all are linked. */
  async open(): Promise<void> {
    const names = [...this.servers.keys()]
    const { directory, environment } = this
    const { backend, saves } = this.options
    if (backend) this.backend = await ChaosBackend.make(environment, directory, 'backend', backend)
    if (saves) this.database = await ChaosBackend.make(environment, directory, 'saves', saves)
    await this.backend?.start()
    await this.database?.start()
    if (saves && this.cast.takesBackups)
      await createDatabase(saves, String(this.database!.settings.url), GAME_DATABASE)
    await this.network.open(names, [...(backend ? [BACKEND] : names), ...(saves ? [DATABASE] : [])])
    const [first, ...others] = [...this.servers.values()]
    await this.orEnd(first!.start({ found: true }))
    await this.orEnd(Promise.all(others.map((server) => server.start())))
    const { hasTiers } = first!
    const most = Math.min(names.length, hasTiers ? 3 : 5)
    const voters = backend ? 0 : most - ((most + 1) % 2)
    await this.until('all servers linked, with enough voters', async () => {
      const states = await Promise.all(this.awake.map((server) => server.call('state', undefined)))
      return states.every(
        (state) =>
          (hasTiers ? state.alive : state.linked).length === names.length - 1 &&
          state.voters.length >= voters,
      )
    })
    await this.orEnd(first!.call('setUp', undefined))
    if (this.cast.oldVaults)
      await this.until('the old vaults on all servers', async () => {
        const states = await this.all((server) => server.call('state', undefined))
        return areEqual(states) && (!this.cast.copiesPacks || states.every(({ hasPacks }) => hasPacks))
      })
    await this.all((server) => server.play())
    await this.players?.play()
  }

  /** @throws ProcessFailure when it has not become true in time */
  async until(what: string, isTrue: () => Promise<boolean>, timeoutMs = PATIENCE_MS): Promise<void> {
    if (!(await this.becomes(timeoutMs, isTrue)))
      throw new ProcessFailure(`${what}: not within ${timeoutMs / 1000} s`)
  }

  becomes(timeoutMs: number, isTrue: () => Promise<boolean>): Promise<boolean> {
    return holdsWithin(this.environment, () => this.orEnd(isTrue()), timeoutMs, LOOK_MS)
  }

  /**
   * Lets the workload run for a share of the run. On a busy machine this takes longer, until every working server
   * has made the operations that a verdict needs.
   */
  async play(share: number, { atLeastMs = 0 }: StepOptions = {}): Promise<void> {
    const startMs = machineMs()
    const needed = Math.min(1, share / WHOLE_STEP) * OPERATIONS_A_STEP
    const goals = this.awake.map((server) => ({ server, goal: server.operations + needed }))
    const isEnough = () =>
      goals.every(
        ({ server, goal }) => server.operations >= goal || server.isStalled || !this.awake.includes(server),
      )
    const untilMs = startMs + Math.max(atLeastMs, share * this.options.seconds * 1000)
    while (machineMs() < untilMs || !(isEnough() || machineMs() > untilMs + PATIENCE_MS)) {
      await this.pause(DETAIL_MS)
      this.progress.detail(`${this.operations.toLocaleString('en')} ${this.cast.counted}`)
    }
  }

  /** Kills all remaining processes. */
  async tearDown(): Promise<void> {
    this.end(new AbortedError('the run is over'))
    const all = [...this.servers.values(), ...this.clones, this.backend, this.database]
    await Promise.all(all.map((each) => each?.kill()))
    this.network.close()
  }

  /** Returns the result of the work, but rejects as soon as the run is interrupted or a server dies unexpectedly. */
  orEnd<T>(work: Promise<T>): Promise<T> {
    const { signal } = this.ended
    return new Promise((resolve, reject) => {
      const unlisten = onAbort(signal, () => reject(signal.reason))
      work.then(resolve, reject).finally(unlisten)
    })
  }

  private pause(delayMs: number): Promise<void> {
    return this.orEnd(pause(this.environment.scheduler, delayMs))
  }
}
