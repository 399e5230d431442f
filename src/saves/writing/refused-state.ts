import { InvalidArgumentError } from '../../base/model/errors.js'
import { REPAIR_MS } from '../core/cut-rules.js'
import { isRefusedContent } from '../core/store-failures.js'

/** Tells the saves that fail for a session's own state from those that fail for its store or its server, and times the former. */
export class RefusedState {
  private snapshotFailure: { readonly error: unknown } | undefined
  private sinceMs: number | undefined

  /** The game's code may throw anything, so the error of a snapshot is recognised by its identity. */
  snapshotFailed(error: unknown): void {
    this.snapshotFailure = { error }
  }

  stored(): void {
    this.sinceMs = undefined
  }

  /** A session that `hasShare` locks items for others, so for it the database's own objections to the state count too. */
  judge(error: unknown, nowMs: number, hasShare: boolean): 'not-its-fault' | 'repairable' | 'lasting' {
    // A store of the package throws InvalidArgumentError for a state that it can never hold, such as one that is too large.
    const isOwn =
      error instanceof InvalidArgumentError ||
      (hasShare && isRefusedContent(error)) ||
      (this.snapshotFailure && error === this.snapshotFailure.error)
    this.sinceMs = isOwn ? (this.sinceMs ?? nowMs) : undefined
    if (this.sinceMs === undefined) return 'not-its-fault'
    return nowMs - this.sinceMs < REPAIR_MS ? 'repairable' : 'lasting'
  }
}
