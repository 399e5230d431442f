/** A map of containers for which each look-up asks the game for all of them. */
export interface CostlyLookup {
  /** Asks the game only once for all that `read` looks up. `read` must not change a container. */
  withOneLookup<Result>(read: () => Result): Result
}

/**
 * Runs `read` with one cached look-up, if the map supports that. A pass over all its containers would otherwise take
 * quadratic time.
 */
export function withOneLookup<Result>(containers: object, read: () => Result): Result {
  return 'withOneLookup' in containers ? (containers as CostlyLookup).withOneLookup(read) : read()
}
