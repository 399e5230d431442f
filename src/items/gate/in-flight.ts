/** Counts the work of one kind that a snapshot has to wait for. A session's count is a part of the server's. */
export class InFlight {
  private count = 0

  constructor(
    private readonly onIdle?: () => void,
    private readonly whole?: InFlight,
  ) {}

  get isIdle(): boolean {
    return this.count === 0
  }

  /**
   * The work counts until the result is disposed of, which must happen once. Callers do that by hand, because `using` throws in a `vm`
   * context of Node 20, where the tests of a game may run.
   */
  enter(): Disposable {
    const inWhole = this.whole?.enter()
    this.count += 1
    return {
      [Symbol.dispose]: () => {
        inWhole?.[Symbol.dispose]()
        this.count -= 1
        if (this.count === 0) this.onIdle?.()
      },
    }
  }

  /** Returns a count whose work also counts here. */
  part(onIdle: () => void): InFlight {
    return new InFlight(onIdle, this)
  }
}
