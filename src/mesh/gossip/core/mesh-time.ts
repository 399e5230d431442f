/** A clock that was never set begins in 1970. A time before this one, the first day of 2025, counts as not set. */
export const LEAST_TIME_MS = 1_735_689_600_000
/** Most by which the time of a server may differ from that of the servers that it is linked with. */
export const MAX_CLOCK_OFFSET_MS = 2_000
/** A delayed message understates its sender's time, so the estimate is the maximum of this many samples. */
const SAMPLES = 8
/** No message is delayed this long, so a greater difference must be clock error. */
const LONGEST_WAIT_MS = 60_000

/** Reports that this server's time was wrong by `byMs`, starting from the moment when it read `sinceMs`. */
export type ClockShift = (byMs: number, sinceMs: number) => void

/**
 * The wall time used for shared state. It starts from this server's wall clock and advances with the monotonic
 * clock. Once the server has met peers, it follows the median of their times and its own, and ignores its wall
 * clock. A wall clock that jumps or was never set therefore neither expires values early nor keeps them too long.
 * Servers only need to agree with each other, not with real time.
 */
export class MeshTime {
  private atMs: number
  private baseMs: number
  private sinceMs: number
  /** The last comparison found this server's time too far from the median. */
  private isDoubtful = false
  private hasMetOthers = false
  /** The wall clock minus the monotonic clock, when the time was last correct. */
  private gapMs: number
  /** The time of each linked server, removed with its link. */
  private readonly others = new Map<string, number[]>()
  /** The servers that have no vote until they are heard again. Each is removed then, or with its link. */
  private readonly silent = new Set<string>()
  private readonly listeners: ClockShift[] = []

  /** Both clocks come from the Environment. */
  constructor(
    private readonly readWallMs: () => number,
    private readonly readMonotonicMs: () => number,
  ) {
    this.atMs = readMonotonicMs()
    this.baseMs = readWallMs()
    this.sinceMs = this.baseMs
    this.gapMs = this.baseMs - this.atMs
  }

  nowMs(): number {
    return Math.floor(this.baseMs + this.readMonotonicMs() - this.atMs)
  }

  /** False for a clock that shows a time before 2025. */
  isSet(): boolean {
    return this.nowMs() >= LEAST_TIME_MS
  }

  onShift(listener: ClockShift): void {
    this.listeners.push(listener)
  }

  /** The time of a linked server has arrived. */
  heard(server: string, timeMs: number): void {
    this.hasMetOthers = true
    this.silent.delete(server)
    const samples = this.others.get(server) ?? []
    this.others.set(server, samples)
    if (samples.push(timeMs - this.readMonotonicMs()) > SAMPLES) samples.shift()
    // A hub hears a hundred servers a second, so the median is taken only when a sample gives cause.
    const isFar = Math.abs(timeMs - this.nowMs()) > LONGEST_WAIT_MS
    if (isFar && Math.abs(this.error()) > LONGEST_WAIT_MS) this.follow()
  }

  /** The samples stay, because the first message after a silence is the one that has waited longest. */
  linkSilent(server: string): void {
    this.silent.add(server)
  }

  linkLost(server: string): void {
    this.silent.delete(server)
    this.others.delete(server)
  }

  /**
   * Called about once a second. Steps to the median when this server's time is too far from it twice in a row. Once
   * is not enough, because after a pause of this process the stale queued messages arrive first.
   */
  compare(): void {
    const wasDoubtful = this.isDoubtful
    this.isDoubtful = Math.abs(this.error()) > MAX_CLOCK_OFFSET_MS
    if (wasDoubtful && this.isDoubtful) this.follow()
    if (!this.isDoubtful) this.gapMs = this.readWallMs() - this.readMonotonicMs()
  }

  private error(): number {
    return this.middle() - this.nowMs()
  }

  private follow(): void {
    const { sinceMs } = this
    const beforeMs = this.nowMs()
    const byMs = this.error()
    const hasSlept = this.hasSlept(byMs)
    this.isDoubtful = false
    this.atMs = this.readMonotonicMs()
    this.baseMs = beforeMs + byMs
    this.sinceMs = this.baseMs
    if (hasSlept) return
    for (const listener of this.listeners) listener(byMs, sinceMs)
  }

  /**
   * Whether the machine was suspended, so that the monotonic clock stopped while the wall clock advanced by the same
   * error. The time was then correct before the suspension, and so are the timestamps taken from it.
   */
  private hasSlept(byMs: number): boolean {
    if (this.others.size === 0 || !this.isSet()) return false
    const leaptMs = this.readWallMs() - this.readMonotonicMs() - this.gapMs
    return Math.abs(leaptMs - byMs) <= MAX_CLOCK_OFFSET_MS
  }

  /**
   * The median time. With an even count it takes the earlier of the middle two, so that all servers choose the same.
   */
  private middle(): number {
    const monotonicMs = this.readMonotonicMs()
    const times = [this.hasMetOthers ? this.nowMs() : this.readWallMs()]
    for (const [server, samples] of this.others)
      if (!this.silent.has(server)) times.push(monotonicMs + Math.max(...samples))
    const set = times.filter((timeMs) => timeMs >= LEAST_TIME_MS)
    const sorted = (set.length > 0 ? set : times).sort((left, right) => left - right)
    return Math.floor(sorted[(sorted.length - 1) >> 1]!)
  }
}
