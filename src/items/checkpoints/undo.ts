import { DefinitionMissingError, InsufficientRightsError } from '../../base/model/errors.js'
import { amountOf, type ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import { CellKind } from '../../state/model/cell.js'
import { addQuantities, narrowQuantity, subtractQuantities } from '../../state/model/quantity.js'
import { lesser, type Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { type BatchPlace, type BatchWrite, prepareBatch } from '../storage/batch.js'
import { operationsOf } from '../storage/ledger-recorder.js'
import type { UndoParts } from './checkpoint-parts.js'
import { inTurns } from './in-turns.js'
import { canPart } from './reconciliation.js'

/** An operation to undo, in the partition of its storages. */
export interface Undoable {
  readonly operation: ScopedOperation
  readonly partition: Partition
}

interface Need {
  readonly partition: Partition
  readonly entry: EntryRow
  amount: Quantity
}

/**
 * Undoes operations, the newest first: then what an earlier one needs is there again. Each is one batch with the note that
 * says so, so it is undone once, whatever crashes (U1). It is made within this server's rights, so no quantity falls
 * below zero. What other servers hold of the rights is borrowed.
 */
export class Undo {
  constructor(private readonly parts: UndoParts) {}

  /** Resolves when nothing more can be undone, or the time is over. What is left has `undone` below its amount. */
  async run(newestFirst: readonly Undoable[], untilMs: number): Promise<void> {
    let left = await this.pass(newestFirst)
    while (left.length > 0 && (await this.borrow(left, untilMs))) left = await this.pass(left)
    for (const each of left) if (canPart(each.operation)) this.undo(each, this.spendableOf(each))
  }

  /** Undoes what the rights here allow, and returns the rest. */
  private async pass(operations: readonly Undoable[]): Promise<Undoable[]> {
    const left: Undoable[] = []
    for await (const some of inTurns(this.parts.host.environment.scheduler, operations))
      left.push(...some.filter((each) => !this.undo(each)))
    return left
  }

  /** All of it that is left, or `most` of a deposit. False: the rights do not allow it, and nothing has changed. */
  private undo({ operation, partition }: Undoable, most?: Quantity): boolean {
    const { host, log, operations, recorder } = this.parts
    const all = subtractQuantities(amountOf(operation), operation.undone)
    const amount = most === undefined ? all : lesser(most, all)
    if (amount <= 0) return false
    host.requireWritable()
    const place = this.placeOf(partition, operation)
    const writes = canPart(operation)
      ? [{ ...placeOfChange(operation), withdraw: amount }]
      : reversed(operation)
    const prepared = this.prepare(place, writes)
    if (!prepared) return false
    const undone = addQuantities(operation.undone, amount)
    const note = log.undo(operation, undone)
    const { operationId, storage } = operation
    // The game may make the operation again, under the same id.
    const isWhole = undone >= amountOf(operation)
    const forgotten =
      operationId !== undefined && isWhole ? [operations(partition).undone(storage, operationId)] : []
    partition.own.batch([
      ...prepared.map((write, index) => (index === 0 ? { ...write, note } : write)),
      ...forgotten,
    ])
    for (const { entry } of prepared) host.changedHere(partition, entry)
    const group = host.groupOf(partition)
    recorder?.madeTogether(operationsOf(place, writes), { by: `undo:${operation.id}` }, group)
    return true
  }

  private prepare(place: BatchPlace, writes: readonly BatchWrite[]) {
    try {
      return prepareBatch(place, writes, (entry) => this.parts.withdrawals(place.partition).spendable(entry))
    } catch (error) {
      if (error instanceof InsufficientRightsError || error instanceof DefinitionMissingError)
        return undefined
      throw error
    }
  }

  /** Brings rights here that these operations lack. False: none came, or none are missing. */
  private async borrow(operations: readonly Undoable[], untilMs: number): Promise<boolean> {
    const { environment } = this.parts.host
    const came = await Promise.all(
      this.needsOf(operations).map((need) => {
        const timeoutMs = untilMs - environment.clock.monotonicMs()
        return timeoutMs > 0 && this.borrowOne(need, timeoutMs)
      }),
    )
    return came.includes(true)
  }

  /** Takes items out and puts them back in one write, as soon as the rights are here: what stays is the rights. */
  private async borrowOne({ amount, entry, partition }: Need, timeoutMs: number): Promise<boolean> {
    const { host, withdrawals } = this.parts
    const driver = withdrawals(partition)
    const wanted = lesser(amount, narrowQuantity(driver.attainable(entry)))
    if (wanted <= driver.spendable(entry)) return false
    const { table } = partition
    const place = { storage: table.namespaceOf(entry).name, item: table.keyOf(entry) }
    const alsoWrite = () => ({ entry, deposited: wanted })
    try {
      await driver.withdrawBacked(place, wanted, host.withdrawalId(), {
        timeoutMs,
        signal: undefined,
        alsoWrite,
      })
      return true
    } catch {
      // What has come of the rights is here all the same.
      return false
    }
  }

  /** Rights that it takes to undo all of them, whatever their order. */
  private needsOf(operations: readonly Undoable[]): readonly Need[] {
    const needs = new Map<string, Need>()
    for (const { operation, partition } of operations) {
      const undone = canPart(operation) ? operation.undone : 0
      for (const { deposited, item, storage, withdrawn } of operation.changes) {
        const amount = subtractQuantities(subtractQuantities(deposited, withdrawn), undone)
        const entry = amount > 0 ? this.entryOf(partition, storage, item) : undefined
        if (entry === undefined) continue
        const key = `${partition.name}\n${entry}`
        const need = needs.get(key) ?? { partition, entry, amount: 0 }
        need.amount = addQuantities(need.amount, amount)
        needs.set(key, need)
      }
    }
    return [...needs.values()]
  }

  private spendableOf({ operation, partition }: Undoable): Quantity {
    const { item, storage } = operation.changes[0]!
    const entry = this.entryOf(partition, storage, item)
    return entry === undefined ? 0 : this.parts.withdrawals(partition).spendable(entry)
  }

  private entryOf(partition: Partition, storage: string, item: string): EntryRow | undefined {
    const { entries } = this.parts.withdrawals(partition)
    const namespace = partition.table.findNamespace(CellKind.counter, storage)
    return namespace && entries.find(namespace, entries.presentKey(storage, item))
  }

  private placeOf(partition: Partition, { storage }: ScopedOperation): BatchPlace {
    const { settings, withdrawals } = this.parts
    const { entries } = withdrawals(partition)
    return { ...settings, partition, entries, world: worldOfPartition(partition.name), storage }
  }
}

function placeOfChange({ changes }: ScopedOperation): Pick<BatchWrite, 'item' | 'storage'> {
  const { item, storage } = changes[0]!
  return { item, storage }
}

function reversed({ changes }: ScopedOperation): BatchWrite[] {
  return changes.flatMap(({ deposited, item, storage, withdrawn }) => [
    ...(deposited > 0 ? [{ storage, item, withdraw: deposited }] : []),
    ...(withdrawn > 0 ? [{ storage, item, deposit: withdrawn }] : []),
  ])
}
