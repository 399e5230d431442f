import type { Logger } from '../../base/model/logger.js'
import { LAST_OFFER_MS } from '../../base/model/timings.js'
import {
  type Backend,
  type BackendSession,
  type CellPosition,
  MAX_MESSAGES_SENT,
  type ServerMessage,
} from '../../base/ports/backend.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { holdsWithin, pause } from '../../base/util/deadline.js'
import type { GroupRecord } from '../../consensus/group/raft-records.js'
import type { Home } from '../../consensus/home/core/home.js'
import type { StoreHost } from '../../consensus/home/store-host.js'
import type { Replicator } from '../../mesh/gossip/core/replicator.js'
import type { Relay, RelayStatus } from '../../mesh/link/link-manager-options.js'
import type { BackendAdmission } from '../../mesh/membership/backend-admission.js'
import type { Partition } from '../../state/partition/partition.js'
import { Authenticator } from './authenticator.js'
import { CellExchange } from './cell-exchange.js'
import { BackendStore, type BackendStoreOptions } from './keys/backend-store.js'
import { isForwarding } from './keys/forwarding.js'
import { backendGroup, type LogEnd } from './keys/log-copy.js'
import { MessageNetwork } from './message-network.js'
import { OneAtATime } from './one-at-a-time.js'
import { type Call, SessionKeeper } from './session-keeper.js'
import { requireOwnStore } from './store-mark.js'

/** The most messages queued for the backend. Further ones are dropped, and their protocols resend them. */
export const MAX_MESSAGES_QUEUED = 8192
const STOP_STEP_MS = 10
/** How long the start of a node waits for the verdict on its name. */
const GUEST_START_MS = 10_000

export interface BackendDriverOptions {
  readonly backend: Backend
  /** The address scheme of servers reached through this backend. */
  readonly scheme: string
  readonly environment: Environment
  readonly logger: Logger
  readonly clusterId: string
  readonly serverId: string
  /** The mesh secret: rows of the backend are authenticated with it. */
  readonly secret: Uint8Array
  /** How often the node polls the backend when it gets no notification. */
  readonly syncIntervalMs: number
  /** How often the node checks for altered rows. */
  readonly checksumIntervalMs: number
  /** Whether large pieces are compressed. */
  readonly compression: boolean
  readonly admission: BackendAdmission
  /** Set if the data directory has yet to learn the name of its mesh. It throws if the backend may be another mesh's. */
  readonly unnamed?: { requireKnownWriter(positions: readonly CellPosition[]): void } | undefined
  readonly replicator: Replicator
  readonly partitions: ReadonlyMap<string, Partition>
  /** Whether no local write is still waiting to reach the partitions. */
  readonly isWritten: () => boolean
  /** Used while the backend holds the strong keys. */
  readonly keys: Pick<BackendStoreOptions, 'append' | 'disk' | 'onReplaced' | 'whenDurable'>
}

/** Ends an exchange whose store is no longer the home. */
class HomeLeft extends Error {}

/** Connects a node to any backend. It exchanges cells with the replicator and messages with the links. */
export class BackendDriver implements Relay, StoreHost {
  readonly scheme: string
  readonly network: MessageNetwork
  /** The strong keys of the cluster, if the backend holds them. */
  private store: BackendStore | undefined
  private isStarted = false
  private isStopping = false
  private hasCheckedName = false
  /** The name of this server's mailbox while it is a guest. */
  private alias: string | undefined
  private readonly authenticator: Authenticator
  private readonly keeper: SessionKeeper
  private readonly cells: CellExchange
  private readonly tasks: Readonly<
    Record<'cells' | 'keys' | 'checking' | 'sending' | 'receiving', OneAtATime>
  >
  private outbox: ServerMessage[] = []
  private timer: Timer | undefined

  constructor(private readonly options: BackendDriverOptions) {
    const { backend, clusterId, environment, scheme, secret, serverId } = options
    const { scheduler } = environment
    const authenticator = new Authenticator(secret, clusterId)
    const keeper = new SessionKeeper({
      ...options,
      alias: () => this.alias,
      admit: async (session) => {
        options.unnamed?.requireKnownWriter(await session.cells.positions(''))
        await Promise.all([requireOwnStore(session, authenticator.mark), this.checkName(session)])
      },
      onNews: (what) => {
        if (what === undefined) this.look()
        else if (what === 'messages') this.tasks.receiving.ask()
        else this.cells.arrived(what)
      },
      onUp: ({ identity }, wasAway) => {
        if (!this.isGuest) this.store?.up(identity, wasAway)
        this.cells.up()
        this.look()
      },
      onDown: () => {
        this.store?.down()
        this.cells.down()
      },
    })
    this.keeper = keeper
    this.authenticator = authenticator
    this.scheme = scheme
    this.cells = new CellExchange({
      ...options,
      authenticator,
      name: backend.name,
      onWork: () => this.tasks.cells.ask(),
    })
    this.network = new MessageNetwork({
      environment,
      scheme,
      serverId,
      alias: () => this.alias,
      post: (message) => this.post(message),
    })
    this.tasks = {
      cells: new OneAtATime(scheduler, () =>
        keeper.use((call) => (this.isGuest ? this.askForName(call) : this.cells.exchange(call))),
      ),
      keys: new OneAtATime(scheduler, () => this.withKeys((store, call) => store.exchange(call))),
      checking: new OneAtATime(scheduler, () => this.withKeys((store, call) => store.check(call))),
      sending: new OneAtATime(scheduler, () => this.send()),
      receiving: new OneAtATime(scheduler, () => this.receive()),
    }
  }

  /** @throws SiloMeshError when the backend cannot be used until an operator changes something */
  async start(): Promise<void> {
    this.isStarted = true
    this.store?.start()
    this.poll()
    await this.keeper.start()
    if (!this.isGuest) return
    // A program may write and stop without awaiting `ready`, and a guest could pass nothing on.
    const { admission, environment } = this.options
    const isDecided = () => admission.wasRefused || this.keeper.isAway || (!this.isGuest && this.keeper.isUp)
    await holdsWithin(environment, isDecided, GUEST_START_MS)
  }

  /** See `BackendAdmission`. */
  get isGuest(): boolean {
    return this.alias !== undefined
  }

  /** Lets a guest use the backend under its server's name. */
  admit(): void {
    if (!this.isGuest) return
    this.network.reset('this server moves to its own mailbox')
    this.alias = undefined
    this.keeper.reconnect()
    this.options.admission.admitted()
  }

  firstGroup(home: Home, start: LogEnd): GroupRecord {
    return backendGroup(home, start)
  }

  open(home: Home): BackendStore {
    const { keeper, options, authenticator } = this
    const { scheduler } = options.environment
    const onWork = () => this.tasks.keys.ask()
    const post = (message: ServerMessage) => this.post(message)
    const store = new BackendStore({
      ...options,
      ...options.keys,
      home,
      authenticator,
      scheduler,
      onWork,
      post,
    })
    this.store = store
    if (keeper.isUp && !this.isGuest) store.up(keeper.store.identity)
    if (this.isStarted) store.start()
    return store
  }

  close(): void {
    this.store?.leave()
    this.store = undefined
  }

  /** Names the store whose strong keys this server uses now, if it uses this backend's. */
  get logName(): string | undefined {
    return this.store?.logName
  }

  /** See `CellExchange`. */
  holdsOwnUpTo(partition: Partition): number {
    return this.cells.holdsOwnUpTo(partition)
  }

  /** What the backend has said about its settings. */
  get warnings(): readonly string[] {
    return this.keeper.warned
  }

  get status(): RelayStatus {
    const { keeper, store } = this
    const { identity, losesOnCrash } = keeper.store
    return {
      name: this.options.backend.name,
      connected: keeper.isUp,
      problem: keeper.problem?.message,
      store: {
        forMs: Math.round(keeper.forMs),
        identity,
        losesOnCrash,
        strongKeys: store && { revision: store.revision, epoch: store.epoch, open: store.isOpen },
      },
    }
  }

  async stop(): Promise<void> {
    const { clock, scheduler } = this.options.environment
    const endMs = clock.monotonicMs() + LAST_OFFER_MS
    const { cells, keeper, outbox } = this
    this.isStopping = true
    // A new server numbers its writes once it has seen the backend.
    const hasOffered = () => this.options.isWritten() && cells.isDone && outbox.length === 0
    const isDone = () => keeper.isAway || this.isGuest || (keeper.isUp && hasOffered())
    while (!isDone() && clock.monotonicMs() < endMs) await pause(scheduler, STOP_STEP_MS)
    this.network.stop()
    this.store?.stop()
    this.timer?.cancel()
    await this.keeper.stop()
    this.cells.down()
  }

  private async checkName({ cells }: BackendSession): Promise<void> {
    if (this.hasCheckedName) return
    const { admission, environment } = this.options
    const positions = await cells.positions('')
    // The answer to an attempt that has timed out may arrive after a later one.
    if (this.hasCheckedName) return
    this.hasCheckedName = true
    if (admission.mayBeNamesake(positions))
      this.alias = `guest-${Buffer.from(environment.random.bytes(8)).toString('hex')}`
  }

  private async askForName(call: Call): Promise<void> {
    const positions = await this.cells.readShared(call)
    if (!(await this.options.admission.isNameFree(positions))) return
    // The holder's silence means nothing unless the session has lasted, and the dials were not aborted.
    await call(({ cells }) => cells.positions(''))
    if (!this.isStopping) this.admit()
  }

  private poll(): void {
    const { environment, syncIntervalMs } = this.options
    this.look()
    this.tasks.checking.ask()
    this.timer = environment.scheduler.after(syncIntervalMs, () => this.poll())
  }

  private look(): void {
    this.cells.look()
    this.tasks.keys.ask()
    this.tasks.receiving.ask()
  }

  private async withKeys(work: (store: BackendStore, call: Call) => Promise<void>): Promise<void> {
    const { store } = this
    if (!store || this.isGuest) return
    const requireHome = () => {
      if (this.store !== store) throw new HomeLeft()
    }
    try {
      await this.keeper.use((call) =>
        work(store, (method) => {
          requireHome()
          return call(method).finally(requireHome)
        }),
      )
    } catch (error) {
      if (!(error instanceof HomeLeft)) throw error
    }
  }

  private post(message: ServerMessage): void {
    if (!this.keeper.isUp || this.outbox.length >= MAX_MESSAGES_QUEUED) return
    this.outbox.push(message)
    this.tasks.sending.ask()
  }

  private async send(): Promise<void> {
    while (this.outbox.length > 0 && this.keeper.isUp) {
      const messages = this.outbox.splice(0, MAX_MESSAGES_SENT)
      await this.keeper.use((call) => call((session) => session.messages.send(messages)))
    }
  }

  private async receive(): Promise<void> {
    await this.keeper.use(async (call) => {
      while (true) {
        const messages = await call((session) => session.messages.receive())
        if (messages.length === 0) return
        for (const message of messages.filter(isForwarding)) this.store?.receive(message)
        this.network.arrived(messages.filter((message) => !isForwarding(message)))
      }
    })
  }
}
