import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { CellKind } from '../../state/model/cell.js'
import { addQuantities, narrowQuantity } from '../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import {
  type Application,
  examine,
  type Findings,
  type OperationPlace,
  twinOf,
} from '../../state/operations/applications.js'
import { depositOf, type OperationCell, operationToValue } from '../../state/operations/operation-cell.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'
import { ReceivedWrite } from '../levels/received-writes.js'
import type { LedgerRecorder } from '../storage/ledger-recorder.js'
import type { StorageHost } from '../storage/storage-host.js'
import { TAKING_BACK } from '../withdrawals/core/held-deposits.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'

/** The actor of the ledger line for a deposit that was taken back. */
export const TAKEN_BACK_BY = 'duplicate'
/** How long one attempt waits for a majority, and then for rights. */
const WAIT_MS = 5_000

export interface TakeBackPorts {
  readonly host: StorageHost
  readonly withdrawals: (partition: Partition) => WithdrawalDriver
  /** Undefined if the node keeps no ledger. */
  readonly recorder: LedgerRecorder | undefined
  /** False while this server's writes are refused, or while it may have lost some that its peers hold. */
  readonly canWrite: (partition: Partition) => boolean
  /** False just after a start, while the items may be under a new name that this server has yet to learn again. */
  readonly knowsRenames: () => boolean
}

/** Returns what this replica has done under the id, if that still has an effect. */
export function ownApplication({ ownReplica }: Partition, { standing }: Findings): Application | undefined {
  return standing.find(({ cell, origin }) => origin === ownReplica.replica && cell?.writer === ownReplica)
}

/** Returns this replica's deposit under the id, if it has yet to be taken back in favour of an earlier one. */
export function duplicateDeposit(partition: Partition, findings: Findings) {
  const own = ownApplication(partition, findings)
  return own?.cell && twinOf(findings, own) ? depositOf(own.cell) : undefined
}

/** The item's quantity, with what provisional withdrawals have taken but may still lose. */
function notYetGone(driver: WithdrawalDriver, entry: EntryRow): Quantity {
  return driver
    .undecided(entry)
    .reduce((sum, { amount }) => addQuantities(sum, amount), driver.entries.total(entry))
}

/**
 * Takes this replica's duplicate deposits back with rights that it holds. The withdrawal and the note in the operation
 * cell are one atomic batch, and only the replica that made the deposit ever writes them, so a deposit is taken back at
 * most once (invariant W19). A later incarnation leaves the deposit alone, since it may have lost such a batch.
 */
export class TakeBack {
  constructor(private readonly ports: TakeBackPorts) {}

  /**
   * Withholds the rights of this replica's deposit if it is to be taken back, so that nobody spends them first.
   * Returns the function that releases them.
   */
  hold(place: OperationPlace, findings: Findings): (() => void) | undefined {
    const { partition, storage } = place
    const deposit = duplicateDeposit(partition, findings)
    const entry = deposit && this.itemEntry(place, deposit.item)
    if (!deposit || entry === undefined) return undefined
    const driver = this.ports.withdrawals(partition)
    const { deposits } = driver.escrow.withheld
    const held = { storage, item: partition.table.keyOf(entry) }
    const amount = narrowQuantity(deposit.amount)
    deposits.add(held, 'duplicate', amount)
    return () => {
      deposits.remove(held, 'duplicate', amount)
      if (this.ports.host.isWritable) driver.freed(held)
    }
  }

  /** Returns this replica's deposit and the earlier one that stays, if the former can be taken back now. */
  due({ partition }: OperationPlace, findings: Findings) {
    if (!this.ports.canWrite(partition)) return undefined
    const own = ownApplication(partition, findings)
    const twin = own && twinOf(findings, own)?.cell
    // While a replica's cells are still arriving, its operation cell may be here without the deposit.
    if (own?.cell?.number === undefined || twin?.number === undefined || !isComplete(twin.writer))
      return undefined
    const deposit = depositOf(own.cell)
    const stays = { partition: partition.name, replica: twin.writer.replica, number: twin.number }
    return deposit && { ...deposit, cell: own.cell, stays }
  }

  /**
   * Makes one attempt, and resolves to whether it made the write. Unless `isLastChance`, it writes nothing while
   * there are items whose rights may yet arrive. `onWritten` is called in the turn of the write.
   * @throws what `Receipt.reached` and `Storage.take` throw
   */
  async attempt(place: OperationPlace, isLastChance: boolean, onWritten: () => void): Promise<boolean> {
    const { host, withdrawals } = this.ports
    const { partition } = place
    const first = this.due(place, examine(place))
    if (!first) return false
    // The caller may have been promised QUORUM, so the deposit that stays must have reached that level too.
    await host.reached(new ReceivedWrite(partition, first.stays), 'QUORUM', { timeoutMs: WAIT_MS })
    if (!this.ports.canWrite(partition)) return false
    const entry = this.itemEntry(place, first.item)
    const items = entry === undefined ? [] : [{ entry, amount: narrowQuantity(first.amount) }]
    const group = await withdrawals(partition).acquisitions.acquire(
      { items, acceptsFewer: true, spender: TAKING_BACK },
      { timeoutMs: WAIT_MS, signal: undefined },
      () => {
        const written = this.write(place, isLastChance)
        if (written) onWritten()
        return written
      },
    )
    await group?.durable.waitOut()
    return group !== undefined
  }

  private write(place: OperationPlace, isLastChance: boolean): WriteGroup | undefined {
    // Somebody may have resolved the duplicate during the wait.
    const due = this.due(place, examine(place))
    if (!due) return undefined
    const { host, knowsRenames, recorder, withdrawals } = this.ports
    const { operationId, partition, storage } = place
    const driver = withdrawals(partition)
    const entry = this.itemEntry(place, due.item)
    const amount =
      entry === undefined
        ? 0
        : narrowQuantity(notNegative(lesser(due.amount, driver.escrow.reversible(entry))))
    const isAllThereIs = knowsRenames() && (entry === undefined || amount >= notYetGone(driver, entry))
    if (amount < due.amount && !isAllThereIs && !isLastChance) return undefined

    const note = this.note(place, due.cell, BigInt(amount))
    if (entry === undefined || amount === 0) {
      partition.own.batch([note])
      return host.groupOf(partition)
    }
    partition.own.batch([{ entry, withdrawn: amount }, note])
    host.changedHere(partition, entry)
    const group = host.groupOf(partition)
    const taken = {
      storage,
      world: worldOfPartition(partition.name),
      item: partition.table.keyOf(entry),
      amount,
    }
    recorder?.made({ type: 'withdraw', ...taken }, { by: TAKEN_BACK_BY, operationId }, group)
    return group
  }

  /** Returns the write that records how much was taken back. The id keeps its expiry, and stays used. */
  note(place: OperationPlace, cell: OperationCell, takenBack: bigint) {
    return {
      entry: place.partition.table.operationEntry(place.storage, place.operationId),
      object: operationToValue({ ...cell, takenBack }),
    }
  }

  private itemEntry({ partition, storage }: OperationPlace, item: string): EntryRow | undefined {
    const { entries } = this.ports.withdrawals(partition)
    const namespace = partition.table.findNamespace(CellKind.counter, storage)
    return namespace && entries.find(namespace, entries.presentKey(storage, item))
  }
}
