import type { WireTuple } from '../../../base/codec/wire-value.js'
import { FrameError, NoQuorumError, StoreWentBackError } from '../../../base/model/errors.js'
import type { Logger } from '../../../base/model/logger.js'
import { type LogPage, MAX_COMMANDS_APPENDED, type ServerMessage } from '../../../base/ports/backend.js'
import type { Environment, Timer } from '../../../base/ports/environment.js'
import { applyEntry } from '../../../consensus/group/apply-entry.js'
import { LoggedStore } from '../../../consensus/group/logged-store.js'
import { restoreImage } from '../../../consensus/group/snapshot-image.js'
import { type LogDriver, serverOfSession } from '../../../consensus/group/strong-client.js'
import { compareHomes, homeOfKeys, moveOf } from '../../../consensus/home/core/home.js'
import { LeaseExpiry } from '../../../consensus/kv/lease-expiry.js'
import { STATE_MACHINE_LIMITS } from '../../../consensus/kv/limits.js'
import type { StateMachine } from '../../../consensus/kv/state-machine.js'
import type { ProposeResult, ReadResult } from '../../../consensus/raft/transitions.js'
import type { Authenticator } from '../authenticator.js'
import { CommandQueue } from '../core/command-queue.js'
import { haveSameEpoch, isLater, nameOfLog, STORE_KEY } from '../core/epoch-record.js'
import { type LogCommand, SNAPSHOT_COMES } from '../core/log-command.js'
import { RecentCommands } from '../core/recent-commands.js'
import { RevisionFloor } from '../core/revision-floor.js'
import { StoreEpochs } from '../core/store-epochs.js'
import { BackendCallError, type Call } from '../session-keeper.js'
import { followLog, type LogTarget, type Restored } from './follow-log.js'
import { decodeForwarding, encodeForwarding, type Forwarding, MAX_FORWARDED_BYTES } from './forwarding.js'
import { giveBack } from './give-back.js'
import { encodeCommand, LogCodec } from './log-codec.js'
import { LogCopy, type LogCopyOptions, type LogEnd } from './log-copy.js'
import { type FoundSnapshot, forgetSnapshot, storeSnapshot } from './log-snapshots.js'
import { LogUpkeep } from './log-upkeep.js'
import { ReadState } from './read-state.js'

/** The most commands queued for the backend. Further ones are refused and retried. */
export const MAX_COMMANDS_QUEUED = 4096
/** The limit on calls that restore a lost log in one go. A longer log continues in another session. */
const MAX_GIVEN_BACK = 1_000
/** How often this server looks for leases that nobody renews, and whether the next epoch is due. */
const LOOK_MS = 250

export interface BackendStoreOptions extends LogCopyOptions {
  readonly environment: Environment
  readonly logger: Logger
  readonly serverId: string
  readonly authenticator: Authenticator
  /** How often the server checks whether the log was altered. */
  readonly checksumIntervalMs: number
  /** Whether the server was restored from a backup without its mesh. */
  readonly isRestoredAlone?: boolean | undefined
  /** Sends a message through the backend, or drops it. */
  readonly post: (message: ServerMessage) => void
  /** Asks the owner to call `exchange`. */
  readonly onWork: () => void
  /**
   * Called when the backend's history of the strong keys replaces this server's, which voids its leases and locks.
   */
  readonly onReplaced: () => void
}

/**
 * Keeps the strong keys in a backend. The backend stores one ordered log, and each server applies it to the same
 * state machine that the Raft group uses, so leases, fencing tokens and retries work identically.
 *
 * Any server may expire a lease, by its own monotonic clock and counting from when it applied the last renewal. A
 * renewal that precedes the expiry in the log cancels it.
 *
 * If the backend rolls back, the servers restore what they hold and then begin a new epoch: see `StoreEpochs`.
 * `RevisionFloor` keeps fencing tokens growing even if nobody notices the rollback.
 */
export class BackendStore extends LoggedStore implements LogDriver, LogTarget {
  machine: StateMachine
  readonly upkeep: LogUpkeep
  private readonly codec: LogCodec
  private readonly copy: LogCopy
  private readonly epochs = new StoreEpochs()
  private readonly floor = new RevisionFloor()
  private readonly expiry = new LeaseExpiry()
  /** A random rate for this server's lease clock, so that servers do not all propose the same expiry at once. */
  private readonly pace: number
  private readonly queue: CommandQueue
  private readonly recent = new RecentCommands()
  /** Commands of other servers, until the next exchange has read as much of the log as their senders had. */
  private offered: (Forwarding & { type: 'command' })[] = []
  private reads: string[] = []
  private readCount = 0
  private upSinceMs: number | undefined
  private leasesCheckedMs = 0
  private reportedIndex = 0
  /** The last index of a snapshot loaded from the backend, for which the log may hold no command to compare with. */
  private trustedIndex = 0
  /**
   * False for a server that was restored alone, until the backend has confirmed its copy. If it filled an empty backend, the
   * whole mesh would go back to that backup without knowing it (invariant F13).
   */
  private mayRestoreLog: boolean
  private timer: Timer | undefined

  constructor(private readonly options: BackendStoreOptions) {
    super(options.environment, options.serverId)
    this.mayRestoreLog = !options.isRestoredAlone
    this.codec = new LogCodec(options.authenticator, options.environment.random)
    this.copy = new LogCopy(options)
    this.queue = new CommandQueue({
      nowMs: () => this.nowMs(),
      maxForwardedBytes: MAX_FORWARDED_BYTES,
      refer: (to, helper) => this.tell(to, { type: 'receipt', helper }),
      forward: (to, data, wantsReceipt) => {
        const { index, term } = this.end
        this.tell(to, { type: 'command', from: options.serverId, index, term, wantsReceipt, data })
      },
    })
    this.upkeep = new LogUpkeep({
      ...options,
      codec: this.codec,
      image: () => this.copy.image(this.machine),
      append: (call, data) => this.append(call, data),
    })
    this.machine = this.copy.machine()
    this.pace = 1 - options.environment.random.uniform() / 4
  }

  get replica(): string {
    return this.options.serverId
  }

  get appliedIndex(): number {
    return this.copy.end.index
  }

  get end(): LogEnd {
    return this.copy.end
  }

  get isEndTrusted(): boolean {
    return this.appliedIndex > 0 && this.appliedIndex === this.trustedIndex
  }

  /** Strong operations may go on, as far as this server has seen. */
  get isOpen(): boolean {
    return this.upSinceMs !== undefined && this.isHome && this.epochs.isOpen(this.machine.get(STORE_KEY))
  }

  /** Whether this home's keys have been loaded and are not frozen. Otherwise this server only reads (B3). */
  private get isHome(): boolean {
    return homeOfKeys(this.machine) === this.options.home && moveOf(this.machine) === undefined
  }

  /**
   * Whether the keys belong to a later home, whose store takes over from the same snapshot. If this store read
   * further, reads and watches would later move backwards.
   */
  private get hasLaterHome(): boolean {
    return compareHomes(homeOfKeys(this.machine), this.options.home) > 0
  }

  /** Counts how often the backend may have lost strong keys. */
  get epoch(): number {
    return this.machine.get(STORE_KEY)?.version ?? 0
  }

  /** The name by which servers tell whether they use the same store. Undefined while it is not open. */
  get logName(): string | undefined {
    return this.isOpen ? nameOfLog(this.machine.get(STORE_KEY)!) : undefined
  }

  start(): void {
    this.client.attach(this)
    this.look()
  }

  stop(): void {
    this.timer?.cancel()
    this.client.stop()
  }

  /** The keys have moved to another home. */
  leave(): void {
    this.copy.isClosed = true
    this.client.groupEnded()
    this.down()
    this.stop()
  }

  /** Called when a session begins, with the store's current identity and whether it was unreachable before. */
  up(identity: string | undefined, wasAway = false): void {
    this.upSinceMs = this.nowMs()
    this.epochs.connected(identity, wasAway)
    this.expiry.reset()
    this.client.leaderChanged()
  }

  /**
   * Called when the session ends. Commands in flight have an unknown outcome, so they are proposed again and
   * deduplicated.
   */
  down(): void {
    this.upSinceMs = undefined
    this.trustedIndex = 0
    this.upkeep.down()
    this.queue.clear()
    this.offered = []
    for (const requestId of this.reads.splice(0))
      this.client.readOutcome({ requestId, status: 'refused', reason: 'no-leader' })
  }

  propose(data: Uint8Array, isAwaited?: () => boolean): ProposeResult {
    if (!this.isOpen) return { status: 'refused', reason: 'no-leader' }
    if (this.queue.size >= MAX_COMMANDS_QUEUED) return { status: 'refused', reason: 'overloaded' }
    this.queue.add(data, isAwaited)
    this.options.onWork()
    return { status: 'accepted', index: 0, term: 0 }
  }

  /** Takes a message for which `isForwarding` holds. */
  receive(bytes: Uint8Array): void {
    const message = decodeForwarding(this.options.authenticator, this.options.serverId, bytes)
    if (!message || !this.isOpen) return
    if (message.type === 'receipt') this.queue.receipt(message.helper)
    else if (this.queue.size + this.offered.length < MAX_COMMANDS_QUEUED / 2) {
      this.offered.push(message)
      this.options.onWork()
    }
  }

  requestRead(): ReadResult {
    if (!this.isOpen) return { status: 'refused', reason: 'no-leader' }
    const requestId = String(++this.readCount)
    this.reads.push(requestId)
    this.options.onWork()
    return { status: 'pending', requestId }
  }

  refusal(): Error | undefined {
    if (this.upSinceMs === undefined)
      return new NoQuorumError('the backend with the strong keys was not reached in time; nothing was done')
    if (this.isOpen) return undefined
    return new StoreWentBackError(
      'the backend was unreachable, restarted or replaced: strong operations wait until the servers have restored the keys that they know; nothing was done',
    )
  }

  /** Applies what is new in the log, and appends what waits. @throws BackendCallError */
  async exchange(call: Call): Promise<void> {
    const { upSinceMs } = this
    const isOver = () => this.upSinceMs !== upSinceMs || upSinceMs === undefined
    const reads = [...this.reads]
    const offered = this.offered.splice(0)
    const beganMs = this.nowMs()
    if (!(await this.catchUp(call)) || isOver()) return
    this.recent.read(beganMs, this.appliedIndex)
    if (this.isHome && this.review()) return this.beginEpoch(call)
    if (!this.isOpen) return
    this.reads.splice(0, reads.length)
    for (const requestId of reads)
      this.client.readOutcome({ requestId, status: 'confirmed', index: this.appliedIndex })
    for (const { data, from, index, term, wantsReceipt } of offered)
      if (this.copy.endAt(index)?.term === term && this.recent.has(index, this.nowMs()))
        this.queue.addForeign(data, from, wantsReceipt)
    if (this.queue.due(1).length > 0 || this.floor.isAbove(this.machine)) {
      const hasWon = await this.appendDue(call)
      if (isOver()) return
      // Each further append has an exchange of its own, so that reads and the commands of others do not wait behind it.
      if (!hasWon || this.queue.due(1).length > 0) this.options.onWork()
      if (!hasWon) return
    }
    await this.upkeep.work(call)
  }

  /**
   * Verifies that a new server could read the log, if a check is due. It may run during an exchange.
   * @throws BackendCallError
   */
  async check(call: Call): Promise<void> {
    if (this.isOpen) await this.upkeep.check(call, this.appliedIndex)
  }

  /**
   * Applies the log, restoring it first if it has rolled back. Returns whether this server is up to date and may
   * continue the log.
   */
  private async catchUp(call: Call): Promise<boolean> {
    if (this.hasLaterHome) return false
    for (let given = 0; given < MAX_GIVEN_BACK; given++) {
      const found = await followLog(call, this, this.codec)
      this.mayRestoreLog ||= found === 'current'
      if (found === 'current' || found === 'incomplete') return found === 'current'
      this.epochs.wentBack(this.machine.get(STORE_KEY))
      if (found !== 'another' && this.mayRestoreLog && (await this.giveBack(call, found))) continue
      if (!(await this.compareHistories(call))) return false
    }
    throw new BackendCallError('the backend did not retain the log entries written to it')
  }

  /** Makes one attempt at the commands that wait. Returns whether the log has taken any. */
  private async appendDue(call: Call): Promise<boolean> {
    const { environment, serverId } = this.options
    const beganMs = this.nowMs()
    const revision = this.floor.beforeWrite(this.machine, environment.clock.wallMs())
    const raise = revision === undefined ? [] : [encodeCommand({ kind: 'raise-revision', revision })]
    const due = this.queue.due(MAX_COMMANDS_APPENDED - raise.length)
    if (raise.length + due.length === 0) return true
    const stored = await this.append(call, [...raise, ...due.map(({ data }) => data)])
    if (stored === 0) this.queue.lost(beganMs)
    else
      for (const server of this.queue.won(due.slice(0, stored - raise.length)))
        this.tell(server, { type: 'receipt', helper: serverId })
    return stored > 0
  }

  private tell(to: string, message: Forwarding): void {
    this.options.post({ to, bytes: encodeForwarding(this.options.authenticator, to, message) })
  }

  /** The author of a command, if that is another server. */
  private otherAuthorOf([session]: WireTuple = []): string | undefined {
    const name = typeof session === 'number' ? this.machine.sessionName(session) : undefined
    const server = name && serverOfSession(name)
    return server === this.options.serverId ? undefined : server
  }

  /** Appends commands after those that this server has applied, and applies them. Returns how many were stored. */
  private async append(call: Call, data: readonly Uint8Array[]): Promise<number> {
    const { upSinceMs } = this
    const after = this.appliedIndex
    const commands = data.map((each, at) => this.codec.encode(after + 1 + at, each))
    const stored = await call(({ keys }) => keys.append({ after, commands }))
    if (this.upSinceMs !== upSinceMs) return stored
    this.apply(commands.slice(0, stored).map((bytes, at) => this.codec.decode(after + 1 + at, bytes)!))
    this.upkeep.appended(after, stored)
    return stored
  }

  /** Opens the store if this server's wait is over. Returns whether it must begin an epoch first. */
  private review(): boolean {
    const wasOpen = this.isOpen
    const isEpochDue = this.epochs.review(this.machine.get(STORE_KEY), this.nowMs())
    if (!wasOpen && this.isOpen) this.opened()
    return isEpochDue
  }

  /** Records the time and the store's identity in the log, which ends the wait of all servers. */
  private async beginEpoch(call: Call): Promise<void> {
    const { clock, probe } = this.options.environment
    const wallMs = clock.wallMs()
    const revision = this.floor.beforeEpoch(this.machine, wallMs)
    const value = this.epochs.record(this.machine.get(STORE_KEY), wallMs)
    const record = { kind: 'put', key: STORE_KEY, value, lease: 0 } as const
    const commands = [
      encodeCommand({ kind: 'raise-revision', revision }),
      encodeCommand({ kind: 'transact', comparisons: [], success: [record], failure: [] }),
    ]
    if ((await this.append(call, commands)) < commands.length || this.upSinceMs === undefined) return
    this.options.logger.info({ epoch: this.epoch }, 'strong keys: a new epoch has begun in the backend')
    probe?.epochBegun?.({ epoch: this.epoch })
    this.review()
  }

  /** Restarts every lease's TTL, since no server could renew while the store was closed. */
  private opened(): void {
    this.expiry.reset()
    this.client.leaderChanged()
    this.options.onWork()
  }

  private giveBack(call: Call, page: LogPage): Promise<boolean> {
    const { codec, copy, options } = this
    const onFit = () => {
      // Keys that have just moved here were never in this backend.
      if (!this.machine.get(STORE_KEY)) return
      const lost = { last: page.last, known: copy.end.index }
      options.logger.warn(lost, 'the backend has lost strong keys; restoring them')
      options.environment.probe?.storeWentBack?.(lost)
    }
    return giveBack(call, page, { codec, copy, onFit })
  }

  /** Resolves diverged histories in favour of the later one. Returns false if the log cannot be read or replaced. */
  private async compareHistories(call: Call): Promise<boolean> {
    const theirs = new ReadState()
    if ((await followLog(call, theirs, this.codec)) !== 'current') return false
    this.floor.remember(theirs.machine.revision)
    if (!isLater(this.machine, theirs.machine)) await this.replaced(theirs)
    else if (this.mayRestoreLog) await this.putBack(call, theirs.end.index)
    else return false
    return true
  }

  /** Appends this server's whole state to the remaining log, as a snapshot. */
  private async putBack(call: Call, after: number): Promise<void> {
    const { codec } = this
    const announced = codec.encode(after + 1, SNAPSHOT_COMES)
    const { index, term } = codec.decode(after + 1, announced)!
    const { bytes } = await this.copy.image(this.machine, { index, term })
    await storeSnapshot(call, codec, { index, term }, bytes)
    const stored = await call(({ keys }) => keys.append({ after, commands: [announced] }))
    if (stored === 0) await forgetSnapshot(call, { index, term })
    else if (this.upSinceMs !== undefined) this.install({ end: { index, term }, bytes })
    this.options.environment.probe?.storeWentBack?.({ last: after, known: this.appliedIndex })
  }

  /** Adopts the backend's history, which other servers continued without commands that this server had applied. */
  private async replaced({ end, machine }: ReadState): Promise<void> {
    this.options.logger.warn(
      { known: this.appliedIndex },
      'the backend has newer strong keys than this server; changes that only this server has are lost',
    )
    const { bytes } = await this.copy.image(machine, end)
    if (this.copy.isClosed) return
    this.leaveHistory()
    this.install({ end, bytes })
  }

  /** Drops this server's session and leases, because the other history may have given their ids to other servers. */
  private leaveHistory(): void {
    this.queue.clear()
    this.options.onReplaced()
    this.client.attach(this)
  }

  restore(snapshot: FoundSnapshot, isPutBack: boolean): Restored {
    return this.install(snapshot, (next) => {
      // A move keeps sessions and leases, and its snapshot may follow the log of a former home.
      if (homeOfKeys(next) !== homeOfKeys(this.machine) || homeOfKeys(next) !== this.options.home) return
      if (!this.machine.get(STORE_KEY) || (!isPutBack && haveSameEpoch(this.machine, next))) return
      this.options.logger.warn(
        { known: this.appliedIndex },
        'the strong keys in the backend may have diverged; this server is giving up its locks',
      )
      this.leaveHistory()
    })
  }

  private install({ end, bytes }: FoundSnapshot, before?: (next: StateMachine) => void): Restored {
    try {
      const machine = restoreImage({ metadata: { ...end, configuration: NOBODY }, bytes })
      if (compareHomes(homeOfKeys(machine), homeOfKeys(this.machine)) < 0) return 'another'
      before?.(machine)
      this.floor.remember(this.machine.revision)
      this.machine = machine
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.options.logger.error({ error }, 'a snapshot of the strong keys in the backend cannot be read')
      return 'incomplete'
    }
    this.copy.replace(end, bytes)
    this.trustedIndex = end.index
    this.restored()
    return this.hasLaterHome ? 'incomplete' : 'restored'
  }

  altered(index: number): void {
    if (index === this.reportedIndex) return
    this.reportedIndex = index
    this.options.logger.error({ index }, 'a command in the log of the backend was altered or deleted')
  }

  apply(commands: readonly LogCommand[]): void {
    if (commands.length === 0) return
    const wasOpen = this.isOpen
    const { probe } = this.options.environment
    this.copy.add(commands)
    for (const command of commands) {
      const applied = applyEntry(this.machine, command)
      if (!applied) continue
      const { index, term, data } = command
      probe?.commandApplied?.({ group: `backend/${term}`, index, command: data, result: applied.result })
      this.queue.applied(data, this.otherAuthorOf(applied.request))
      this.applied(applied.request, applied.result)
    }
    this.progressed(this.appliedIndex)
    this.copy.compact(this.machine).catch((error: unknown) => {
      this.options.logger.warn({ error }, 'the snapshot of strong keys failed')
    })
    if (!wasOpen && this.isOpen) this.opened()
  }

  private look(): void {
    this.timer = this.options.environment.scheduler.after(LOOK_MS, () => this.look())
    const nowMs = this.nowMs()
    // Cap the elapsed time, so that a local stall does not expire leases whose renewals this server has not read
    // yet.
    const elapsedMs = Math.min(nowMs - this.leasesCheckedMs, 2 * LOOK_MS) * this.pace
    this.leasesCheckedMs = nowMs
    if (this.upSinceMs === undefined) return
    if (!this.isOpen) {
      this.options.onWork()
      return
    }
    if (this.queue.due(1).length > 0) this.options.onWork()
    const expiries = this.expiry.elapse(elapsedMs, this.machine.leases(), STATE_MACHINE_LIMITS.maxExpiries)
    if (expiries.length > 0) this.propose(encodeCommand({ kind: 'expire-leases', expiries }))
  }

  private nowMs(): number {
    return this.options.environment.clock.monotonicMs()
  }
}

const NOBODY = { voters: [], learners: [] }
