import type { ReplicaId } from '../../base/model/identity.js'
import { CellKind, type CounterValue, type PassedItems, type PassName } from '../model/cell.js'
import { isOfServer } from '../model/fold.js'
import { MAX_PASSES } from '../model/limits.js'
import { isSamePass, minusItems, plusItems } from '../model/passed-items.js'
import { counterContribution } from '../model/rights.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import { hasPassed } from '../table/counter-cells.js'
import { type FoldIndex, isAmong } from './fold-index.js'
import type { ReplicaState } from './replica-state.js'
import type { Replicas } from './replicas.js'

/**
 * Passes items between the cells of an entry until a used-up item has only empty cells (see passed-items.ts). Each
 * step is a write to the local cell, made once every known server holds the previous step.
 */
export class CellZeroing {
  constructor(
    private readonly table: CellTable,
    private readonly folds: FoldIndex,
    private readonly states: Replicas,
  ) {}

  /**
   * Reclassifies the rights that were passed to this replica and not yet taken, as held elsewhere (1) or as local
   * (-1).
   */
  countOwn(sign: 1 | -1): void {
    const { folds, table } = this
    const self = folds.self?.replica
    for (const row of self === undefined ? [] : table.counters.awakeRowsWithGrants()) {
      const entry = table.entryOf(row)
      for (const items of folds.counts(row) ? (table.counters.passes(row).passed ?? []) : []) {
        if (folds.holderOf(entry, items.receiver) !== self || folds.takerOf(entry, items) !== undefined)
          continue
        table.addRightsElsewhere(entry, sign === 1 ? items.amount : -items.amount)
      }
    }
  }

  /** Whether rewriting the local cell, even without a change, would advance the zeroing of this entry. */
  isDue(entry: EntryRow): boolean {
    const { self } = this.folds
    if (!self || this.table.namespaceOf(entry).kind !== CellKind.counter) return false
    const row = this.table.findCell(entry, self.index)
    const before = row < 0 ? NOTHING : this.table.counterValue(row)
    // Nobody waits for a finished `taken` entry to go, but until it does, every scan would wake its storage.
    return this.valueToWrite(entry, 0, before, true) !== before
  }

  /** Whether a local cell is empty and no other cell depends on it, so that it can be removed. */
  isRemovable(row: CellRow): boolean {
    const entry = this.table.entryOf(row)
    const value = this.table.counterValue(row)
    if (counterContribution(value) !== 0 || value.granted.length > 0) return false
    return isEmpty(this.withoutDone(entry, value)) && !this.isNamed(entry)
  }

  /**
   * Returns the value to write under `number`, without finished passes. If `passes` is set, it also takes and passes
   * items.
   */
  valueToWrite(entry: EntryRow, number: number, value: CounterValue, passes: boolean): CounterValue {
    const kept = this.withoutDone(entry, value)
    return passes ? this.pass(entry, number, this.take(entry, kept)) : kept
  }

  private pass(entry: EntryRow, number: number, value: CounterValue): CounterValue {
    const { passed = [] } = value
    if (value.granted.length === 0 || this.table.total(entry) !== 0) return value
    if (passed.length + this.listedByFormers(entry, 'passed') >= MAX_PASSES) return value
    const self = this.folds.self!.replica
    const found = value.granted.find(
      ([receiver, amount]) => amount > 0 && receiver !== self && !this.folds.isFolded(receiver),
    )
    if (!found) return value
    const [receiver, amount] = found
    return {
      ...value,
      ...minusItems(value, amount),
      granted: value.granted.filter((grant) => grant !== found),
      passed: [...passed, { giver: self, number, receiver, amount }],
    }
  }

  private take(entry: EntryRow, value: CounterValue): CounterValue {
    const { folds, states, table } = this
    const self = folds.self!
    let changed = value
    for (const row of table.cellsOf(entry)) {
      const { passed } = table.counters.passes(row)
      const state = states.at(table.replicaOf(row))
      // The local cell counts too, since a fold can make a replica both the giver and the receiver.
      if (passed === undefined || !isHeld(state, table.numberOf(row))) continue
      if (!folds.counts(row)) continue
      for (const items of passed) {
        if (folds.holderOf(entry, items.receiver) !== self.replica) continue
        if (folds.takerOf(entry, items) !== undefined) continue
        const { taken = [] } = changed
        if (taken.length + this.listedByFormers(entry, 'taken') >= MAX_PASSES) return changed
        const { giver, number } = items
        changed = { ...changed, ...plusItems(changed, items.amount), taken: [...taken, { giver, number }] }
      }
    }
    return changed
  }

  /** Counts the passes listed by replicas that this one reclaims, which the local cell will eventually include. */
  private listedByFormers(entry: EntryRow, what: 'passed' | 'taken'): number {
    const self = this.folds.self!
    let count = 0
    for (const row of this.table.cellsOf(entry)) {
      const state = this.states.at(this.table.replicaOf(row))
      if (state !== self && this.isFormer(state.replica))
        count += this.table.counters.passes(row)[what]?.length ?? 0
    }
    return count
  }

  private withoutDone(entry: EntryRow, value: CounterValue): CounterValue {
    if (!hasPassed(value)) return value
    const passed = value.passed?.filter((items) => !this.isOver(entry, items))
    const taken = value.taken?.filter((name) => !this.isForgotten(entry, name))
    if (passed?.length === value.passed?.length && taken?.length === value.taken?.length) return value
    const { passed: _passed, taken: _taken, ...totals } = value
    return { ...totals, ...(passed?.length && { passed }), ...(taken?.length && { taken }) }
  }

  /** Whether every known server holds a cell that has taken these items. */
  private isOver(entry: EntryRow, items: PassedItems): boolean {
    const row = this.folds.takerOf(entry, items)
    return row !== undefined && isHeld(this.states.at(this.table.replicaOf(row)), this.table.numberOf(row))
  }

  /** Whether no known server still has a cell that lists this pass. */
  private isForgotten(entry: EntryRow, name: PassName): boolean {
    const { folds, states, table } = this
    for (const row of table.cellsOf(entry)) {
      const { passed } = table.counters.passes(row)
      if (passed?.some((items) => isSamePass(items, name)) && folds.counts(row)) return false
    }
    return states.all.every((state) => {
      const mayPass = isOfServer(state.replica, name.giver) || isAmong(name.giver, state.folds)
      if (!mayPass || folds.isFolded(state.replica)) return true
      const row = table.findCell(entry, state.index)
      return isHeld(state, row < 0 ? state.sweptAt : table.numberOf(row))
    })
  }

  /** Whether a replica is another incarnation of this server, or one that this replica reclaims. */
  private isFormer(replica: ReplicaId): boolean {
    const self = this.folds.self!
    return replica !== self.replica && (isOfServer(replica, self.replica) || isAmong(replica, self.folds))
  }

  /**
   * Whether another cell names a replica that this one reclaims. The local cell must then stay, because it
   * determines who holds that replica's rights.
   */
  private isNamed(entry: EntryRow): boolean {
    const self = this.folds.self!
    const isFormer = (replica: ReplicaId) => this.isFormer(replica)
    for (const row of this.table.cellsOf(entry)) {
      if (this.table.replicaOf(row) === self.index) continue
      if (this.table.counters.receivers(row).some(isFormer)) return true
    }
    return false
  }
}

const NOTHING: CounterValue = { deposited: 0, withdrawn: 0, compensated: 0, granted: [] }

function isEmpty(value: CounterValue): boolean {
  return value.granted.length === 0 && !hasPassed(value) && counterContribution(value) === 0
}

function isHeld({ stableUpTo }: ReplicaState, number: number): boolean {
  return stableUpTo >= number
}
