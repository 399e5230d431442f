import { VISIT_US } from '../transfers/core/transfer-run.js'

/** The time from the first round of a period to its fourth and last. */
export const PERIOD_SPAN_US = 3 * VISIT_US
/** A container has slack if its machine could go on for this long without a visit. That is two periods. */
const SLACK_US = 2_000_000
/** A container that has lacked slack is visited in every round for this long, which spans the pauses of a slow machine. */
const ALERT_US = 60_000_000

/**
 * The four rounds of one second, on a node with `batchContainers`. A move costs the same whatever its amount, so a transfer
 * moves the whole period's share of its rate as early as it can. All transfers have the same periods, so that their moves
 * share a commit.
 */
export interface Period {
  /** The monotonic time at which its last round is due. */
  readonly lastRoundUs: number
}

/**
 * How a visit has left a transfer.
 * - 'spent': it has moved its whole share of the period.
 * - 'served': it has moved all that there was to move.
 * - 'unfinished': it waits for rights, or is still searching the storage.
 */
export type VisitEnd = 'spent' | 'served' | 'unfinished'

/**
 * Decides which rounds of a period a transfer can skip without losing any of its rate. The game does not report changes of a
 * container, so this has to guess from the latest moves whether the machine can wait. A wrong guess stalls that machine for
 * three rounds, after which its next move shows that it has no slack.
 */
export class ContainerPace {
  private rest: { readonly period: Period; readonly end: VisitEnd } | undefined
  /** The latest kind that has lacked slack, until a move shows that it has some. */
  private tight: { readonly key: string; readonly untilUs: number } | undefined
  private intervalUs = VISIT_US

  constructor(private visitedUs: number) {}

  isResting(period: Period | undefined): boolean {
    return this.rest !== undefined && this.rest.period === period
  }

  /** Nothing ends the rest of a transfer whose share is spent. */
  get canWake(): boolean {
    return this.rest?.end === 'served'
  }

  /** There may be something to move. */
  wake(): void {
    if (this.canWake) this.rest = undefined
  }

  beginVisit(nowUs: number): void {
    this.intervalUs = Math.max(VISIT_US, nowUs - this.visitedUs)
    this.visitedUs = nowUs
  }

  /** The stock or the space that counts as slack for a machine which has handled this amount since the previous visit. */
  slackFor(amount: number): number {
    return Math.ceil((amount * SLACK_US) / this.intervalUs)
  }

  moved(key: string, hasSlack: boolean): void {
    if (!hasSlack) this.tight = { key, untilUs: this.visitedUs + ALERT_US }
    else if (this.tight?.key === key) this.tight = undefined
  }

  endVisit(period: Period, end: VisitEnd): void {
    const isAlert = this.tight !== undefined && this.visitedUs < this.tight.untilUs
    const mayRest = end === 'spent' || (end === 'served' && !isAlert)
    this.rest = mayRest ? { period, end } : undefined
  }
}
