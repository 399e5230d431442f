import type { Clock } from '../ports/environment.js'

/** Clocks that differ by less are merely imprecise, which no age of days notices. */
export const WRONG_FROM_MS = 3_600_000
/** How long a time is doubted that nothing confirms. By default, every earlier save from before the doubt has expired by then. */
const DOUBT_MS = 7 * 86_400_000

/** What a server knows of the clocks of its mesh. */
export interface OtherClocks {
  meshMs(): number
  /** What the wall clock of each other member showed at its last start. */
  startTimes(): readonly number[]
}

/** The present, as far as it is certain enough to delete by it. */
export interface CheckedTime {
  readonly surelyPassedMs: number
  /** For how long this process has seen its wall clock keep that time, and has dated records by it. */
  readonly steadyForMs: number
}

/** A setting of the wall clock, as its lead over the monotonic clock, and the monotonic time at which it was first seen. */
interface Setting {
  readonly leadMs: number
  readonly sinceMs: number
}

/**
 * The wall clock, checked against the time of the mesh, for records that last for days. Either of the two may be the wrong one,
 * since two servers agree on the earlier of their times. So each caller takes the reading with which an error does no harm.
 */
export class CheckedClock {
  private firstUsedMs: number | undefined
  private trusted: Setting
  private doubted: Setting | undefined

  constructor(
    private readonly clock: Clock,
    private readonly others: OtherClocks,
  ) {
    this.trusted = this.setting()
  }

  /** The present for a record that must not end early. */
  earliestMs(): number {
    const [wallMs, meshMs] = [this.clock.wallMs(), this.others.meshMs()]
    return wallMs - meshMs < WRONG_FROM_MS || this.isOutvoted(meshMs) ? wallMs : meshMs
  }

  /** The present with which to date a record, and for a record that must not end late. */
  latestMs(): number {
    const [wallMs, meshMs] = [this.clock.wallMs(), this.others.meshMs()]
    return meshMs - wallMs < WRONG_FROM_MS ? wallMs : meshMs
  }

  /** The present for a deletion. It also leaves out a recent jump ahead, which the time of a lone server's mesh follows. */
  checkedTime(): CheckedTime {
    const now = this.setting()
    this.review(now)
    // Servers that are out of reach learn of this clock only from the records that it dates.
    this.firstUsedMs ??= now.sinceMs
    // Start times do not outvote the mesh here, since servers on one machine share a wrong clock.
    const meshMs = this.others.meshMs()
    const steadyMs = now.sinceMs + (this.doubted ? this.trusted : now).leadMs
    return {
      surelyPassedMs: Math.round(steadyMs - meshMs < WRONG_FROM_MS ? steadyMs : meshMs),
      steadyForMs: now.sinceMs - Math.max(this.trusted.sinceMs, this.firstUsedMs),
    }
  }

  private setting(): Setting {
    const sinceMs = this.clock.monotonicMs()
    return { leadMs: this.clock.wallMs() - sinceMs, sinceMs }
  }

  /** Trusts a clock that is set back at once, and one that is set ahead only when it has stayed there. */
  private review(now: Setting): void {
    if (this.doubted && now.sinceMs - this.doubted.sinceMs >= DOUBT_MS) {
      this.trusted = this.doubted
      this.doubted = undefined
    }
    const jumpMs = now.leadMs - this.trusted.leadMs
    if (jumpMs <= -WRONG_FROM_MS) this.trusted = now
    this.doubted = jumpMs < WRONG_FROM_MS ? undefined : (this.doubted ?? now)
  }

  /**
   * Whether most members, this one included, have seen a later time on their wall clocks. The time of a mesh stays behind after
   * the clock that pulled it back is corrected, and the times of the starts are all that servers tell of their wall clocks.
   */
  private isOutvoted(meshMs: number): boolean {
    const startTimes = this.others.startTimes()
    const later = startTimes.filter((startMs) => startMs - meshMs >= WRONG_FROM_MS)
    return 2 * (later.length + 1) > startTimes.length + 1
  }
}
