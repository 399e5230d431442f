/** Credit is counted in tokens × microseconds: whole numbers below 2^53 for whole rates, so that nothing drifts. */
const TOKEN = 1_000_000

export interface BucketRate {
  /** Tokens that come in a second. */
  readonly perSecond: number
  /** Most tokens that are saved up. */
  readonly burst: number
}

export interface TokenBucketOptions extends BucketRate {
  /** Tokens at the start; default: as many as `burst`. */
  readonly tokens?: number
  /** Monotonic time in microseconds. */
  readonly nowUs: number
}

/**
 * Limits a rate and allows bursts: a token bucket. Over any time t it yields at most perSecond × t + burst tokens, and
 * what one take overdraws. A taker that overdraws waits until the debt is paid, so that something larger than the
 * burst still passes, late.
 */
export class TokenBucket {
  private credit: number
  private atUs: number
  private perSecond: number
  private burst: number

  constructor({ perSecond, burst, tokens = burst, nowUs }: TokenBucketOptions) {
    this.perSecond = perSecond
    this.burst = burst
    this.credit = tokens * TOKEN
    this.atUs = nowUs
  }

  /** Whole tokens that are there now; below 0 after an overdraw. */
  available(nowUs: number): number {
    this.accrue(nowUs)
    return Math.floor(this.credit / TOKEN)
  }

  isFull(nowUs: number): boolean {
    this.accrue(nowUs)
    return this.credit >= this.most()
  }

  take(count: number): void {
    this.credit -= count * TOKEN
  }

  /** Returns when the next whole token will be available, which is never before the last refill. */
  readyAtUs(): number {
    return this.atUs + Math.max(0, Math.ceil((TOKEN - this.credit) / this.perSecond))
  }

  /** From now on. What is saved up beyond the new burst is lost. */
  setRate({ perSecond, burst }: BucketRate, nowUs: number): void {
    this.accrue(nowUs)
    this.perSecond = perSecond
    this.burst = burst
    this.credit = Math.min(this.credit, this.most())
  }

  private accrue(nowUs: number): void {
    if (nowUs <= this.atUs) return
    // A product beyond 2^53 is inexact, and far above the most that is kept.
    this.credit = Math.min(this.most(), this.credit + this.perSecond * (nowUs - this.atUs))
    this.atUs = nowUs
  }

  private most(): number {
    return this.burst * TOKEN
  }
}
