import { assertInvariant, DefinitionMissingError, InsufficientRightsError } from '../../base/model/errors.js'
import { amountOf, type ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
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

/** An undo waits for the journal after so many reversals. */
const MAX_UNSYNCED_REVERSALS = 4_096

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
 * Undoes operations newest first, so that the items which an earlier operation needs are back in place. Each
 * reversal is one atomic batch with the note that records it, so it happens exactly once across crashes (invariant
 * U1). Reversals stay within this server's escrow rights, so no quantity falls below zero; missing rights are
 * borrowed.
 */
export class Undo {
  /** The group commits of the reversals since the last wait for the journal. */
  private unsynced: WriteGroup[] = []
  /** The place of the last reversal. Consecutive operations nearly always share it. */
  private place: BatchPlace | undefined

  /** The undo may spend the unsaved insertion of its scope, the `spender`. */
  constructor(
    private readonly parts: UndoParts,
    private readonly spender: string,
  ) {}

  /**
   * Resolves when nothing more can be undone or the time is up. Operations that remain have `undone` below their
   * amount.
   */
  async run(newestFirst: readonly Undoable[], untilMs: number): Promise<void> {
    let left = await this.pass(newestFirst)
    if (left.length === 0) return
    // Just after a restart, the items may be under a new name that this server has yet to learn again.
    const { host, learnRenames } = this.parts
    const renamesKnown = learnRenames(Math.max(0, untilMs - host.environment.clock.monotonicMs()))
    left = await this.borrowAndPass(left, untilMs)
    if (left.length === 0) return
    await renamesKnown
    left = await this.borrowAndPass(await this.pass(left), untilMs)
    for await (const some of inTurns(host.environment.scheduler, left)) {
      for (const each of some) if (canPart(each.operation)) this.undo(each, this.undoableOf(each))
      await this.keepPaceWithJournal()
    }
  }

  /** Borrows and undoes for as long as rights keep arriving, and returns the operations that remain. */
  private async borrowAndPass(operations: Undoable[], untilMs: number): Promise<Undoable[]> {
    let left = operations
    while (left.length > 0 && (await this.borrow(left, untilMs))) left = await this.pass(left)
    return left
  }

  /** Undoes what the local rights allow, and returns the other operations. */
  private async pass(operations: readonly Undoable[]): Promise<Undoable[]> {
    const left: Undoable[] = []
    for await (const some of inTurns(this.parts.host.environment.scheduler, operations)) {
      left.push(...some.filter((each) => !this.undo(each)))
      await this.keepPaceWithJournal()
    }
    return left
  }

  /** Without this backpressure, a slow disk would let the notes of a whole undo pile up in one group commit. */
  private async keepPaceWithJournal(): Promise<void> {
    if (this.unsynced.length < MAX_UNSYNCED_REVERSALS) return
    const groups = new Set(this.unsynced)
    this.unsynced = []
    await Promise.all([...groups].map((group) => group.durable.wait()))
  }

  /** Undoes the rest of an operation, or at most `most` of a deposit. Returns false if nothing could be changed. */
  private undo({ operation, partition }: Undoable, most?: Quantity): boolean {
    const { host, log, operations, recorder } = this.parts
    const all = subtractQuantities(amountOf(operation), operation.undone)
    const amount = most === undefined ? all : lesser(most, all)
    if (amount <= 0 || partition.takes !== 'everything') return false
    host.requireWritable()
    const place = this.placeOf(partition, operation)
    const writes = canPart(operation) ? [partOfDeposit(operation, amount)] : reversed(operation)
    const prepared = this.prepare(place, writes, log.withholderOf(operation) ?? this.spender)
    if (!prepared) return false
    const undone = addQuantities(operation.undone, amount)
    const isWhole = undone >= amountOf(operation)
    assertInvariant(undone <= amountOf(operation), 'U1', 'an operation would be undone more than once')
    assertInvariant(isWhole || canPart(operation), 'U1', 'only a deposit can be undone in parts')
    const note = log.undo(operation, undone)
    const reversal = prepared.map((write, index) => (index === 0 ? { ...write, note } : write))
    if (isWhole) operations(partition).release(operation, reversal)
    else partition.own.batch(reversal)
    for (const { entry } of prepared) host.changedHere(partition, entry)
    const group = host.groupOf(partition)
    this.unsynced.push(group)
    const who = { by: `undo:${operation.id}`, undoes: operation }
    recorder?.madeTogether(operationsOf(place, writes), who, group)
    return true
  }

  private prepare(place: BatchPlace, writes: readonly BatchWrite[], spender: string) {
    try {
      return prepareBatch(place, writes, (entry) =>
        this.parts.withdrawals(place.partition).escrow.undoable(entry, spender),
      )
    } catch (error) {
      if (error instanceof InsufficientRightsError || error instanceof DefinitionMissingError)
        return undefined
      throw error
    }
  }

  /** Borrows the rights that these operations lack. Returns whether any arrived. */
  private async borrow(operations: readonly Undoable[], untilMs: number): Promise<boolean> {
    const { environment } = this.parts.host
    const came = await Promise.all(
      this.needsOf(operations).map((need) => {
        const timeoutMs = untilMs - environment.clock.monotonicMs()
        return timeoutMs > 0 && need.partition.takes === 'everything' && this.borrowOne(need, timeoutMs)
      }),
    )
    return came.includes(true)
  }

  /** Waits for the rights to as much of the need as exists, and returns whether they all arrived. */
  private async borrowOne({ amount, entry, partition }: Need, timeoutMs: number): Promise<boolean> {
    const driver = this.parts.withdrawals(partition)
    const wanted = lesser(amount, narrowQuantity(driver.attainable(entry)))
    const isHeld = () => driver.escrow.undoable(driver.entries.current(entry), this.spender) >= wanted
    if (isHeld()) return false
    // An undo usually follows a restart, when the links to the holders of the rights are not up yet.
    const rights = {
      items: [{ entry, amount: wanted }],
      acceptsFewer: true,
      waitsForUnreachable: true,
      spender: this.spender,
    }
    // Any rights that arrived before a failure stay here and serve a partial undo.
    return driver.acquisitions.acquire(rights, { timeoutMs }, isHeld).catch(() => false)
  }

  /** The rights needed to undo all of these operations in any order. */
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

  private undoableOf({ operation, partition }: Undoable): Quantity {
    const { item, storage } = operation.changes[0]!
    const entry = this.entryOf(partition, storage, item)
    return entry === undefined ? 0 : this.parts.withdrawals(partition).escrow.undoable(entry, this.spender)
  }

  private entryOf(partition: Partition, storage: string, item: string): EntryRow | undefined {
    const { entries } = this.parts.withdrawals(partition)
    const namespace = partition.table.findNamespace(CellKind.counter, storage)
    return namespace && entries.find(namespace, entries.presentKey(storage, item))
  }

  private placeOf(partition: Partition, { storage }: ScopedOperation): BatchPlace {
    if (this.place?.partition === partition && this.place.storage === storage) return this.place
    const { settings, withdrawals } = this.parts
    const { entries } = withdrawals(partition)
    this.place = { ...settings, partition, entries, world: worldOfPartition(partition.name), storage }
    return this.place
  }
}

function partOfDeposit({ changes }: ScopedOperation, amount: Quantity): BatchWrite {
  const { item, storage } = changes[0]!
  return { item, storage, withdraw: amount }
}

function reversed({ changes }: ScopedOperation): BatchWrite[] {
  return changes.flatMap(({ deposited, item, storage, withdrawn }) => [
    ...(deposited > 0 ? [{ storage, item, withdraw: deposited }] : []),
    ...(withdrawn > 0 ? [{ storage, item, deposit: withdrawn }] : []),
  ])
}
