import type { CounterValue } from '../model/cell.js'
import { addQuantities, subtractQuantities } from '../model/quantity.js'
import { addGrants, type CounterIncrement, type Quantity } from '../model/rights.js'
import type { CellRow } from '../model/rows.js'
import { Float64Column, type Float64Rows, Quantities } from './column.js'
import type { Shrinkable } from './free-rows.js'
import { hashCounter, hashPassed } from './hash.js'

export const NO_GRANTS: CounterValue['granted'] = []

type Passes = Pick<CounterValue, 'passed' | 'taken'>

const NO_PASSES: Passes = {}

/** The values of counter cells, by row. Rare fields such as compensations and grants are stored sparsely. */
export class CounterCells implements Shrinkable {
  private readonly deposited: Quantities<CellRow>
  private readonly withdrawnColumn = new Float64Column<CellRow>()
  private readonly withdrawn = new Quantities(this.withdrawnColumn)
  /**
   * Only counters that have been compensated, or have granted rights or passed items, have a row here. It is removed with
   * its cell.
   */
  private readonly extras = new Map<CellRow, Omit<CounterValue, 'deposited' | 'withdrawn'>>()

  constructor(deposited: Float64Rows<CellRow>) {
    this.deposited = new Quantities(deposited)
  }

  push(): void {
    this.withdrawnColumn.push(0)
  }

  truncate(length: number): void {
    this.withdrawnColumn.truncate(length)
  }

  /** Reads the part of a value that lies outside the cell's row (see look-ahead.ts). */
  touch(row: CellRow): number {
    return this.withdrawnColumn.get(row)
  }

  /** No cell has granted or compensated anything. */
  get areSimple(): boolean {
    return this.extras.size === 0
  }

  /** Rows that may have granted rights. `rowsWithGrants` in dormant/scans.ts adds those of dormant storages. */
  awakeRowsWithGrants(): IterableIterator<CellRow> {
    return this.extras.keys()
  }

  /** The awake rows that grant rights or pass items to an accepted replica. It allocates nothing for the others. */
  awakeRowsNaming(accepts: (receiver: string) => boolean): CellRow[] {
    const rows: CellRow[] = []
    const isGrantTo = (grant: CounterValue['granted'][number]) => accepts(grant[0])
    const isPassedTo = ({ receiver }: { readonly receiver: string }) => accepts(receiver)
    this.extras.forEach(({ granted, passed }, row) => {
      if (granted?.some(isGrantTo) || passed?.some(isPassedTo)) rows.push(row)
    })
    return rows
  }

  hasExtras(row: CellRow): boolean {
    return this.extras.has(row)
  }

  grants(row: CellRow): CounterValue['granted'] {
    if (this.extras.size === 0) return NO_GRANTS
    return this.extras.get(row)?.granted ?? NO_GRANTS
  }

  /** Replicas to which the counter has granted rights, or passed items. */
  receivers(row: CellRow): string[] {
    const { granted = NO_GRANTS, passed = [] } = this.extras.get(row) ?? {}
    return [...granted.map(([receiver]) => receiver), ...passed.map(({ receiver }) => receiver)]
  }

  /** Whether the counter has passed items, or taken some. */
  hasPassed(row: CellRow): boolean {
    if (this.extras.size === 0) return false
    const extras = this.extras.get(row)
    return extras !== undefined && hasPassed(extras)
  }

  /** Whether the row has more deposited, or more withdrawn, than the value. */
  exceeds(row: CellRow, { deposited, withdrawn }: CounterValue): boolean {
    return this.deposited.get(row) > deposited || this.withdrawn.get(row) > withdrawn
  }

  /** Items that the counter has passed, and those that it has taken. Far cheaper than its whole value. */
  passes(row: CellRow): Passes {
    return this.extras.get(row) ?? NO_PASSES
  }

  /** Whether the cell is empty: its deposits equal its net withdrawals, and it lists no grants or passes. */
  isEmpty(row: CellRow): boolean {
    if (this.contribution(row) !== 0) return false
    const extras = this.extras.get(row)
    return extras === undefined || (extras.granted.length === 0 && !hasPassed(extras))
  }

  get(row: CellRow): CounterValue {
    const extras = this.extras.get(row)
    const value = {
      deposited: this.deposited.get(row),
      withdrawn: this.withdrawn.get(row),
      compensated: extras?.compensated ?? 0,
      granted: extras?.granted ?? NO_GRANTS,
    }
    return extras === undefined ? value : withPasses(value, extras)
  }

  /** The value after an own change. */
  plus(row: CellRow, change: CounterIncrement): CounterValue {
    const extras = this.extras.get(row)
    const granted = extras?.granted ?? NO_GRANTS
    const value = {
      deposited: addQuantities(this.deposited.get(row), change.deposited),
      withdrawn: addQuantities(this.withdrawn.get(row), change.withdrawn),
      compensated: addQuantities(extras?.compensated ?? 0, change.compensated),
      granted: change.granted ? addGrants(granted, change.granted) : granted,
    }
    return extras === undefined ? value : withPasses(value, extras)
  }

  /** D − (W − C). */
  contribution(row: CellRow): Quantity {
    const compensated = this.extras.size > 0 ? (this.extras.get(row)?.compensated ?? 0) : 0
    return subtractQuantities(
      this.deposited.get(row),
      subtractQuantities(this.withdrawn.get(row), compensated),
    )
  }

  set(row: CellRow, value: CounterValue): void {
    this.deposited.set(row, value.deposited)
    this.withdrawn.set(row, value.withdrawn)
    const { compensated, granted, passed, taken } = value
    if (hasPassed(value)) this.extras.set(row, { compensated, granted, passed, taken })
    else if (compensated !== 0 || granted.length > 0) this.extras.set(row, { compensated, granted })
    else if (this.extras.size > 0) {
      this.extras.delete(row)
    }
  }

  clear(row: CellRow): void {
    this.deposited.set(row, 0)
    this.withdrawn.set(row, 0)
    this.extras.delete(row)
  }

  hash(row: CellRow, seed: number, number: number): number {
    const extras = this.extras.size > 0 ? this.extras.get(row) : undefined
    const deposited = this.deposited.get(row)
    const withdrawn = this.withdrawn.get(row)
    if (!extras) return hashCounter(seed, number, deposited, withdrawn, 0, NO_GRANTS)
    const hash = hashCounter(seed, number, deposited, withdrawn, extras.compensated, extras.granted)
    return hashPassed(hash, extras)
  }
}

export function hasPassed({ passed, taken }: Passes): boolean {
  return passed !== undefined || taken !== undefined
}

function withPasses(value: CounterValue, { passed, taken }: Passes): CounterValue {
  if (passed === undefined) return taken === undefined ? value : { ...value, taken }
  return taken === undefined ? { ...value, passed } : { ...value, passed, taken }
}
