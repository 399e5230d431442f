/**
 * A keeper leaves the lines of a world that it does not host out of its copy, so the copies of one stretch of a ledger may
 * differ. This gives the lines of each world one source that has them.
 */
import type { CopiedSpan, Positions, RunRanges } from '../../durable/ledger/core/spans.js'
import type { StoredEntry } from '../../durable/ledger/entry.js'

/** A span, and the keeper that holds it. */
export interface HeldSpan {
  readonly keeper: string
  readonly span: CopiedSpan
}

/** Lines to be read from a keeper. */
export interface CopyPart extends HeldSpan {
  readonly positions: Positions
  /** Set if several keepers supply these positions. This one then supplies either only those worlds, or all but them. */
  readonly share?: { readonly only: readonly string[] } | { readonly except: readonly string[] }
  /** The worlds of which no keeper is known to have all lines at these positions. */
  readonly lacksWorlds: readonly string[]
}

/** The parts that supply some positions of a span. They turn to the other copies only for the worlds that the span lacks. */
export function partsFor(first: HeldSpan, positions: Positions, all: readonly HeldSpan[]): CopyPart[] {
  if (first.span.lacksWorlds.length === 0) return [{ ...first, positions, lacksWorlds: [] }]
  const others = all.filter(({ span }) => span.run.id === first.span.run.id && span !== first.span)
  return cutAtEnds(positions, others).flatMap((piece) => {
    const covering = others.filter(({ span }) => span.after <= piece[0] && piece[1] <= span.upTo)
    return shareOut(piece, [first, ...covering])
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

/** The fullest copy supplies all that it can, so that mostly one keeper is enough. */
function shareOut(positions: Positions, holders: readonly HeldSpan[]): CopyPart[] {
  const lackCountOf = ({ span }: HeldSpan) => span.lacksWorlds.length
  const fullest = holders.reduce((best, each) => (lackCountOf(each) < lackCountOf(best) ? each : best))
  const wanted = fullest.span.lacksWorlds
  const supplierOf = (world: string) => holders.find(({ span }) => !span.lacksWorlds.includes(world))
  const lacksWorlds = wanted.filter((world) => supplierOf(world) === undefined)
  // A keeper that has hosted a world for a while has some of its lines, which must not be read twice.
  const except = wanted.filter((world) => !lacksWorlds.includes(world))
  const additions = holders.flatMap((holder): CopyPart[] => {
    const only = except.filter((world) => supplierOf(world) === holder)
    return only.length > 0 ? [{ ...holder, positions, share: { only }, lacksWorlds: [] }] : []
  })
  return [
    ...additions,
    { ...fullest, positions, ...(except.length > 0 && { share: { except } }), lacksWorlds },
  ]
}

/** Whether a share has the lines of a world, or without one the gaps and the lines of shared storages. */
export function isInShare(share: CopyPart['share'], world: string | undefined): boolean {
  if (share === undefined) return true
  if ('only' in share) return world !== undefined && share.only.includes(world)
  return world === undefined || !share.except.includes(world)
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
