import { InvalidArgumentError } from '../base/model/errors.js'
import { REPAIR_MS } from './core/cut-rules.js'
import { failureOf, isRefusedContent } from './core/store-failures.js'

/** The beginning and the end of an outage can each let another save through between two failures, so two prove nothing. */
const TIMES_SINGLED_OUT = 3

interface Circumstances {
  readonly nowMs: number
  readonly hasShare: boolean
  /** How many saves of its kind this server has stored so far. */
  readonly storedSaves: number
}

/** Tells the saves that fail for a session's own state from those that fail for its store or its server, and times the former. */
export class RefusedState {
  private snapshotFailure: { readonly error: unknown } | undefined
  private sinceMs: number | undefined
  /** The present run of errors that name no cause, and how often the store has taken other saves between two of them. */
  private unexplained: { readonly sinceMs: number; storedSaves: number; timesSingledOut: number } | undefined

  /** The game's code may throw anything, so the error of a snapshot is recognised by its identity. */
  snapshotFailed(error: unknown): void {
    this.snapshotFailure = { error }
  }

  stored(): void {
    this.sinceMs = undefined
    this.unexplained = undefined
  }

  /** A session that `hasShare` locks items for others, so for it the database's own objections to the state count too. */
  judge(error: unknown, circumstances: Circumstances): 'not-its-fault' | 'repairable' | 'lasting' {
    const { hasShare, nowMs } = circumstances
    // A store of the package throws InvalidArgumentError for a state that it can never hold, such as one that is too large.
    const isOwn =
      error instanceof InvalidArgumentError ||
      (hasShare && isRefusedContent(error)) ||
      (this.snapshotFailure && error === this.snapshotFailure.error)
    this.sinceMs = isOwn ? (this.sinceMs ?? nowMs) : undefined
    if (this.sinceMs === undefined)
      return this.isSingledOut(error, circumstances) ? 'lasting' : 'not-its-fault'
    return nowMs - this.sinceMs < REPAIR_MS ? 'repairable' : 'lasting'
  }

  /** A game's own store may throw any error. One that keeps refusing this save while it takes others is guessed to object to the state. */
  private isSingledOut(error: unknown, { hasShare, nowMs, storedSaves }: Circumstances): boolean {
    if (!hasShare || failureOf(error).kind !== 'rejection') {
      this.unexplained = undefined
      return false
    }
    this.unexplained ??= { sinceMs: nowMs, storedSaves, timesSingledOut: 0 }
    const run = this.unexplained
    if (storedSaves === run.storedSaves) return false
    run.storedSaves = storedSaves
    run.timesSingledOut += 1
    return run.timesSingledOut >= TIMES_SINGLED_OUT && nowMs - run.sinceMs >= REPAIR_MS
  }
}
