import { encodeMessage } from '../../base/codec/encode.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Timer } from '../../base/ports/environment.js'
import { hasWritesUpTo } from '../../mesh/gossip/core/level-reads.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'
import type { StorageHost } from '../storage/storage-host.js'
import type { HeldDeposits } from '../withdrawals/core/held-deposits.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'
import {
  answerFromTuple,
  answerToTuple,
  type CheckRequest,
  requestFromTuple,
  requestToTuple,
} from './core/check-messages.js'
import { type Check, UncheckedDeposits } from './core/unchecked-deposits.js'

export interface DepositCheckPorts {
  readonly host: StorageHost
  readonly partitions: ReadonlyMap<string, Partition>
  readonly withdrawals: (partition: Partition) => WithdrawalDriver
  /** The other hosts of the partition that are in reach, and know these checks. */
  readonly serversToAsk: (partition: Partition) => readonly string[]
  /** Whether this server refuses deposits because of its disk. */
  readonly isAside: () => boolean
  /** Sends a message after this server's durable writes. It may get lost. */
  readonly send: (server: string, message: Uint8Array) => void
}

/** What the checks need from whoever deals with the duplicates. */
export interface Rivals {
  /** Holds this replica's deposits that the merges so far have shown to be duplicates. */
  holdDuplicates(): void
  /** Whether this replica has used an id that another one has too, in a write that has no number yet. */
  hasUnnumberedRival(partition: Partition): boolean
}

/** The checks of one replica in one partition. */
interface Checking {
  readonly partition: Partition
  readonly replica: ReplicaId
  readonly held: HeldDeposits
  readonly deposits: UncheckedDeposits
  timer: Timer | undefined
  isDueSoon: boolean
}

/** Withholds the rights of deposits under operation ids until `UncheckedDeposits` ends their check, and answers the checks of others. */
export class DepositChecks {
  /** Each is removed when its last check ends. */
  private readonly checking = new Map<HeldDeposits, Checking>()
  private isStopped = false

  constructor(
    private readonly ports: DepositCheckPorts,
    private readonly rivals: Rivals,
  ) {}

  get isIdle(): boolean {
    return this.checking.size === 0
  }

  /** Must be called in the turn of the deposit, before anybody can spend it. */
  hold(partition: Partition, entry: EntryRow, amount: Quantity): void {
    if (this.isStopped) return
    const held = this.ports.withdrawals(partition).escrow.withheld.deposits
    const checking = this.checking.get(held) ?? this.create(partition, held)
    const { table } = partition
    const place = { storage: table.namespaceOf(entry).name, item: table.keyOf(entry) }
    if (!checking.deposits.add(place, amount, this.nowMs())) return
    held.add(place, 'unchecked', amount)
    if (this.checking.has(held)) return
    this.checking.set(held, checking)
    held.onWanted = () => this.hurry(checking)
    this.advanceSoon(checking)
  }

  hurryAll(): void {
    for (const checking of this.checking.values()) this.hurry(checking)
  }

  /** Releases all deposits, so that a stopping server can hand their rights over. It still answers the others. */
  stop(): void {
    this.isStopped = true
    for (const checking of this.checking.values()) {
      checking.timer?.cancel()
      for (const check of checking.deposits.abandon()) this.release(checking, check)
    }
    this.checking.clear()
  }

  /** @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    if (type === MessageType.depositCheck) {
      this.answer(server, requestFromTuple(tuple))
      return
    }
    const answer = answerFromTuple(tuple)
    if (serverOfReplica(answer.replica) !== server) return
    for (const checking of this.checking.values()) {
      if (checking.partition.name !== answer.partition || checking.replica !== answer.asker) continue
      checking.deposits.answered(server, answer)
      this.advanceSoon(checking)
    }
  }

  /** The asker repeats a request that gets no answer. */
  private answer(server: string, request: CheckRequest): void {
    const partition = this.ports.partitions.get(request.partition)
    const seen = partition && this.seen(partition, request)
    if (!partition || seen === undefined) return
    const { known: written, replica } = partition.ownReplica
    this.ports.send(server, encodeMessage(answerToTuple({ ...request, seen, replica, written })))
  }

  /** How far this server can vouch for the asker's operation ids. */
  private seen(partition: Partition, request: CheckRequest): number | undefined {
    // A sick disk may merge nothing for hours. It admits no new rival either, so only its own open checks are worth a wait.
    if (this.ports.isAside() && this.isIdle) return request.upTo
    const asker = partition.replica(request.asker)
    // While a replica's cells are still arriving, some of its operation ids may be missing.
    return asker && isComplete(asker) && !this.rivals.hasUnnumberedRival(partition) ? asker.known : undefined
  }

  private create(partition: Partition, held: HeldDeposits): Checking {
    const { partitions, serversToAsk } = this.ports
    const { replica } = partition.ownReplica
    const isCurrent = () =>
      partitions.get(partition.name) === partition && partition.ownReplica.replica === replica
    const deposits = new UncheckedDeposits({
      servers: () => (isCurrent() ? serversToAsk(partition) : []),
      hasWritesUpTo: (writer, number) => number === 0 || hasWritesUpTo(partition, writer, number),
    })
    return { partition, replica, held, deposits, timer: undefined, isDueSoon: false }
  }

  private hurry(checking: Checking): void {
    if (checking.deposits.hurry(this.nowMs())) this.advanceSoon(checking)
  }

  private advanceSoon(checking: Checking): void {
    if (checking.isDueSoon) return
    checking.isDueSoon = true
    this.ports.host.environment.scheduler.soon(() => {
      checking.isDueSoon = false
      this.advance(checking)
    })
  }

  private advance(checking: Checking): void {
    const { deposits, held, partition, replica } = checking
    if (this.checking.get(held) !== checking) return
    const { scheduler } = this.ports.host.environment
    const nowMs = this.nowMs()
    checking.timer?.cancel()
    const { begun, ended, nextAtMs, toAsk } = deposits.advance(nowMs)
    if (nextAtMs === undefined) this.checking.delete(held)
    else checking.timer = scheduler.after(nextAtMs - nowMs, () => this.advance(checking))
    if (begun && !ended.includes(begun)) this.awaitNumber(checking, begun)
    const request = { partition: partition.name, asker: replica, upTo: partition.ownReplica.known }
    for (const server of toAsk) this.ports.send(server, encodeMessage(requestToTuple(request)))
    if (ended.length > 0) this.rivals.holdDuplicates()
    for (const check of ended) this.release(checking, check)
  }

  private awaitNumber(checking: Checking, check: Check): void {
    this.ports.host
      .groupOf(checking.partition)
      .numbered.waitOut()
      .then(
        ({ number }) => {
          checking.deposits.numbered(check, number, this.nowMs())
          this.advanceSoon(checking)
        },
        // A failed journal is reported to the callers of the deposits, and the check ends at its limit.
        () => undefined,
      )
  }

  private release({ held, partition }: Checking, { amounts }: Check): void {
    const driver = this.ports.withdrawals(partition)
    for (const { amount, ...place } of amounts.values()) {
      held.remove(place, 'unchecked', amount)
      if (this.ports.host.isWritable) driver.freed(place)
    }
  }

  private nowMs(): number {
    return this.ports.host.environment.clock.monotonicMs()
  }
}
