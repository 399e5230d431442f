/**
 * The lines of one server name may lie in its own ledger and with several keepers, in parts that overlap. This gives each line
 * exactly one source, and finds the times for which no source may have all lines.
 */
import type { ReplicaId } from '../../base/model/identity.js'
import { grouped } from '../../base/util/grouped.js'
import type { CopiedSpan, OwnRun, Positions, Run } from '../../durable/ledger/core/spans.js'
import type { UnsureMoves } from '../../durable/ledger/core/unsure.js'
import type { StoppedMember } from '../../mesh/membership/core/stopped-member.js'
import { type CopyPart, type HeldSpan, partsFor } from './copy-parts.js'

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

export interface HistoryFacts {
  /** What the server's own ledger holds, or undefined if the server has not answered. */
  readonly own: readonly OwnRun[] | undefined
  /** By keeper. */
  readonly copies: ReadonlyMap<string, readonly CopiedSpan[]>
  readonly departure: Departure | undefined
  /** Where the ledger ends, if the server has not answered and its standing report says so. */
  readonly stop?: Pick<StoppedMember, 'atMs' | 'run'> | undefined
  /** The latest time before which a keeper has removed copies of any server. */
  readonly removedBeforeMs?: number
  /** The keeper whose copies come first, however far they reach. */
  readonly preferred?: string | undefined
  /** By keeper, the worlds that it hosts now. */
  readonly hosted?: ReadonlyMap<string, readonly string[]>
}

export interface ServerHistory {
  /** What the own ledger lacks, oldest first. */
  readonly parts: readonly CopyPart[]
  /** The keeper whose copy has come first for the newest lines. As `preferred`, it leads to the same parts again. */
  readonly firstKeeper?: string | undefined
  readonly missing: readonly LedgerPeriod[]
  /** The moves in the copies whose undos may be among the lines that no source has. */
  readonly unsure: readonly UnsureMoves[]
  /** The copies of all keepers, whether or not they are needed. */
  readonly spans: readonly CopiedSpan[]
}

interface KnownRun {
  readonly run: Run
  /** The copies of all keepers. Empty for a run of the own ledger, which accounts for its gaps by itself. */
  readonly spans: CopiedSpan[]
  /** Its beginning by its own clock, or by the mesh's time if that is later. */
  readonly beganByMs: number
}

export function historyOf(facts: HistoryFacts): ServerHistory {
  const runs = knownRuns(facts)
  const spans = [...facts.copies.values()].flat()
  return { ...sourcesOf(facts), missing: missingOf(facts, runs), unsure: unsureOf(facts, runs), spans }
}

export function overlaps(
  { sinceMs, untilMs }: LedgerPeriod,
  range: Partial<Record<keyof LedgerPeriod, number | undefined>>,
): boolean {
  const end = untilMs ?? Number.POSITIVE_INFINITY
  return end >= (range.sinceMs ?? 0) && sinceMs < (range.untilMs ?? Number.POSITIVE_INFINITY)
}

function sourcesOf({
  copies,
  hosted,
  own = [],
  preferred,
}: HistoryFacts): Pick<ServerHistory, 'firstKeeper' | 'parts'> {
  const taken = new Map<string, Positions[]>(
    own.map(({ id, isCurrent, upTo }) => [id, [[0, isCurrent ? Number.POSITIVE_INFINITY : upTo]]]),
  )
  // The copy that reaches furthest comes first, so that an operation and its undo are rarely read from different keepers.
  // Each replica is judged alone, or a later server of the name would change the sources between two pages.
  const keepers = [...copies]
    .flatMap(([keeper, all]) =>
      [...grouped(all, ({ run }) => run.replica).values()].map((spans) => {
        const lacksInReplica = new Set(spans.flatMap(({ lacksWorlds }) => lacksWorlds))
        return {
          keeper,
          heldSpans: spans.map((span) => ({
            keeper,
            span,
            lacksInReplica,
            hosted: hosted?.get(keeper) ?? [],
          })),
          reachMs: keeper === preferred ? Number.MAX_SAFE_INTEGER : latestMs(spans),
        }
      }),
    )
    .sort((left, right) => right.reachMs - left.reachMs || left.keeper.localeCompare(right.keeper))
  const stretches: { readonly held: HeldSpan; readonly positions: Positions }[] = []
  for (const { heldSpans } of keepers) {
    for (const held of heldSpans) {
      const { span } = held
      const others = taken.get(span.run.id) ?? []
      const free = others.reduce(without, span.after < span.upTo ? [[span.after, span.upTo] as const] : [])
      taken.set(span.run.id, [...others, ...free])
      for (const positions of free) stretches.push({ held, positions })
    }
  }
  stretches.sort(
    (left, right) =>
      compareRuns(left.held.span.run, right.held.span.run) || left.positions[0] - right.positions[0],
  )
  // This order does not depend on how far the copies reach, which may change between two pages.
  const all = keepers
    .flatMap(({ heldSpans }) => heldSpans)
    .sort((left, right) => left.keeper.localeCompare(right.keeper))
  return {
    parts: stretches.flatMap(({ held, positions }) => partsFor(held, positions, all)),
    firstKeeper: stretches.at(-1)?.held.keeper,
  }
}

function without(ranges: readonly Positions[], [from, to]: Positions): readonly Positions[] {
  return ranges
    .flatMap(([after, upTo]): Positions[] => [
      [after, Math.min(upTo, from)],
      [Math.max(after, to), upTo],
    ])
    .filter(([after, upTo]) => after < upTo)
}

function missingOf(
  { departure, own = [], removedBeforeMs = 0, stop }: HistoryFacts,
  runs: readonly KnownRun[],
): LedgerPeriod[] {
  const isGone = ({ replica }: Run) => departure !== undefined && replica <= departure.replica
  const missing: LedgerPeriod[] = []
  const accounted = new Set<ReplicaId | undefined>([undefined])
  /** Names the time of a server that has gone, unless a ledger or a copy tells of it. */
  const account = (last: ReplicaId, untilMs: number) => {
    const earlier = runs.filter(({ run }) => run.replica <= last)
    const isKnown = earlier.some(({ run, spans }) => spans.length === 0 || run.replica === last)
    const copied = earlier.flatMap(({ spans }) => spans)
    // Its own clock is unknown. It may be right, or as far ahead as that of an earlier server of the name, so the period covers both.
    const aheadMs = aheadMsOf(copied)
    const sinceMs = Math.min(Math.max(0, latestMs(copied) - aheadMs), untilMs)
    if (!isKnown && !accounted.has(last)) missing.push({ sinceMs, untilMs: untilMs + aheadMs })
    accounted.add(last)
  }
  for (const [index, { beganByMs, run, spans }] of runs.entries()) {
    for (const { predecessor } of spans) if (!accounted.has(predecessor)) account(predecessor!, beganByMs)
    // A start that wrote no line has no file, so a directory that is still in use does not list it.
    if (spans.length === 0 || own.some(({ replica }) => replica === run.replica)) continue
    if (run.previous !== undefined && !runs.some((other) => other.run.id === run.previous))
      missing.push({ sinceMs: latestMs(runs[index - 1]?.spans ?? []), untilMs: beganByMs })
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
    if (reached.end === 'left' || (reached.end === 'stopped' && (isContinued || run.id === stop?.run)))
      continue
    const ends = [runs[index + 1]?.beganByMs, (isGone(run) ? departure : stop)?.atMs].flatMap(
      (ms) => ms ?? [],
    )
    // Those ends are by other clocks than its lines.
    const untilMs = Math.max(reached.untilMs, Math.min(...ends) + aheadMsOf(spans))
    missing.push({ sinceMs: reached.untilMs, ...(ends.length > 0 && { untilMs }) })
  }
  if (departure) account(departure.replica, departure.atMs)
  if (stop && !runs.some(({ run }) => run.id === stop.run)) {
    const isNamed = missing.some(({ untilMs = 0 }) => untilMs >= stop.atMs)
    if (!isNamed) missing.push({ sinceMs: 0, untilMs: stop.atMs })
  }
  // The mesh remembers only the last server of a name. One before it leaves no trace once its copies are removed.
  const oldest = runs[0]?.run
  if (oldest && isGone(oldest) && removedBeforeMs > 0) {
    const untilMs = Math.min(removedBeforeMs, oldest.beganMs)
    if (!missing.some(({ sinceMs }) => sinceMs < untilMs)) missing.unshift({ sinceMs: 0, untilMs })
  }
  return missing
}

/** Each span that ends before a hole says which moves the lines in the hole may undo. */
function unsureOf({ stop }: HistoryFacts, runs: readonly KnownRun[]): UnsureMoves[] {
  const unsure: UnsureMoves[] = []
  const ids = new Set(runs.map(({ run }) => run.id))
  let untilMs = 0
  const endsAt = ({ unsavedSinceMs: sinceMs }: CopiedSpan) => {
    if (sinceMs !== undefined) unsure.push({ sinceMs, untilMs })
  }
  for (const [index, { run, spans }] of runs.entries()) {
    let reached: CopiedSpan | undefined
    for (const span of spans.toSorted((left, right) => left.after - right.after)) {
      if (reached && span.after > reached.upTo) endsAt(reached)
      if (!reached || isFurther(span, reached)) reached = span
      untilMs = Math.max(untilMs, span.untilMs)
    }
    const next = runs[index + 1]
    const isNextWhole = next?.spans.length === 0 || next?.spans.some(({ after }) => after === 0)
    const isContinued = isNextWhole && ids.has(next!.run.previous ?? '')
    const isWhole =
      reached?.end === 'left' || (reached?.end === 'stopped' && (isContinued || run.id === stop?.run))
    if (reached && !isWhole) endsAt(reached)
  }
  return unsure
}

function isFurther(span: CopiedSpan, other: CopiedSpan): boolean {
  if (span.upTo !== other.upTo) return span.upTo > other.upTo
  if (span.end !== other.end) return other.end === undefined
  return (
    (span.unsavedSinceMs ?? Number.POSITIVE_INFINITY) > (other.unsavedSinceMs ?? Number.POSITIVE_INFINITY)
  )
}

/** Oldest first. */
function knownRuns({ copies, own = [] }: HistoryFacts): KnownRun[] {
  const runs = new Map<string, KnownRun>()
  for (const span of [...copies.values()].flat()) {
    const known = runs.get(span.run.id)
    // A server may take a new incarnation during a run.
    const run = known && known.run.replica > span.run.replica ? known.run : span.run
    const beganByMs = Math.max(known?.beganByMs ?? run.beganMs, run.beganMs - span.clockOffsetMs)
    runs.set(run.id, { run, spans: [...(known?.spans ?? []), span], beganByMs })
  }
  for (const run of own) {
    const known = runs.get(run.id)
    runs.set(run.id, { run: known?.run ?? run, spans: [], beganByMs: known?.beganByMs ?? run.beganMs })
  }
  return [...runs.values()].sort((left, right) => compareRuns(left.run, right.run))
}

/** The servers that have had one name may have had different clocks, but their replicas are in order. */
function compareRuns(left: Run, right: Run): number {
  if (left.replica === right.replica) return left.beganMs - right.beganMs
  return left.replica < right.replica ? -1 : 1
}

function aheadMsOf(spans: readonly CopiedSpan[]): number {
  return spans.reduce((most, { clockOffsetMs }) => Math.max(most, clockOffsetMs), 0)
}

function latestMs(spans: readonly CopiedSpan[]): number {
  return spans.reduce((latest, { untilMs }) => Math.max(latest, untilMs), 0)
}
