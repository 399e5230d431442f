import type { Container } from '../../items/containers/container.js'
import { directAccessTo, withDirectAccess } from '../../items/containers/direct-access.js'
import type { Amount } from '../../items/storage/amounts.js'

/** A map of containers for which each look-up asks the game for all of them. */
export interface CostlyLookup {
  /** Asks the game only once for all that `read` looks up. `read` must not change a container. */
  withOneLookup<Result>(read: () => Result): Result
  /** Runs a part of a machine's visit, whose look-up the other machines of that round may share. */
  inRound<Result>(visit: () => Result): Result
}

/**
 * Runs `read` with one cached look-up, if the map supports that. A pass over all its containers would otherwise take
 * quadratic time.
 */
export function withOneLookup<Result>(containers: object, read: () => Result): Result {
  return 'withOneLookup' in containers ? (containers as CostlyLookup).withOneLookup(read) : read()
}

/** As `CostlyLookup.inRound`, if the map supports that. */
export function inRound<Result>(containers: object, visit: () => Result): Result {
  return 'inRound' in containers ? (containers as CostlyLookup).inRound(visit) : visit()
}

/** Returns one of the containers as its transfers use it, with every call `inRound`. */
export function asMachine(containers: object, container: Container<Amount>): Container<Amount> {
  if (!('inRound' in containers)) return container
  return withDirectAccess<Container<Amount>>(() => inRound(containers, () => directAccessTo(container)), {
    contents: () => inRound(containers, () => container.contents()),
    extract: (item, most) => inRound(containers, () => container.extract(item, most)),
    insert: (item, most) => inRound(containers, () => container.insert(item, most)),
    spaceFor: (item) => inRound(containers, () => container.spaceFor?.(item) ?? Number.POSITIVE_INFINITY),
  })
}
