import { InvalidArgumentError } from '../../base/model/errors.js'
import { REPAIR_MS } from '../core/cut-rules.js'
import { isRefusedContent } from '../core/store-failures.js'

/**
 * Distinguishes the saves that fail because of the game's state from those that fail because of the store or server,
 * and times the former.
 */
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

  /**
   * Classifies a failed save. `hasUnsavedInsertions` says that the session's unsaved insertions keep items out of others' reach. The
   * database's rejections of the content then count as faults of the state too.
   */
  judge(
    error: unknown,
    nowMs: number,
    hasUnsavedInsertions: boolean,
  ): 'other-cause' | 'repairable' | 'permanent' {
    // A store of the package throws InvalidArgumentError for a state that it can never hold, such as one that is too large.
    const isOwn =
      error instanceof InvalidArgumentError ||
      (hasUnsavedInsertions && isRefusedContent(error)) ||
      (this.snapshotFailure && error === this.snapshotFailure.error)
    this.sinceMs = isOwn ? (this.sinceMs ?? nowMs) : undefined
    if (this.sinceMs === undefined) return 'other-cause'
    return nowMs - this.sinceMs < REPAIR_MS ? 'repairable' : 'permanent'
  }
}
