const HOLDER = Symbol('holder')

/** Spread the result into a container, to name the game's own object in which it keeps its items at the moment. */
export function heldIn(find: () => object): object {
  return { [HOLDER]: find }
}

/** The record, map or array behind a container of this package, or else the container itself. */
export function holderOf(container: object): object {
  return (container as { [HOLDER]?: () => object })[HOLDER]?.() ?? container
}
