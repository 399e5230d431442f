import { DRIED_UP_MS, PRODUCTION_MS } from './suppliers.js'

/** Machines that keep going short for `lastsMs`, with no pause of `endsMs`, lack the item however large its stock is. */
const FAMINE = { lastsMs: 3_000, endsMs: 6_000 } as const
const NEVER = Number.NEGATIVE_INFINITY

/** What a server sees of an item's stock at one moment. */
export interface Stock {
  /** The quantity within reach, above the floor that the machines leave. */
  readonly surplus: number
  /** The levels of all servers, as far as this one can guess them. */
  readonly levels: number
  /** The storage is full while machines wait for whole batches, so no deposit can complete one. */
  readonly isJammed: boolean
}

/** Judges from the production, the stock and the machines' luck whether one item is scarce. */
export class Scarcity {
  /** What all servers have deposited, decayed by `PRODUCTION_MS`. */
  production = 0
  /** Whether a machine here has gone short since the item was last plentiful. */
  isShort = false
  isPlentiful = false
  private wasLarge = false
  private producedMs = NEVER
  private readonly shortage = { sinceMs: NEVER, lastMs: NEVER }

  get wasEverProduced(): boolean {
    return this.producedMs > NEVER
  }

  /** When a machine here last went short. */
  get shortMs(): number {
    return this.shortage.lastMs
  }

  /** Whether the item has been deposited within that time. */
  isProduced(nowMs: number, withinMs = DRIED_UP_MS): boolean {
    return nowMs - this.producedMs < withinMs
  }

  produced(amount: number, nowMs: number): void {
    this.production += amount
    this.producedMs = nowMs
  }

  wentShort(nowMs: number): void {
    const { shortage } = this
    if (nowMs - shortage.lastMs >= FAMINE.endsMs) shortage.sinceMs = nowMs
    shortage.lastMs = nowMs
    this.isShort = true
  }

  age(elapsedMs: number): void {
    this.production *= Math.exp(-elapsedMs / PRODUCTION_MS)
  }

  /**
   * A plentiful stock covers the levels, and also much of the production. The second test gives a server with few machines the same
   * verdict as one with many. No stock counts during a famine, because it may belong to a save that fails. A jam counts
   * as plenty, so that polls bring the parts of a batch together.
   */
  judge({ isJammed, levels, surplus }: Stock, nowMs: number): void {
    const isLarge = surplus > 0 && surplus >= this.production && surplus >= levels
    // What the machines lacked before says nothing about a stock that has just come.
    if (isLarge && !this.wasLarge) this.shortage.sinceMs = nowMs
    this.wasLarge = isLarge
    const { lastMs, sinceMs } = this.shortage
    const isFamine = nowMs - lastMs < FAMINE.endsMs && lastMs - sinceMs >= FAMINE.lastsMs
    this.isPlentiful = isJammed || (isLarge && !isFamine)
  }
}
