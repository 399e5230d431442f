import type { Position } from '../../base/model/world-position.js'
import type { Entity } from '../../consensus/registry/entity.js'

/** An entity or a row, which may stand on a block. */
export interface Positioned {
  readonly id: string
  readonly world?: string | undefined
  readonly position?: Position
}

export type TableStep<Stored> =
  | { readonly kind: 'register'; readonly entity: Stored; readonly revision: number }
  | { readonly kind: 'unregister'; readonly id: string }

/** Names the block on which something stands. A refused row may have any fields. */
export function placeOf({ position, world }: Positioned): string | undefined {
  return position ? [world, position.x, position.y, position.z].join() : undefined
}

/**
 * Orders the calls that bring a table up to date, so that no entity arrives on a block which another row has yet to leave.
 * The table skips the versions in between, so their own order is not enough. Of rows that have exchanged their places, one
 * is taken out for a moment. Pure.
 *
 * @param outdated the entities that the table lacks in their present versions, oldest first
 * @param held for each of those that the table has, the places at which it may have it
 */
export function inOrderOfPlaces<Stored extends Entity & Positioned>(
  outdated: readonly Stored[],
  held: ReadonlyMap<string, readonly string[]>,
): TableStep<Stored>[] {
  const leavers = new Map<string | undefined, Stored[]>()
  for (const entity of outdated)
    for (const place of new Set(held.get(entity.id)))
      if (place !== placeOf(entity)) leavers.set(place, [...(leavers.get(place) ?? []), entity])

  const steps: TableStep<Stored>[] = []
  const [begun, gone] = [new Set<Stored>(), new Set<Stored>()]
  const updates = outdated.filter(({ id }) => held.has(id))
  // A row's place may be unknown, so new entities come last.
  for (const first of [...updates, ...outdated.filter(({ id }) => !held.has(id))]) {
    const waiting = begun.has(first) ? [] : [first]
    for (let entity = waiting.at(-1); entity; entity = waiting.at(-1)) {
      begun.add(entity)
      const inTheWay = leavers.get(placeOf(entity))?.find((each) => !gone.has(each))
      if (inTheWay && !begun.has(inTheWay)) waiting.push(inTheWay)
      else if (inTheWay) {
        gone.add(inTheWay)
        steps.push({ kind: 'unregister', id: inTheWay.id })
      } else {
        gone.add(waiting.pop()!)
        steps.push({ kind: 'register', entity, revision: entity.version })
      }
    }
  }
  return withSafeRevisions(steps, held)
}

/** After a crash, a stored revision vouches for every row up to it, so it must stay below the updates that are still due. */
function withSafeRevisions<Stored extends Entity>(
  steps: readonly TableStep<Stored>[],
  held: ReadonlyMap<string, unknown>,
): TableStep<Stored>[] {
  let highest = 0
  const raised = steps.map((step) => {
    if (step.kind !== 'register') return step
    highest = Math.max(highest, step.revision)
    return { ...step, revision: highest }
  })
  let lowestDue = Number.POSITIVE_INFINITY
  const capped = raised.reverse().map((step) => {
    if (step.kind !== 'register') return step
    const revision = Math.min(step.revision, lowestDue - 1)
    if (held.has(step.entity.id)) lowestDue = Math.min(lowestDue, step.entity.version)
    return { ...step, revision }
  })
  return capped.reverse()
}
