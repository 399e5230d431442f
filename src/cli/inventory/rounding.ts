/** More decimals than any quantity of a file can have, so that the sums of differences are exact. */
const DECIMALS = 1_000
const ONE = 10n ** BigInt(DECIMALS)

/** What rounding has done to one item. The amounts are decimal numbers in the unit of the file. */
export interface RoundedItem {
  readonly item: string
  readonly rows: number
  /** The imported total minus that of the file. */
  readonly net: string
  /** The largest change of one row, without its sign. */
  readonly largest: string
}

export interface Rounded {
  /** In units of the last place that is kept. */
  readonly count: bigint
  /** The rounded number minus the given one, with `DECIMALS` places. */
  readonly change: bigint
}

/** Rounds a number to the nearest one with so many places, and a half upwards. */
export function rounded(whole: string, decimals: string, places: number): Rounded {
  const exact = BigInt(whole + decimals.padEnd(DECIMALS, '0'))
  const unit = ONE / 10n ** BigInt(places)
  const count = (exact + unit / 2n) / unit
  return { count, change: count * unit - exact }
}

/** Adds up the changes in one file. */
export class Roundings {
  /** At most one entry for each row, for as long as the file is in memory. */
  private readonly byItem = new Map<string, { rows: number; net: bigint; largest: bigint }>()

  add(item: string, change: bigint): void {
    const { largest = 0n, net = 0n, rows = 0 } = this.byItem.get(item) ?? {}
    const size = change < 0n ? -change : change
    this.byItem.set(item, { rows: rows + 1, net: net + change, largest: size > largest ? size : largest })
  }

  list(): RoundedItem[] {
    return [...this.byItem].map(([item, { largest, net, rows }]) => ({
      item,
      rows,
      net: textOf(net),
      largest: textOf(largest),
    }))
  }
}

function textOf(value: bigint): string {
  if (value < 0n) return `-${textOf(-value)}`
  const decimals = String(value % ONE).padStart(DECIMALS, '0')
  const end = [...decimals].findLastIndex((digit) => digit !== '0') + 1
  return end === 0 ? String(value / ONE) : `${value / ONE}.${decimals.slice(0, end)}`
}
