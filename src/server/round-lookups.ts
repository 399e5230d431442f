/**
 * Keeps the results of a game's `inventories()` while the machines of one server are visited, because asking for each
 * machine would cost the square of a chunk's size.
 *
 * The game may replace its inventories whenever its code runs. A round visits its machines synchronously, so that happens only
 * after the present job, or within a move of a container of the game's own making. Either drops all results.
 */
export class RoundLookups<Result> {
  /** At most one result for each loaded save, until the end of the present job. */
  private readonly results = new Map<object, Result>()
  private isDropQueued = false

  of(save: object, askGame: () => Result): Result {
    const known = this.results.get(save)
    if (known !== undefined) return known
    const result = askGame()
    this.results.set(save, result)
    if (!this.isDropQueued) this.dropAfterJob()
    return result
  }

  drop(): void {
    this.results.clear()
  }

  private dropAfterJob(): void {
    this.isDropQueued = true
    void Promise.resolve().then(() => {
      this.isDropQueued = false
      this.drop()
    })
  }
}
