import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { ItemNames } from '../../base/model/items/item-names.js'
import type { Environment } from '../../base/ports/environment.js'
import { SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../../state/partition/provisional.js'
import type { LedgerRecorder } from '../storage/ledger-recorder.js'
import { askedReplica, asksFromTuple, borrowHeader } from './borrow-messages.js'
import { ItemEntries } from './core/item-entries.js'
import type { ConflictResolver } from './core/resolver.js'
import type { SettlementConditions } from './core/settlement-conditions.js'
import { HandOver, type HandOverOptions } from './hand-over.js'
import { describeCase, type WithdrawalCase } from './withdrawal.js'
import { WithdrawalDriver } from './withdrawal-driver.js'

/** Reports to the application how its withdrawals end. */
export interface WithdrawalEmitter {
  emit(name: 'compensated' | 'conflict' | 'settled', withdrawal: WithdrawalCase): void
}

export interface WithdrawalDriversOptions extends Omit<HandOverOptions, 'openWithdrawals'> {
  readonly environment: Environment
  readonly runningTime: RunningTime
  readonly resolver: ConflictResolver
  readonly emitter: WithdrawalEmitter
  /** Undefined: no ledger is kept. */
  readonly recorder: LedgerRecorder | undefined
  readonly conditions: (partition: Partition) => SettlementConditions
  readonly names: ItemNames
  /** Sends to a server, if it is linked. */
  readonly send: (server: string, message: Uint8Array) => void
  /** Whether own writes reach the journal: only then may rights move. */
  readonly canWrite: () => boolean
  /** Own writes get numbers, so that they can leave this server. */
  readonly canGiveRights: () => boolean
}

/** The withdrawals of all partitions: one settlement each. */
export class WithdrawalDrivers {
  private readonly byPartition = new Map<Partition, WithdrawalDriver>()
  private isRunning = false
  private reachable: ReadonlySet<ReplicaId> = new Set()
  /**
   * Another server asks for rights of this one in a partition that is not hosted here. It knows the writes of this server
   * there up to `known`.
   */
  askedElsewhere: (partition: string, known: number) => void = () => undefined

  constructor(private readonly options: WithdrawalDriversOptions) {
    for (const partition of options.partitions.values())
      this.byPartition.set(partition, this.create(partition))
  }

  /** Of a partition that is not hosted any more: one that does nothing by itself. */
  of(partition: Partition): WithdrawalDriver {
    return this.byPartition.get(partition) ?? this.create(partition)
  }

  /** This server hosts the partition from now on, or goes on with it after `leave`. */
  host(partition: Partition): void {
    const withdrawals = this.of(partition)
    this.byPartition.set(partition, withdrawals)
    withdrawals.setReachable(this.reachable)
    if (this.isRunning) withdrawals.start()
  }

  /**
   * This server is about to give up the partition: others take over its rights there, as when it leaves for good. Returns
   * whether they have them all. `mayReceive`: servers that will not give it up as well.
   */
  async leave(partition: Partition, mayReceive: (server: string) => boolean): Promise<boolean> {
    const withdrawals = this.of(partition)
    const { receivers } = this.options
    const handOver = new HandOver({
      ...this.options,
      partitions: new Map([[partition.name, partition]]),
      openWithdrawals: () => withdrawals.open().map(this.describe),
      receivers: (of) => receivers(of).filter((replica) => mayReceive(serverOfReplica(replica))),
    })
    if (await handOver.findsReceivers()) await handOver.settleDebts()
    withdrawals.pause()
    return handOver.giveRights()
  }

  /** It is not hosted here any more. */
  forget(partition: Partition): void {
    this.byPartition.get(partition)?.stop()
    this.byPartition.delete(partition)
  }

  start(): void {
    this.isRunning = true
    for (const withdrawals of this.byPartition.values()) withdrawals.start()
  }

  /** A server that leaves for good has others take over what it has, and waits for that, not for long. */
  async stop(isLeaving: boolean): Promise<void> {
    this.isRunning = false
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

  changeIncarnation(): void {
    for (const withdrawals of this.byPartition.values()) withdrawals.changeIncarnation()
  }

  setReachable(replicas: ReadonlySet<ReplicaId>): void {
    this.reachable = replicas
    for (const withdrawals of this.byPartition.values()) withdrawals.setReachable(replicas)
  }

  /** @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    const { partition: name, from } = borrowHeader(tuple)
    const partition = this.options.partitions.get(name)
    // A server may ask and answer for itself only.
    if (serverOfReplica(from) !== server || !this.options.canWrite()) return
    if (partition === undefined && type === MessageType.borrow) this.receiveElsewhere(name, tuple)
    if (partition?.takes !== 'everything') return
    const withdrawals = this.of(partition)
    if (type === MessageType.borrow) withdrawals.receiveAsks(from, tuple)
    else withdrawals.receiveAnswers(from, tuple)
  }

  private receiveElsewhere(partition: string, tuple: WireTuple): void {
    const { replica } = this.options.partitions.get(SHARED_PARTITION)!.ownReplica
    if (askedReplica(tuple) !== replica) return
    this.askedElsewhere(partition, Math.max(...asksFromTuple(tuple).map(({ known = 0 }) => known), 0))
  }

  compensations(): WithdrawalCase[] {
    return this.all().flatMap((withdrawals) => withdrawals.unacknowledged().map(this.describe))
  }

  /** For a listener that has just come. */
  reportAgain(listener: (withdrawal: WithdrawalCase) => void): void {
    const open = this.compensations()
    if (open.length === 0) return
    this.options.environment.scheduler.soon(() => {
      // Peers may have said since that another process with this name has got the acknowledgement.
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

  /** Own withdrawals that are not decided. */
  open(): WithdrawalCase[] {
    return this.all().flatMap((withdrawals) => withdrawals.open().map(this.describe))
  }

  conflicts(): WithdrawalCase[] {
    return this.all().flatMap((withdrawals) => withdrawals.parked().map(this.describe))
  }

  decide(id: string, decision: 'compensate' | 'keep'): boolean {
    return this.all().some((withdrawals) => withdrawals.decide(id, decision))
  }

  /** With the name that the item has now: the application may have to take it from a player. */
  private readonly describe = (withdrawal: ProvisionalWithdrawal): WithdrawalCase =>
    describeCase({ ...withdrawal, item: this.options.names.current(withdrawal.item) })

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
      groupOf,
      send: (replica, message) => send(serverOfReplica(replica), message),
      onCompensated: (withdrawal) => emitter.emit('compensated', this.describe(withdrawal)),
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
