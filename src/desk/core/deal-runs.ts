import { parseMark } from '../../durable/checkpoints/mark.js'
import { type DealLine, gainOf } from '../../durable/ledger/core/deals.js'

/** A longer pause between two clicks ends their run. */
const MAX_PAUSE_MS = 60_000

type ServerDeal = DealLine & { readonly serverId: string }

/** Where an earlier save lies among the marks of its server. */
export interface SavePoint {
  readonly serverId: string
  readonly madeMs: number
  /** Its wall time, by which the lines of other servers are compared with it. */
  readonly timeMs: number
}

/**
 * Each click is saved at once, and so has its own line. This sums a player's consecutive lines with the same partners, item by item.
 * A run ends at an earlier save, so that an operator sees what a player's restore to that save would meet. A sum has the time of its last line.
 */
export function sumRuns<Line extends ServerDeal>(
  oldestFirst: readonly Line[],
  saves: readonly SavePoint[],
): Line[] {
  const runs: Map<string, Line>[] = []
  for (const [index, line] of oldestFirst.entries()) {
    const previous = oldestFirst[index - 1]
    if (!previous || !continues(previous, line, saves)) runs.push(new Map())
    const run = runs.at(-1)!
    const sum = run.get(line.item)
    const gain = gainOf(line) + (sum ? gainOf(sum) : 0n)
    run.delete(line.item)
    if (gain !== 0n)
      run.set(line.item, {
        ...line,
        type: gain > 0n ? 'deposit' : 'withdraw',
        amount: gain > 0n ? gain : -gain,
      })
  }
  return runs.flatMap((run) => [...run.values()])
}

function continues(previous: ServerDeal, next: ServerDeal, saves: readonly SavePoint[]): boolean {
  const [fromMs, toMs] = [followedMs(previous), followedMs(next)]
  return (
    previous.serverId === next.serverId &&
    previous.outcome === next.outcome &&
    previous.partners.join('\n') === next.partners.join('\n') &&
    next.timeMs - previous.timeMs <= MAX_PAUSE_MS &&
    !saves.some(({ madeMs, serverId, timeMs }) =>
      serverId === next.serverId
        ? fromMs < madeMs && madeMs <= toMs
        : previous.timeMs < timeMs && timeMs <= next.timeMs,
    )
  )
}

function followedMs({ marks }: DealLine): number {
  return parseMark(marks[0])!.facts.madeMs
}
