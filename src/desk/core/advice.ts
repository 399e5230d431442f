/** What an operator can do about a player's restore that refuses. The library and the command say the same. */

interface Refusal {
  readonly replacesDamaged: boolean
  /** Whether the earlier save is the copy that another restore has kept. */
  readonly isUndo: boolean
  readonly hasPattern: boolean
  readonly leavesOutExcess: boolean
  /** The sentence that says how to consent, without its full stop. */
  readonly consent: string
}

/** A pattern is offered first, so that consent does not become routine. A damaged save allows none, and none takes a player's restore back. */
export function adviceOnConsent({
  consent,
  hasPattern,
  isUndo,
  leavesOutExcess,
  replacesDamaged,
}: Refusal): string {
  const offer =
    replacesDamaged || isUndo
      ? ''
      : `First try to return only what was lost, with a ${hasPattern ? 'narrower ' : ''}pattern (--pattern). Name nothing that the player may have crafted with, since the product stays. `
  return `${offer}${consent}${leavesOutExcess ? '. That also returns all of the excess that the plan leaves out' : ''}`
}
