/**
 * A keeper leaves the lines of a world that it does not host out of its copy, so the copies of one stretch of a ledger may
 * differ. This gives the lines of each world one source that has them.
 */
import { grouped } from '../../base/util/grouped.js'
import type { CopiedSpan, Positions, RunRanges } from '../../durable/ledger/core/spans.js'
import type { StoredEntry } from '../../durable/ledger/entry.js'

/** A span, and the keeper that holds it. */
export interface HeldSpan {
  readonly keeper: string
  readonly span: CopiedSpan
  /** The worlds that any of this keeper's spans of the same replica lacks. */
  readonly lacksInReplica: ReadonlySet<string>
  /** The worlds that the keeper hosts now. */
  readonly hosted: readonly string[]
}

/** Lines to be read from a keeper. */
export interface CopyPart extends Pick<HeldSpan, 'keeper' | 'span'> {
  readonly positions: Positions
  /** Set if several keepers supply these positions. This one then supplies either only those worlds, or all but them. */
  readonly share?: { readonly only: readonly string[] } | { readonly except: readonly string[] }
  /** The worlds in its share of which no keeper is known to have all lines at these positions. */
  readonly lacksWorlds: readonly string[]
}

/** The parts that supply some positions of a span. They turn to the other copies only for the worlds that its keeper lacks. */
export function partsFor(first: HeldSpan, positions: Positions, all: readonly HeldSpan[]): CopyPart[] {
  if (first.lacksInReplica.size === 0) return shareOut(positions, first, [])
  const others = all.filter(({ span }) => span.run.id === first.span.run.id && span !== first.span)
  return cutAtEnds(positions, others).flatMap((piece) => {
    const covering = others.filter(({ span }) => span.after <= piece[0] && piece[1] <= span.upTo)
    return shareOut(piece, first, covering)
  })
}

/** Each of the resulting pieces lies wholly within or wholly outside each of those spans. */
function cutAtEnds([after, upTo]: Positions, others: readonly HeldSpan[]): Positions[] {
  const within = others
    .flatMap(({ span }) => [span.after, span.upTo])
    .filter((end) => after < end && end < upTo)
  const ends = [...new Set([after, ...within, upTo])].sort((left, right) => left - right)
  return ends.slice(1).map((end, index) => [ends[index]!, end])
}

/**
 * The first keeper supplies all that it has, even if another has more. Its copy may come to lack a world between two pages, and
 * the lines that it has supplied must not then come again from another.
 */
function shareOut(positions: Positions, first: HeldSpan, others: readonly HeldSpan[]): CopyPart[] {
  const supplierOf = (world: string) =>
    others.reduce((best, each) => (rankFor(world, each) < rankFor(world, best) ? each : best), first)
  const partOf = ({ keeper, span }: HeldSpan, share: CopyPart['share']): CopyPart => ({
    keeper,
    span,
    positions,
    ...(share && { share }),
    lacksWorlds: span.lacksWorlds.filter((world) => isInShare(share, world)),
  })
  // A keeper that has hosted a world for a while has some of its lines, which must not be read twice.
  const except = [...first.lacksInReplica].filter((world) => supplierOf(world) !== first)
  const additions = [...grouped(except, supplierOf)].map(([holder, only]) => partOf(holder, { only }))
  return [...additions, partOf(first, except.length > 0 ? { except } : undefined)]
}

/** The lowest rank supplies a world. */
function rankFor(world: string, { hosted, lacksInReplica, span }: HeldSpan): number {
  // An undo may lie in a later run than its operation, and sums pair the two only if one keeper supplies both.
  if (!lacksInReplica.has(world)) return 0
  if (!span.lacksWorlds.includes(world)) return 1
  // A keeper that has added the world during the span has the lines since then.
  return hosted.includes(world) ? 2 : 3
}

/** Whether a share has the lines of a world, or without one the gaps and the lines of shared storages. */
export function isInShare(share: CopyPart['share'], world: string | undefined): boolean {
  if (share === undefined) return true
  if ('only' in share) return world !== undefined && share.only.includes(world)
  return world === undefined || !share.except.includes(world)
}

/**
 * Divides the parts of one keeper into the questions for its sums. Each world lies in the share of one question, which has all
 * parts that supply it, because a keeper pairs an undo with its operation only within a question.
 */
export function sumQuestionsFor(
  parts: readonly CopyPart[],
): { parts: CopyPart[]; share: CopyPart['share'] }[] {
  const named = new Set(
    parts.flatMap(({ share }) => (!share ? [] : 'only' in share ? share.only : share.except)),
  )
  const partsWith = (world: string | undefined) => parts.filter(({ share }) => isInShare(share, world))
  const alike = grouped(named, (world) => parts.map(({ share }) => isInShare(share, world)).join())
  return [
    { parts: partsWith(undefined), share: named.size > 0 ? { except: [...named] } : undefined },
    ...[...alike.values()].map((only) => ({ parts: partsWith(only[0]), share: { only } })),
  ].filter((question) => question.parts.length > 0)
}

/** Whether an entry that the keeper of these parts has returned is left to another keeper. */
export function isSuppliedElsewhere(parts: readonly CopyPart[], entry: StoredEntry): boolean {
  const { origin } = entry
  if (!origin) return false
  const world = entry.type === 'gap' ? undefined : entry.world
  return parts.some(
    ({ positions: [after, upTo], share, span }) =>
      !isInShare(share, world) &&
      span.run.id === origin.run &&
      after < origin.position &&
      origin.position <= upTo,
  )
}

/** The positions of these parts. Those that several of them share are listed once. */
export function rangesOf(parts: readonly CopyPart[]): RunRanges {
  const ranges = new Map<string, Positions[]>()
  for (const { positions, span } of parts) {
    const ofRun = ranges.get(span.run.id) ?? []
    if (!ofRun.some(([after]) => after === positions[0])) ranges.set(span.run.id, [...ofRun, positions])
  }
  return ranges
}
