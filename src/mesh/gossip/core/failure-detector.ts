/**
 * Phi-accrual failure detection (Hayashibara et al. 2004). The value phi says how unlikely the present silence is,
 * given how regularly heartbeats came. At phi = 8, a live server would be silent for so long once in 10^8 times. Pure:
 * times come in as monotonic milliseconds.
 */
export interface FailureDetectorOptions {
  /** What is expected between heartbeats before any has been measured. */
  readonly intervalMs: number
  readonly suspectPhi: number
  readonly deadPhi: number
  /** Added to the mean: game servers stall this long without being dead. */
  readonly acceptablePauseMs: number
}

/** Heartbeats remembered for mean and deviation. */
export const HEARTBEAT_WINDOW = 64
/**
 * The minimum standard deviation, as a fraction of the expected interval. Without it, perfectly regular heartbeats
 * would make the slightest delay look fatal.
 */
const MIN_DEVIATION_SHARE = 0.25

export class ArrivalHistory {
  private readonly gaps: number[] = []
  private lastMs: number
  private hastened = false

  constructor(
    nowMs: number,
    private readonly options: FailureDetectorOptions,
  ) {
    this.lastMs = nowMs
  }

  heard(nowMs: number): void {
    const gap = nowMs - this.lastMs
    this.lastMs = nowMs
    this.hastened = false
    if (gap <= 0) return
    // Cap the sample, because one long silence would inflate the mean and make the detector slow.
    this.gaps.push(Math.min(gap, this.options.intervalMs + this.options.acceptablePauseMs))
    if (this.gaps.length > HEARTBEAT_WINDOW) this.gaps.shift()
  }

  /**
   * Discounts a period in which this server itself was stalled, so that it does not count as the peer's silence (as
   * in Lifeguard).
   */
  forgive(lagMs: number, nowMs: number): void {
    this.lastMs = Math.min(nowMs, this.lastMs + lagMs)
  }

  /**
   * Adds `byMs` to the server's silence because of other evidence of failure. It applies once until the server is
   * heard again.
   */
  hasten(byMs: number): void {
    if (this.hastened) return
    this.hastened = true
    this.lastMs -= byMs
  }

  silenceMs(nowMs: number): number {
    return nowMs - this.lastMs
  }

  phi(nowMs: number): number {
    const { intervalMs, acceptablePauseMs } = this.options
    const count = this.gaps.length
    let mean = intervalMs
    let variance = (intervalMs / 2) ** 2
    if (count >= 4) {
      const measured = this.gaps.reduce((sum, gap) => sum + gap, 0) / count
      variance = this.gaps.reduce((sum, gap) => sum + (gap - measured) ** 2, 0) / count
      // Extra heartbeats (one goes out whenever a link comes or goes) must not be taken for a quicker rhythm.
      mean = Math.max(measured, intervalMs)
    }
    const deviation = Math.max(Math.sqrt(variance), intervalMs * MIN_DEVIATION_SHARE)
    return phiOfNormal((nowMs - this.lastMs - mean - acceptablePauseMs) / deviation)
  }
}

/** −log10 of the upper tail of the normal distribution, by the logistic approximation (as in Akka's detector). */
function phiOfNormal(deviations: number): number {
  const exponent = -deviations * (1.5976 + 0.070566 * deviations * deviations)
  // Far out the tail underflows; there exponent / ln 10 is exact enough.
  if (exponent < -700) return -exponent / Math.LN10
  const e = Math.exp(exponent)
  return deviations > 0 ? -Math.log10(e / (1 + e)) : -Math.log10(1 - 1 / (1 + e))
}
