/** A map of containers for which each look-up asks the game for all of them. */
export interface CostlyLookup {
  /** Asks the game only once for all that `read` looks up. `read` must not change a container. */
  withOneLookup<Result>(read: () => Result): Result
}

/** Without this, a pass over all containers of such a map would cost the square of their number. */
export function withOneLookup<Result>(containers: object, read: () => Result): Result {
  return 'withOneLookup' in containers ? (containers as CostlyLookup).withOneLookup(read) : read()
}
