/**
 * The lines of one server name may lie in its own ledger and with several keepers, in parts that overlap. This gives each line
 * exactly one source, and finds the times for which no source may have all lines.
 */
import type { ReplicaId } from '../../../base/model/identity.js'
import type { CopiedSpan, OwnRun, Positions, Run } from '../../../durable/ledger/core/spans.js'

/** A stretch of wall time. */
export interface LedgerPeriod {
  /** Its beginning, or 0 if that is unknown. */
  readonly sinceMs: number
  /** Its end. Undefined if it lasts until now. */
  readonly untilMs?: number
}

/** The last replica of a name that has left or was retired, and a time by which it had stopped writing. */
export interface Departure {
  readonly replica: ReplicaId
  readonly atMs: number
}

/** Lines to be read from a keeper. */
export interface CopyPart {
  readonly keeper: string
  readonly span: CopiedSpan
  readonly positions: Positions
}

export interface HistoryFacts {
  /** What the server's own ledger holds, or undefined if the server has not answered. */
  readonly own: readonly OwnRun[] | undefined
  /** By keeper. */
  readonly copies: ReadonlyMap<string, readonly CopiedSpan[]>
  readonly departure: Departure | undefined
  /** The latest time before which a keeper has removed copies of any server. */
  readonly removedBeforeMs?: number
}

export interface ServerHistory {
  /** What the own ledger lacks, oldest first. */
  readonly parts: readonly CopyPart[]
  readonly missing: readonly LedgerPeriod[]
}

interface KnownRun {
  readonly run: Run
  /** The copies of all keepers. Empty for a run of the own ledger, which accounts for its gaps by itself. */
  readonly spans: CopiedSpan[]
}

export function historyOf(facts: HistoryFacts): ServerHistory {
  return { parts: partsOf(facts), missing: missingOf(facts) }
}

export function overlaps(
  { sinceMs, untilMs }: LedgerPeriod,
  range: Partial<Record<keyof LedgerPeriod, number | undefined>>,
): boolean {
  const end = untilMs ?? Number.POSITIVE_INFINITY
  return end >= (range.sinceMs ?? 0) && sinceMs < (range.untilMs ?? Number.POSITIVE_INFINITY)
}

function partsOf({ copies, own = [] }: HistoryFacts): CopyPart[] {
  const taken = new Map<string, Positions[]>(
    own.map(({ id, isCurrent, upTo }) => [id, [[0, isCurrent ? Number.POSITIVE_INFINITY : upTo]]]),
  )
  // The copy that reaches furthest comes first, so that an operation and its undo are rarely read from different keepers.
  const keepers = [...copies]
    .map(([keeper, spans]) => ({ keeper, spans, reachMs: latestMs(spans) }))
    .sort((left, right) => right.reachMs - left.reachMs || left.keeper.localeCompare(right.keeper))
  const parts: CopyPart[] = []
  for (const { keeper, spans } of keepers) {
    for (const span of spans) {
      const others = taken.get(span.run.id) ?? []
      const free = others.reduce(without, span.after < span.upTo ? [[span.after, span.upTo] as const] : [])
      taken.set(span.run.id, [...others, ...free])
      for (const positions of free) parts.push({ keeper, span, positions })
    }
  }
  return parts.sort(
    (left, right) => left.span.run.beganMs - right.span.run.beganMs || left.positions[0] - right.positions[0],
  )
}

function without(ranges: readonly Positions[], [from, to]: Positions): readonly Positions[] {
  return ranges
    .flatMap(([after, upTo]): Positions[] => [
      [after, Math.min(upTo, from)],
      [Math.max(after, to), upTo],
    ])
    .filter(([after, upTo]) => after < upTo)
}

function missingOf(facts: HistoryFacts): LedgerPeriod[] {
  const { departure, own = [], removedBeforeMs = 0 } = facts
  const runs = knownRuns(facts)
  const isGone = ({ replica }: Run) => departure !== undefined && replica <= departure.replica
  const missing: LedgerPeriod[] = []
  for (const [index, { run, spans }] of runs.entries()) {
    // A start that wrote no line has no file, so a directory that is still in use does not list it.
    if (spans.length === 0 || own.some(({ replica }) => replica === run.replica)) continue
    if (run.previous !== undefined && !runs.some((other) => other.run.id === run.previous))
      missing.push({ sinceMs: latestMs(runs[index - 1]?.spans ?? []), untilMs: run.beganMs })
    let reached: Pick<CopiedSpan, 'end' | 'untilMs' | 'upTo'> = {
      upTo: 0,
      untilMs: run.beganMs,
      end: undefined,
    }
    for (const span of spans.toSorted((left, right) => left.after - right.after)) {
      if (span.after > reached.upTo) missing.push({ sinceMs: reached.untilMs, untilMs: span.sinceMs })
      if (span.upTo > reached.upTo || (span.upTo === reached.upTo && !reached.end)) reached = span
    }
    // A server that has stopped may have started again without reaching a keeper.
    const next = runs[index + 1]?.run
    const isContinued = next !== undefined && (next.replica === run.replica || next.previous !== undefined)
    if (reached.end === 'left' || (reached.end === 'stopped' && isContinued)) continue
    const ends = [...(next ? [next.beganMs] : []), ...(isGone(run) ? [departure!.atMs] : [])]
    // Those ends are by other clocks than its lines.
    const aheadMs = Math.max(0, ...spans.map(({ clockOffsetMs }) => clockOffsetMs))
    const untilMs = Math.max(reached.untilMs, Math.min(...ends) + aheadMs)
    missing.push({ sinceMs: reached.untilMs, ...(ends.length > 0 && { untilMs }) })
  }
  if (departure && !own.some(isGone) && !runs.some(({ run }) => run.replica === departure.replica)) {
    const earlier = runs.flatMap(({ run, spans }) => (isGone(run) ? spans : []))
    missing.push({ sinceMs: latestMs(earlier), untilMs: departure.atMs })
  }
  // The mesh remembers only the last server of a name. One before it leaves no trace once its copies are removed.
  const oldest = runs[0]?.run
  if (oldest && isGone(oldest) && removedBeforeMs > 0) {
    const untilMs = Math.min(removedBeforeMs, oldest.beganMs)
    if (!missing.some(({ sinceMs }) => sinceMs < untilMs)) missing.unshift({ sinceMs: 0, untilMs })
  }
  return missing
}

/** Oldest first. */
function knownRuns({ copies, own = [] }: HistoryFacts): KnownRun[] {
  const runs = new Map<string, KnownRun>()
  for (const span of [...copies.values()].flat()) {
    const known = runs.get(span.run.id)
    // A server may take a new incarnation during a run.
    const run = known && known.run.replica > span.run.replica ? known.run : span.run
    runs.set(run.id, { run, spans: [...(known?.spans ?? []), span] })
  }
  for (const run of own) runs.set(run.id, { run, spans: [] })
  return [...runs.values()].sort((left, right) => left.run.beganMs - right.run.beganMs)
}

function latestMs(spans: readonly CopiedSpan[]): number {
  return spans.reduce((latest, { untilMs }) => Math.max(latest, untilMs), 0)
}
