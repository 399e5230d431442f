import { BEAT_OF_OTHERS_MS, BEAT_OF_OWN_WRITES_MS } from '../../base/model/timings.js'
import type { Environment, Timer } from '../../base/ports/environment.js'

/** A node is busy while `busyMoves` moves of its players lie within this time. */
const BUSY_WITHIN_MS = 1_000
/** Moves that follow each other this closely count as one, so that a click on "deposit all" makes no node busy. */
const SAME_MOMENT_MS = 10

export interface BeatOptions {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  /** See `Tuning.busyMoves`. It is undefined on a node whose own writes never wait. */
  readonly busyMoves: number | undefined
  /** Writes everything that has waited to the journal. */
  readonly onBeat: () => void
}

/**
 * Gathers the work that nobody awaits into one write of the journal: a busy node's moves and the marks of their saves, and
 * the deltas of busy peers. Deltas, acknowledgements and saves all follow from that write, so they leave together too.
 * A beat only delays, as a slow disk would, and so safety never depends on it. See docs/internals/durability.md.
 */
export class Beat {
  /** The times of the latest `busyMoves` moves, oldest first. */
  private readonly movesMs: number[] = []
  private timer: Timer | undefined
  private dueMs = Number.POSITIVE_INFINITY
  /** At most two for each session, which the next beat releases. */
  private readonly waiters: (() => void)[] = []

  constructor(private readonly options: BeatOptions) {}

  /** Whether this node's own writes wait for beats. */
  get isBusy(): boolean {
    const { movesMs } = this
    if (movesMs.length !== this.options.busyMoves) return false
    return movesMs.length === 0 || this.nowMs() - movesMs[0]! <= BUSY_WITHIN_MS
  }

  playerMoved(): void {
    const { busyMoves } = this.options
    if (!busyMoves) return
    const [{ movesMs }, nowMs] = [this, this.nowMs()]
    if (nowMs - (movesMs.at(-1) ?? Number.NEGATIVE_INFINITY) < SAME_MOMENT_MS) return
    if (movesMs.push(nowMs) > busyMoves) movesMs.shift()
  }

  /** Makes sure that a beat comes in time for own writes, or for other work, which can wait longer. */
  request(work: 'own' | 'other'): void {
    const delayMs = work === 'own' ? BEAT_OF_OWN_WRITES_MS : BEAT_OF_OTHERS_MS
    const dueMs = this.nowMs() + delayMs
    if (dueMs >= this.dueMs) return
    this.timer?.cancel()
    this.dueMs = dueMs
    this.timer = this.options.environment.scheduler.after(delayMs, () => this.strike())
  }

  /** Resolves at the next beat. What the caller then appends to the journal is still part of that beat's write. */
  next(work: 'own' | 'other'): Promise<void> {
    this.request(work)
    return new Promise((resolve) => this.waiters.push(resolve))
  }

  private strike(): void {
    this.dueMs = Number.POSITIVE_INFINITY
    for (const resolve of this.waiters.splice(0)) resolve()
    this.options.onBeat()
  }

  private nowMs(): number {
    return this.options.environment.clock.monotonicMs()
  }
}
