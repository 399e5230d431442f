/** The most items without a worth that are remembered. A `countAs` may give countless names. */
const MAX_UNPRICED = 100

/**
 * Finds a misspelt key of `worth`, which lets an exchange make its item from nothing. A price list may name items that no seed meets, and
 * a product may be worthless, so only both together are suspect. Items have the names that `countAs` gives them.
 */
export class PriceCoverage {
  /** By name, the keys of `worth`. Undefined until something is declared. */
  priced: ReadonlyMap<string, string> | undefined
  /** The items without a worth that exchanges have made. */
  readonly unpriced = new Set<string>()
  private readonly met = new Set<string>()

  note(name: string, isProduct: boolean): void {
    if (this.priced?.has(name)) this.met.add(name)
    else if (isProduct && this.unpriced.size < MAX_UNPRICED) this.unpriced.add(name)
  }

  add(other: PriceCoverage): void {
    this.priced ??= other.priced
    for (const name of [...other.met, ...other.unpriced]) this.note(name, true)
  }

  /** The keys of `worth` whose items were never declared. */
  unusedKeys(): string[] {
    return [...(this.priced ?? [])].flatMap(([name, key]) => (this.met.has(name) ? [] : [key]))
  }
}
