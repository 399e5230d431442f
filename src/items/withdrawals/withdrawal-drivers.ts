import { encodeMessage } from '../../base/codec/encode.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { ItemNames } from '../../base/model/items/item-names.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import type { InsertionPlace } from '../../durable/checkpoints/core/insertions-view.js'
import { SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../../state/partition/provisional.js'
import { compensationNote } from '../checkpoints/compensation-note.js'
import type { LedgerRecorder } from '../storage/ledger-recorder.js'
import { askedReplica, asksFromTuple, borrowHeader, isRefusal, refusalToTuple } from './borrow-messages.js'
import { ItemEntries } from './core/item-entries.js'
import type { ConflictResolver } from './core/resolver.js'
import type { Reachable, SettlementConditions } from './core/settlement-conditions.js'
import { HandOver, type HandOverOptions } from './hand-over.js'
import { describeCase, type WithdrawalCase } from './withdrawal.js'
import { WithdrawalDriver } from './withdrawal-driver.js'

/** For how long a donor that cannot write counts as away, before a request finds out whether it still cannot. */
const STUCK_DONOR_MS = 2_000

/** Reports to the application how its withdrawals end. */
export interface WithdrawalEmitter {
  emit(name: 'compensated' | 'conflict' | 'settled', withdrawal: WithdrawalCase): void
}

export interface WithdrawalDriversOptions extends Omit<HandOverOptions, 'openWithdrawals' | 'absence'> {
  readonly environment: Environment
  readonly runningTime: RunningTime
  readonly beats: boolean
  readonly resolver: ConflictResolver
  readonly emitter: WithdrawalEmitter
  /** Undefined if the node keeps no ledger. */
  readonly recorder: LedgerRecorder | undefined
  readonly conditions: (partition: Partition) => SettlementConditions
  readonly names: ItemNames
  /** The undo log, which records acknowledged compensations. */
  readonly checkpoints: CheckpointLog
  /** Sends to a server, if it is linked. */
  readonly send: (server: string, message: Uint8Array) => void
  /** Whether local writes can reach the journal, without which rights must not move. */
  readonly canWrite: () => boolean
  /** Whether local writes are being numbered, which a grant needs in order to replicate. */
  readonly canGiveRights: () => boolean
  /** Whether this server has stepped aside, and its disk could not record a grant. */
  readonly isStuck: () => boolean
  readonly isLoading: () => boolean
  readonly hasNotLoaded: (partition: Partition) => boolean
}

/** Manages one `WithdrawalDriver` per hosted partition. */
export class WithdrawalDrivers {
  /** One driver for each partition, removed when its world is dropped. */
  private readonly byPartition = new Map<Partition, WithdrawalDriver>()
  private isRunning = false
  /** The replicas with a link. Each change of the links replaces it. */
  private linked: Reachable = new Set()
  /** The donors that have said that they cannot write. Each is removed after `STUCK_DONOR_MS`. */
  private readonly stuckDonors = new Map<ReplicaId, Timer>()
  /** The replicas that are asked for rights at present. */
  readonly reachable: Reachable = {
    has: (replica) => this.linked.has(replica) && !this.stuckDonors.has(replica),
  }
  /**
   * Called when a peer asks this server for rights in a partition that is not hosted here. The peer has seen this
   * server's writes in that partition up to `known`.
   */
  askedElsewhere: (partition: string, known: number) => void = () => undefined
  /** Is told of each storage in which another server needs rights now, rather than for a reserve. */
  neededElsewhere: (partition: Partition, storage: string) => void = () => undefined

  constructor(private readonly options: WithdrawalDriversOptions) {
    for (const partition of options.partitions.values())
      this.byPartition.set(partition, this.create(partition))
    const { insertions } = options.checkpoints
    if (insertions) insertions.onFreed = (place) => this.freed(place)
  }

  /** Returns the partition's driver. A partition that is no longer hosted gets one that is never started. */
  of(partition: Partition): WithdrawalDriver {
    return this.byPartition.get(partition) ?? this.create(partition)
  }

  /** Starts settling a newly hosted partition, or resumes after `leave`. */
  host(partition: Partition): void {
    const withdrawals = this.of(partition)
    this.byPartition.set(partition, withdrawals)
    withdrawals.setReachable(this.reachable)
    if (this.isRunning) withdrawals.start()
  }

  /**
   * Hands this server's rights in a partition to other servers before it stops hosting the partition, and returns
   * whether they received all of them. `mayReceive` selects the servers that will keep hosting it.
   */
  async leave(
    partition: Partition,
    mayReceive: (server: string) => boolean,
    patienceMs?: number,
  ): Promise<boolean> {
    const withdrawals = this.of(partition)
    const { keepers, receivers } = this.options
    const handOver = new HandOver({
      ...this.options,
      partitions: new Map([[partition.name, partition]]),
      openWithdrawals: () => withdrawals.open().map(this.describe),
      keepers: (of) => keepers(of).filter((replica) => mayReceive(serverOfReplica(replica))),
      receivers: (of) => receivers(of).filter((replica) => mayReceive(serverOfReplica(replica))),
    })
    if (await handOver.findsReceivers()) await handOver.settleDebts()
    withdrawals.pause()
    if (patienceMs === undefined) return handOver.giveRights()
    const { clock } = this.options.environment
    const untilMs = clock.monotonicMs() + patienceMs
    await handOver.outlastSplit(patienceMs)
    // The rights in dormant storages can take minutes, which the caller's limit does not allow for.
    return handOver.giveRights(partition.sleepers.cells.isEmpty ? untilMs - clock.monotonicMs() : undefined)
  }

  /** Stops and drops the driver of a partition that is no longer hosted. */
  forget(partition: Partition): void {
    this.byPartition.get(partition)?.stop()
    this.byPartition.delete(partition)
  }

  start(): void {
    this.isRunning = true
    for (const withdrawals of this.byPartition.values()) withdrawals.start()
  }

  /** Stops all drivers. A server that leaves for good first hands over its rights, within a bounded time. */
  async stop(isLeaving: boolean): Promise<void> {
    this.isRunning = false
    for (const timer of this.stuckDonors.values()) timer.cancel()
    const { canGiveRights } = this.options
    const handOver = new HandOver({ ...this.options, openWithdrawals: () => this.open() })
    const isHeard = isLeaving && (await handOver.findsReceivers())
    if (isHeard) await handOver.settleDebts()
    for (const withdrawals of this.byPartition.values()) withdrawals.stop()
    if (isHeard && canGiveRights()) await handOver.giveRights()
  }

  changed(partition: Partition, entry: EntryRow): void {
    this.byPartition.get(partition)?.changed(entry)
  }

  private freed(place: InsertionPlace): void {
    const partition = this.options.partitions.get(place.partition)
    if (partition && this.isRunning && this.options.canWrite()) this.byPartition.get(partition)?.freed(place)
  }

  changeIncarnation(): void {
    for (const withdrawals of this.byPartition.values()) withdrawals.changeIncarnation()
  }

  setReachable(replicas: Reachable): void {
    this.linked = replicas
    for (const withdrawals of this.byPartition.values()) withdrawals.setReachable(this.reachable)
  }

  /** @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    const { partition: name, from } = borrowHeader(tuple)
    const partition = this.options.partitions.get(name)
    // A server may ask and answer for itself only.
    if (serverOfReplica(from) !== server) return
    if (partition && type === MessageType.borrow && this.options.isStuck()) {
      const refusal = refusalToTuple(name, partition.ownReplica.replica, asksFromTuple(tuple))
      this.options.send(server, encodeMessage(refusal))
      return
    }
    if (!this.options.canWrite()) return
    if (type === MessageType.borrowAnswer && isRefusal(tuple)) this.avoid(from)
    if (partition === undefined && type === MessageType.borrow) this.receiveElsewhere(name, tuple)
    if (partition?.takes !== 'everything') return
    const withdrawals = this.of(partition)
    if (type === MessageType.borrow) withdrawals.receiveAsks(from, tuple)
    else withdrawals.receiveAnswers(from, tuple)
  }

  /** Takes wait no longer for that donor than for one that is down. */
  private avoid(donor: ReplicaId): void {
    if (this.stuckDonors.has(donor) || !this.isRunning) return
    const timer = this.options.environment.scheduler.after(STUCK_DONOR_MS, () => {
      this.stuckDonors.delete(donor)
      this.setReachable(this.linked)
    })
    this.stuckDonors.set(donor, timer)
    this.setReachable(this.linked)
  }

  private receiveElsewhere(partition: string, tuple: WireTuple): void {
    const { replica } = this.options.partitions.get(SHARED_PARTITION)!.ownReplica
    if (askedReplica(tuple) !== replica) return
    this.askedElsewhere(partition, Math.max(...asksFromTuple(tuple).map(({ known = 0 }) => known), 0))
  }

  compensations(): WithdrawalCase[] {
    return this.all().flatMap((withdrawals) => withdrawals.escrow.unacknowledged().map(this.describe))
  }

  /** Replays the unacknowledged compensations to a newly registered listener. */
  reportAgain(listener: (withdrawal: WithdrawalCase) => void): void {
    const open = this.compensations()
    if (open.length === 0) return
    this.options.environment.scheduler.soon(() => {
      // Peers may have reported meanwhile that another process with this server's name got the acknowledgement.
      const left = new Set(this.compensations().map(({ id }) => id))
      for (const withdrawal of open.filter(({ id }) => left.has(id))) {
        try {
          listener(withdrawal)
        } catch (error) {
          this.options.logger.error({ event: 'compensated', error }, 'a listener threw')
        }
      }
    })
  }

  acknowledge(id: string): boolean {
    return this.all().some((withdrawals) => withdrawals.acknowledge(id))
  }

  /** Returns this server's undecided withdrawals. */
  open(): WithdrawalCase[] {
    return this.all().flatMap((withdrawals) => withdrawals.open().map(this.describe))
  }

  /** This server's withdrawals that are undecided, or compensated and not yet acknowledged. */
  unfinished(): ProvisionalWithdrawal[] {
    return this.all().flatMap((withdrawals) => withdrawals.unfinished())
  }

  conflicts(): WithdrawalCase[] {
    return this.all().flatMap((withdrawals) => withdrawals.escrow.parked().map(this.describe))
  }

  decide(id: string, decision: 'compensate' | 'keep'): boolean {
    return this.all().some((withdrawals) => withdrawals.decide(id, decision))
  }

  /** Describes a withdrawal under the item's current name, which the application needs to take it from a player. */
  private readonly describe = (withdrawal: ProvisionalWithdrawal): WithdrawalCase =>
    describeCase({ ...withdrawal, item: this.options.names.confirmed.current(withdrawal.item) })

  private all(): WithdrawalDriver[] {
    return [...this.byPartition.values()]
  }

  private create(partition: Partition): WithdrawalDriver {
    const { conditions, emitter, environment, groupOf, names, ...options } = this.options
    const { recorder, resolver, runningTime, send } = options
    const world = worldOfPartition(partition.name)
    return new WithdrawalDriver({
      partition,
      entries: new ItemEntries(partition, names),
      environment,
      runningTime,
      resolver,
      conditions: conditions(partition),
      beats: options.beats,
      isLoading: options.isLoading,
      hasNotLoaded: () => options.hasNotLoaded(partition),
      hasRefused: (donor) => this.stuckDonors.has(donor),
      groupOf,
      send: (replica, message) => send(serverOfReplica(replica), message),
      onCompensated: (withdrawal) => emitter.emit('compensated', this.describe(withdrawal)),
      acknowledgementNote: (withdrawal) =>
        compensationNote(options.checkpoints, partition.name, withdrawal, environment.clock.wallMs()),
      onNeededElsewhere: (storage) => this.neededElsewhere(partition, storage),
      onParked: (withdrawal) => {
        recorder?.settled(this.describe(withdrawal), world)
        emitter.emit('conflict', this.describe(withdrawal))
      },
      onSettled: (withdrawal) => {
        recorder?.settled(this.describe(withdrawal), world)
        emitter.emit('settled', this.describe(withdrawal))
      },
    })
  }
}
