/** Clocks that differ by less are merely imprecise, which no age of days notices. */
const WRONG_FROM_MS = 3_600_000

/**
 * The wall clock, checked against the time of the mesh, for records that last for days. Either of the two may be the wrong one,
 * since two servers agree on the earlier of their times. So each method errs towards keeping a record.
 */
export class CheckedClock {
  constructor(
    private readonly readWallMs: () => number,
    private readonly readMeshMs: () => number,
  ) {}

  /** The present by which to judge whether a record has expired. */
  surelyPassedMs(): number {
    return Math.min(...this.candidates())
  }

  /** The present with which to date a record. */
  latestMs(): number {
    return Math.max(...this.candidates())
  }

  private candidates(): number[] {
    const [wallMs, meshMs] = [this.readWallMs(), this.readMeshMs()]
    return Math.abs(wallMs - meshMs) < WRONG_FROM_MS ? [wallMs] : [wallMs, meshMs]
  }
}
