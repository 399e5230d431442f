import { encodeMessage } from '../../base/codec/encode.js'
import { JOURNAL_START, type JournalPosition } from '../../base/model/brand.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { nextPoll } from '../../base/util/polls.js'
import { requestToTuple } from '../kv/command-codec.js'
import { withoutSession } from '../kv/commands.js'
import { LeaseExpiry } from '../kv/lease-expiry.js'
import { STATE_MACHINE_LIMITS } from '../kv/limits.js'
import type { StateMachine } from '../kv/state-machine.js'
import type { RejectionReason } from '../raft/admission.js'
import type { MembershipChange } from '../raft/configuration.js'
import type { FollowerPosition } from '../raft/following.js'
import type { Message } from '../raft/messages.js'
import { RaftNode } from '../raft/raft-node.js'
import type { Ready, ReceivedChunk, SnapshotRead, SoftState } from '../raft/ready.js'
import type { Refusal } from '../raft/refusals.js'
import type { RaftStatus } from '../raft/status.js'
import type { ProposeResult, ReadResult } from '../raft/transitions.js'
import type { Entry, NodeId } from '../raft/types.js'
import { applyEntry } from './apply-entry.js'
import type { RaftDisk } from './raft-disk.js'
import type { RaftOwner } from './raft-owner.js'
import { pieceToRecord } from './raft-records.js'
import { RAFT_SIZES, type RaftSizes, RECONFIGURATIONS_A_SNAPSHOT } from './raft-sizes.js'
import { RaftReports } from './report-raft.js'
import { piecesOf, restoreImage, takeImage } from './snapshot-image.js'
import { type RaftWatermark, StaleDiskGuard } from './stale-disk-guard.js'

export interface RaftTimings {
  /** Between heartbeats of the leader; default 150. */
  readonly heartbeatMs: number
  /** Shortest silence after which a voter starts an election; default 1,000; the longest is twice that. */
  readonly electionMs: number
}

export interface RaftDriverOptions extends RaftTimings {
  readonly environment: Environment
  readonly logger: Logger
  readonly node: NodeId
  readonly disk: RaftDisk
  /** The state after the disk's committed entries. Readers already have it, so the driver continues from there. */
  readonly machine: StateMachine
  readonly maxVoters: number
  /** This server keeps nothing on disk. */
  readonly keepsNothing: boolean
  /** Appends records to the journal and returns the position at which they are durable. */
  readonly append: (records: readonly Uint8Array[]) => JournalPosition
  readonly whenDurable: (position: JournalPosition) => Promise<void>
  /** Sends to another member; it may get lost. */
  readonly send: (message: Message) => void
  readonly owner: RaftOwner
  readonly sizes?: Partial<RaftSizes>
}

const TICKS_PER_HEARTBEAT = 2
/** How often the leader looks for leases that nobody renews. */
const LEASE_CHECK_MS = 250

interface Outstanding {
  readonly ready: Ready
  /** The journal position at which `ready` is durable. */
  readonly position: JournalPosition
  /** What other members may rely on once `ready` is durable. */
  readonly stamp: RaftWatermark
  /** The monotonic time at which `ready` was given to the journal. */
  readonly sinceMs: number
}

/**
 * Drives the pure Raft core on a real or simulated server: ticks, the journal, the links and the state
 * machine. The order of things is that of the doc comment of `RaftNode`.
 */
export class RaftDriver {
  machine: StateMachine
  appliedIndex: number
  private readonly raft: RaftNode
  private readonly expiry = new LeaseExpiry()
  private readonly reports: RaftReports | undefined
  private readonly outstanding: Outstanding[] = []
  private readonly stamps: StaleDiskGuard
  private readonly tickMs: number
  private readonly compactLogBytes: number
  private readonly retainedEntries: number
  private tickTimer: Timer | undefined
  private lastLeaseCheckMs = 0
  private durablePosition = JOURNAL_START
  private pumping = false
  private commitUnwritten = false
  private announcing = false
  /** The number of configuration entries applied since the last snapshot. */
  private reconfigurations = 0
  private compacting = false
  /** Whether the core has yet to reach `appliedIndex`, and so could not compact up to there. */
  private isReplaying = false
  private stopped = false

  constructor(private readonly options: RaftDriverOptions) {
    const { disk, environment, heartbeatMs, electionMs, keepsNothing, maxVoters, node, sizes } = options
    this.tickMs = heartbeatMs / TICKS_PER_HEARTBEAT
    const { compactLogBytes, retainedEntries, ...limits } = { ...RAFT_SIZES, ...sizes }
    this.compactLogBytes = compactLogBytes
    this.retainedEntries = retainedEntries
    this.reports = environment.probe && new RaftReports(environment.probe, disk)
    const restored = disk.restored(node)
    this.machine = options.machine
    this.appliedIndex = Math.max(restored.snapshot.index, restored.hardState.commit)
    this.stamps = new StaleDiskGuard(environment.machineMemory, node)
    if (!restored.isConfirmed) this.stamps.forget()
    this.raft = new RaftNode({
      id: node,
      options: {
        ...limits,
        heartbeatTicks: TICKS_PER_HEARTBEAT,
        electionTicks: Math.max(2 * TICKS_PER_HEARTBEAT, Math.round(electionMs / this.tickMs)),
        requestTimeoutTicks: Math.max(4, Math.round((2 * electionMs) / this.tickMs)),
        maxVoters,
      },
      random: () => environment.random.uniform(),
      restored,
      keepsNothing,
    })
  }

  get isLeader(): boolean {
    return this.raft.isLeader
  }

  /** Whom this member takes for the leader. */
  get leader(): NodeId | undefined {
    return this.raft.leader
  }

  /** For how long the oldest of this member's pending writes has waited for the disk. */
  get unsyncedMs(): number {
    const [oldest] = this.outstanding
    return oldest ? this.options.environment.clock.monotonicMs() - oldest.sinceMs : 0
  }

  status(): RaftStatus {
    return this.raft.status()
  }

  position(): FollowerPosition {
    return this.raft.position()
  }

  messageFor(follower: FollowerPosition): Message | undefined {
    return this.stopped ? undefined : this.raft.messageFor(follower, this.options.disk.image)
  }

  dropIncomingSnapshot(): void {
    this.raft.dropIncomingSnapshot()
  }

  start(): void {
    const { configuration } = this.raft.status()
    // A server that is in no group yet needs no ticks.
    if (configuration.voters.length > 0) this.scheduleTick()
    if (configuration.voters.length === 1 && configuration.voters[0] === this.options.node)
      this.raft.campaign()
    this.schedule()
  }

  stop(): void {
    this.stopped = true
    this.tickTimer?.cancel()
  }

  /** Stops for a clean shutdown, after which the next start reads exactly what watchers have been told. */
  close(): void {
    const { disk, owner } = this.options
    this.guard(() => {
      // The core holds back a committed entry until this disk has it too.
      for (const entry of disk.committedEntries()) if (entry.index > this.appliedIndex) this.apply(entry)
      owner.progressed(this.appliedIndex)
      this.writeCommit()
    })
    this.stop()
  }

  private fail(error: unknown): void {
    this.stop()
    this.options.owner.failed(error)
  }

  /** Steps the core with a message. Returns the reason if the core rejected it. */
  receive(message: Message): RejectionReason | undefined {
    if (!this.tickTimer && !this.stopped) this.scheduleTick()
    return this.call<RejectionReason | undefined>(() => this.raft.step(message), undefined)
  }

  propose(data: Uint8Array): ProposeResult {
    return this.call(() => this.raft.propose(data), { status: 'refused', reason: 'no-leader' })
  }

  requestRead(): ReadResult {
    return this.call(() => this.raft.requestRead(), { status: 'refused', reason: 'no-leader' })
  }

  changeMembership(change: MembershipChange): ProposeResult {
    return this.call(() => this.raft.changeMembership(change), { status: 'refused', reason: 'no-leader' })
  }

  transferLeadership(target: NodeId): Refusal | undefined {
    return this.call<Refusal | undefined>(() => this.raft.transferLeadership(target), 'no-leader')
  }

  confirm(): void {
    this.guard(() => this.raft.confirm())
  }

  unreachable(node: NodeId): void {
    this.guard(() => this.raft.reportUnreachable(node))
  }

  /** The link to that server broke: if it led, this member does not wait for the whole election timeout. */
  linkLost(node: NodeId): void {
    this.guard(() => this.raft.reportLinkLost(node))
  }

  /** The journal is durable up to `position`. */
  durable(position: JournalPosition): void {
    this.durablePosition = position
    this.guard(() => this.advance())
  }

  private advance(): void {
    while (this.outstanding.length > 0 && this.outstanding[0]!.position <= this.durablePosition) {
      const { ready, stamp } = this.outstanding.shift()!
      if (this.raft.isConfirmed) this.stamps.write(stamp)
      for (const message of ready.messagesAfterPersist) this.options.send(message)
      this.raft.advance(ready)
    }
  }

  private call<T>(action: () => T, otherwise: T): T {
    let result = otherwise
    this.guard(() => {
      result = action()
    })
    return result
  }

  /** Wraps every call into the core, so that a violated invariant stops this member but never the host server. */
  private guard(action: () => void): void {
    if (this.stopped) return
    try {
      action()
      this.schedule()
    } catch (error) {
      this.fail(error)
    }
  }

  /**
   * Batches all work from the current job into one microtask. Waiting for the next event loop turn would double the
   * latency.
   */
  private schedule(): void {
    if (this.pumping || this.stopped) return
    this.pumping = true
    queueMicrotask(() => {
      this.pumping = false
      if (!this.stopped) this.pump()
    })
  }

  private pump(): void {
    let worked = false
    try {
      for (let ready = this.raft.ready(); ready; ready = this.raft.ready()) {
        worked = true
        this.handle(ready)
        this.advance()
      }
      this.considerCompaction()
    } catch (error) {
      this.fail(error)
      return
    }
    if (worked) this.options.owner.progressed(this.appliedIndex)
    this.announceCommitSoon()
  }

  /** Announces the commit index one turn later: most often, the next entries have carried it by then. */
  private announceCommitSoon(): void {
    if (this.announcing || !this.raft.commitUnannounced) return
    this.announcing = true
    this.options.environment.scheduler.soon(() => {
      this.announcing = false
      this.guard(() => this.raft.announceCommit())
    })
  }

  private handle(ready: Ready): void {
    const { disk, environment, owner, send, append } = this.options
    for (const message of ready.messages) send(message)
    const records: Uint8Array[] = []
    for (const chunk of ready.chunks) records.push(this.takeChunk(chunk))
    // A new commit index alone is not worth a write: a restarted member learns it again. The next write or tick saves
    // it.
    if (ready.hardState && !ready.mustSync) this.commitUnwritten = true
    else if (ready.mustSync) this.commitUnwritten = false
    this.reports?.persisting(ready)
    records.push(...disk.persist(ready.hardState, ready.entries, ready.mustSync))
    const before = this.outstanding.at(-1)?.position ?? JOURNAL_START
    // A `Ready` that needs no sync still waits for earlier ones that do, to preserve their order.
    const written = records.length > 0 ? append(records) : JOURNAL_START
    const position = ready.mustSync ? written : before
    this.outstanding.push({ ready, position, stamp: disk.stamp, sinceMs: environment.clock.monotonicMs() })
    for (const entry of ready.committed) this.apply(entry)
    for (const outcome of ready.readOutcomes) owner.readOutcome(outcome)
    for (const outcome of ready.proposalOutcomes) owner.proposalOutcome(outcome)
    for (const read of ready.snapshotReads) this.answerSnapshotRead(read)
    if (ready.softState) this.leadershipChanged(ready.softState)
  }

  private leadershipChanged(state: SoftState): void {
    const { leader, role, term } = state
    this.reports?.roleChanged(state)
    this.expiry.reset()
    this.lastLeaseCheckMs = this.options.environment.clock.monotonicMs()
    this.options.logger.info({ leader, term }, 'raft leader')
    this.options.owner.leaderChanged(leader, role === 'leader')
  }

  private apply(entry: Entry): void {
    if (entry.kind === 'configuration') this.reconfigurations += 1
    // A restarted core hands out the committed entries again, and the state machine has those.
    this.isReplaying = entry.index < this.appliedIndex
    if (entry.index <= this.appliedIndex) return
    this.appliedIndex = entry.index
    const applied = applyEntry(this.machine, entry)
    if (!applied) return
    this.reports?.applied(entry, applied.result)
    this.options.owner.applied(applied.request, applied.result)
  }

  /** Journals a piece of the leader's snapshot, and installs the snapshot with the last piece. */
  private takeChunk(chunk: ReceivedChunk): Uint8Array {
    const { disk, owner } = this.options
    const { record, image } = disk.receivePiece({ ...chunk, metadata: chunk.snapshot, replacesLog: true })
    if (image) {
      this.machine = restoreImage(image)
      this.appliedIndex = image.metadata.index
      this.isReplaying = false
      this.reports?.installed(this.appliedIndex)
      owner.restored()
    }
    return record
  }

  private answerSnapshotRead({ to, snapshot, offset, maxBytes }: SnapshotRead): void {
    const { image } = this.options.disk
    if (image?.metadata.index !== snapshot.index) {
      this.raft.snapshotUnavailable(to, snapshot.index)
      return
    }
    const data = image.bytes.subarray(offset, offset + maxBytes)
    const last = offset + data.length >= image.bytes.length
    this.raft.provideSnapshotChunk({ to, snapshotIndex: snapshot.index, offset, data, last })
  }

  /** The size of the log at which a snapshot is due. */
  private get dueBytes(): number {
    return Math.max(this.compactLogBytes, 2 * (this.options.disk.image?.bytes.length ?? 0))
  }

  private considerCompaction(): void {
    const { logger } = this.options
    const hasManyJoins = this.reconfigurations >= RECONFIGURATIONS_A_SNAPSHOT
    if (this.compacting || this.isReplaying || (this.raft.logBytes < this.dueBytes && !hasManyJoins)) return
    this.compacting = true
    this.reconfigurations = 0
    this.compact(hasManyJoins ? RECONFIGURATIONS_A_SNAPSHOT : this.retainedEntries).then(
      () => {
        this.compacting = false
      },
      (error: unknown) => {
        this.compacting = false
        logger.warn({ error }, 'raft snapshot failed')
      },
    )
  }

  private async compact(retainedEntries: number): Promise<void> {
    const { append, disk, environment, whenDurable } = this.options
    const turn = () => nextTurn(environment.scheduler)
    const image = await takeImage(this.machine, this.raft.snapshotMetadata(this.appliedIndex), turn)
    // A newer snapshot may arrive from the leader during either wait, which can be long if the disk is full.
    const isObsolete = () => this.stopped || image.metadata.index <= (disk.image?.metadata.index ?? 0)
    if (isObsolete()) return
    await whenDurable(append([...piecesOf(image, false)].map(pieceToRecord)))
    if (isObsolete()) return
    disk.setImage(image, false)
    // Large entries that stay behind the snapshot must not make the next one due at once.
    this.guard(() => this.raft.compact(image.metadata, retainedEntries, this.dueBytes / 2))
    this.reports?.compacted(image.metadata.index)
  }

  private scheduleTick(): void {
    this.tickTimer = nextPoll(this.options.environment.scheduler, this.tickMs, () => {
      if (this.stopped) return
      this.scheduleTick()
      // Tick only once, however late the timer is, so that a stalled server does not conclude that the others were
      // silent.
      this.guard(() => {
        this.raft.tick()
        this.writeCommit()
      })
      this.expireLeases()
    })
  }

  /** Journals the commit index, so that local reads after a crash lag by at most one tick. */
  private writeCommit(): void {
    if (!this.commitUnwritten) return
    this.commitUnwritten = false
    this.options.append([this.options.disk.hardStateRecord()])
  }

  private expireLeases(): void {
    const nowMs = this.options.environment.clock.monotonicMs()
    const elapsedMs = nowMs - this.lastLeaseCheckMs
    if (elapsedMs < LEASE_CHECK_MS || !this.isLeader) return
    this.lastLeaseCheckMs = nowMs
    // Cap the elapsed time, so that a stall of the leader does not expire leases that nobody could renew meanwhile.
    const countedMs = Math.min(elapsedMs, 2 * LEASE_CHECK_MS)
    const expiries = this.expiry.elapse(countedMs, this.machine.leases(), STATE_MACHINE_LIMITS.maxExpiries)
    if (expiries.length === 0) return
    this.reports?.leasesExpired(expiries.length)
    const request = requestToTuple(withoutSession({ kind: 'expire-leases', expiries }))
    this.propose(encodeMessage(request))
  }
}
