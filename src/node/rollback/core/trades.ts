import { LINE_LAG_MS } from '../../../durable/ledger/core/reversals.js'
import type { LedgerLine } from '../../../durable/ledger/entry.js'
import { placeKey } from './restores.js'

type Side = Pick<LedgerLine, 'type' | 'timeMs'> & { readonly place: string }

/** The atomic batches in one server's ledger, such as trades and moves, of which a plan reverses a line. */
export class Trades {
  /** The times within which their other lines lie, or undefined if there are no such batches. */
  range: { readonly sinceMs: number; readonly untilMs: number } | undefined
  /** At most the selected lines of one ledger, until it has been read. */
  private readonly reversed = new Map<string, Side[]>()

  add(line: LedgerLine): void {
    const { group, timeMs, type } = line
    if (group === 0) return
    const sides = this.reversed.get(batchKey(line)) ?? []
    sides.push({ type, timeMs, place: placeKey(line) })
    this.reversed.set(batchKey(line), sides)
    this.range = {
      sinceMs: Math.max(0, Math.min(this.range?.sinceMs ?? timeMs, timeMs - LINE_LAG_MS)),
      untilMs: Math.max(this.range?.untilMs ?? timeMs, timeMs + LINE_LAG_MS),
    }
  }

  /** The places of the reversed lines for which this one was exchanged. Each start of a server reuses the group numbers. */
  oppositesOf(line: LedgerLine): string[] {
    return (this.reversed.get(batchKey(line)) ?? [])
      .filter(({ timeMs, type }) => type !== line.type && Math.abs(timeMs - line.timeMs) <= LINE_LAG_MS)
      .map(({ place }) => place)
  }
}

function batchKey({ by = '', group }: LedgerLine): string {
  return `${group}\n${by}`
}
