import { CheckpointForeignError, ConflictError, InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { type MarkFacts, readMark } from '../../durable/checkpoints/mark.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import { isUndone } from '../../durable/checkpoints/scoped-operation.js'
import type { CheckpointParts } from './checkpoint-parts.js'
import { Decisions, type ReconcileChoice } from './decisions.js'
import { inTurns } from './in-turns.js'
import { beginMark, commitMark } from './marking.js'
import { correctCheckpoint } from './outdated-checkpoint.js'
import { describeReconciliation, type Reconciliation } from './reconciliation.js'
import { awaitStartupCheck } from './startup-wait.js'
import { undoToMark } from './undo-to-mark.js'

const DEFAULT_TIMEOUT_MS = 10_000

/** A point in the history of a chunk or player that is about to be saved. */
export interface Checkpoint {
  /** Up to 250 characters. Write it into the save. */
  readonly mark: string
  /**
   * Resolves when the mark and all earlier writes are in the journal. Wait for it before the new save replaces the
   * previous one; otherwise a crash could leave a save that reflects operations which the storages have lost.
   * @throws DiskFullError, JournalFailedError, NotRunningError
   */
  readonly durable: Promise<void>
}

/** Options of `Checkpoints.begin()`. */
export interface CheckpointOptions {
  /**
   * By default, only the scope itself can take what it has deposited until a later mark is committed. With false others
   * can at once, and a crash then leaves the game to take those items out of its save, which may no longer have them.
   */
  readonly withholdUnsaved?: boolean
  /** Goes on without a save that cannot be reconciled, although the operations after it may be doubled or lost. */
  readonly accept?: boolean
}

/** Identifies the save that the game has loaded. */
export interface LoadedSave {
  /** The chunk or the player. */
  readonly scope: CheckpointScope
  /** The mark that was found in the save. */
  readonly mark: string
}

/** Options of `Checkpoints.reconcile()`. */
export interface ReconcileOptions {
  /**
   * How long to wait, in milliseconds, for the node's startup check and for rights that other servers hold. The
   * default is 10,000.
   */
  readonly timeoutMs?: number
  /**
   * How many of an item, by its canonical key, the loaded save holds. With it, a save that a later commit has replaced is
   * corrected from the ledger: `remaining` then has what it has deposited since, up to this count and without a `by`.
   */
  readonly count?: (item: string) => number | bigint
}

/**
 * `node.checkpoints`: the low-level steps for keeping saves and storages consistent on one server. After a crash the
 * game loads its last save while the storages are ahead of it, and the mark in the save tells by how much. Prefer
 * `node.saves`, which performs these steps and also follows a save from server to server. See docs/guide/embedding.md.
 *
 * Each operation with a scope writes a note of about 150 bytes into the journal, in the same append as the
 * operation, so a crash keeps both or neither. An undo is recorded in the same way. The notes are not
 * replicated, since only the server that made the operations undoes them. The ledger could not replace them,
 * because it is written after the journal and may lack the last operations before a crash.
 *
 * Use either sessions or checkpoints for a scope. A player who is saved separately from the chunk needs a separate
 * scope, and a mark is valid only on the server that made it. A server without a `dataDir` forgets its marks when it
 * stops. One that finds that it was restored, or that a copy of it has run, discards the marks of its earlier runs,
 * and until `silo-mesh reclaim` it reports their deposits as 'items-gone'.
 */
export class Checkpoints {
  readonly #parts: CheckpointParts
  /** The scopes that are being reconciled, until that has ended. */
  readonly #reconciling = new Set<string>()
  /** The scopes that this process has reconciled, each until its next mark. Each has a mark, so `MAX_SCOPES` bounds them. */
  readonly #reconciled = new Set<string>()
  /** The number of this process's first operation. */
  readonly #firstOfRun: number

  /** @internal */
  constructor(parts: CheckpointParts) {
    this.#parts = parts
    this.#firstOfRun = parts.log.nextNumber
  }

  /**
   * Creates a mark. Call it in the same turn of the event loop in which the game captures the state to save.
   * Operations with this scope are logged from now on, until a later mark is committed.
   * @throws InvalidArgumentError; ConflictError while the scope is being reconciled, if an earlier process has left
   * operations that need `reconcile`, or if `node.saves` manages it;
   * NotRunningError, DiskFullError, JournalFailedError, OverloadedError. No mark was created.
   */
  begin(scope: CheckpointScope, options: CheckpointOptions = {}): Checkpoint {
    requireKnownOptions('begin', options, { withholdUnsaved: true, accept: true })
    const { accept = false, withholdUnsaved = true } = options
    const key = scopeKey(scope)
    this.#requireIdle(key)
    if (!accept) this.#requireReconciled(key)
    const { durable, facts } = beginMark(
      this.#parts,
      key,
      'manual',
      withholdUnsaved ? { withholds: true } : {},
    )
    this.#reconciled.delete(key)
    return {
      mark: facts.text,
      get durable() {
        return durable()
      },
    }
  }

  /**
   * Declares that the save with this mark is on disk and has replaced the previous one. Operations before the mark
   * can no longer be undone. A crash before the commit is journalled is harmless, because the earlier marks simply
   * remain.
   * @throws InvalidArgumentError, CheckpointForeignError, CheckpointUnknownError, CheckpointTooOldError, and as
   * `begin`
   */
  commit(mark: string): void {
    const facts = readMark(mark, this.#parts.serverId)
    this.#requireIdle(facts.scope)
    commitMark(this.#parts, facts)
  }

  /**
   * Makes the storages and a loaded save consistent again. Call it after loading and before any operation with this
   * scope. It lists exactly the operations since the mark in the save. 'undo' reverses each of them exactly once,
   * even across further crashes, and 'keep' changes nothing. A function chooses for each operation, newest first;
   * after a crash it may be asked again about the same id. Whatever was not undone is summed in `remaining`, by
   * which the game corrects the loaded state.
   *
   * The promise resolves when the reversals are durable.
   *
   * A batch is undone whole or not at all, and no quantity falls below zero. A withdrawal after the mark that has been
   * compensated is acknowledged. Acknowledge any other compensation afterwards, in the turn in which the items leave
   * the live state.
   * @throws InvalidArgumentError, CheckpointForeignError, CheckpointUnknownError, CheckpointTooOldError,
   * ConflictError as `begin`. Nothing has changed.
   * @throws NotRunningError, DiskFullError, JournalFailedError, OverloadedError. Call it again with the same save.
   */
  async reconcile(
    loaded: LoadedSave,
    choice: ReconcileChoice,
    options: ReconcileOptions = {},
  ): Promise<Reconciliation> {
    requireKnownOptions('reconcile', loaded, { scope: true, mark: true })
    requireKnownOptions('reconcile', options, { timeoutMs: true, count: true })
    const { count, timeoutMs = DEFAULT_TIMEOUT_MS } = options
    if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0))
      throw new InvalidArgumentError('reconcile: timeoutMs of 0 or more')
    const decisions = new Decisions(choice)
    const facts = readMark(loaded.mark, this.#parts.serverId)
    const scope = scopeKey(loaded.scope)
    if (facts.scope !== scope)
      throw new CheckpointForeignError(`that checkpoint is of ${facts.scope}, not of ${scope}`)
    this.#requireIdle(scope)
    this.#reconciling.add(scope)
    try {
      const untilMs = this.#parts.host.environment.clock.monotonicMs() + timeoutMs
      const undo = (mark: MarkFacts) => this.#reconcile(mark, decisions, untilMs)
      const isOutdated = count !== undefined && this.#parts.log.isSuperseded(facts)
      const reconciliation = await (isOutdated
        ? correctCheckpoint(this.#parts, facts, count, undo)
        : undo(facts))
      this.#reconciled.add(scope)
      return reconciliation
    } finally {
      this.#reconciling.delete(scope)
    }
  }

  async #reconcile(facts: MarkFacts, decisions: Decisions, untilMs: number): Promise<Reconciliation> {
    const { host, log, runningTime } = this.#parts
    const { scheduler } = host.environment
    log.requireKept(facts, runningTime.nowMs())
    await awaitStartupCheck(this.#parts, untilMs)
    const { operations, outcomeOf } = await undoToMark(this.#parts, facts, decisions, untilMs)
    return describeReconciliation(inTurns(scheduler, operations), outcomeOf)
  }

  /** The commit of a new mark would make operations final that the loaded save may lack. */
  #requireReconciled(scope: string): void {
    const { log } = this.#parts
    if (log.newestMark(scope)?.isOfThisRun || this.#reconciled.has(scope)) return
    if (log.since(scope, { at: 0 }).some((move) => move.number < this.#firstOfRun && !isUndone(move)))
      throw new ConflictError(
        `${scope} has operations of an earlier run that its save may lack: pass the save's mark to checkpoints.reconcile first. ` +
          'If that save is gone or was refused, pass { accept: true }, which may double or lose their items',
      )
  }

  #requireIdle(scope: string): void {
    if (this.#reconciling.has(scope)) throw new ConflictError(`${scope} is being reconciled: wait for that`)
    if (this.#parts.log.isManaged(scope))
      throw new ConflictError(`${scope} is managed by node.saves on this server; use its session instead`)
  }
}
