import { CheckpointForeignError, ConflictError, InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { pause } from '../../base/util/deadline.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { MARK_RANDOM_BYTES, type MarkFacts, markText, readMark } from '../../durable/checkpoints/mark.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import type { CheckpointParts } from './checkpoint-parts.js'
import { Decisions, type ReconcileChoice } from './decisions.js'
import { inTurns } from './in-turns.js'
import { describeReconciliation, type Reconciliation } from './reconciliation.js'
import { Undo } from './undo.js'

const DEFAULT_TIMEOUT_MS = 10_000
/** Between two looks whether this server knows its own writes again. */
const LOOK_EVERY_MS = 20

/** A moment of a world or a player, to be saved. */
export interface Checkpoint {
  /** Up to 250 characters. Write it into the save. */
  readonly mark: string
  /**
   * Resolves when the journal holds the mark, and all that was written before it. Wait for it before the new save replaces
   * the former one: after a crash the save would otherwise contain what the storages have lost.
   * @throws DiskFullError, JournalFailedError, NotRunningError
   */
  readonly durable: Promise<void>
}

/** Which save the game has loaded. */
export interface LoadedSave {
  /** The world or the player. */
  readonly scope: CheckpointScope
  /** The mark that was found in the save. */
  readonly mark: string
}

/** Options of `Checkpoints.reconcile()`. */
export interface ReconcileOptions {
  /**
   * How long to wait, in milliseconds, until this server knows its own writes again, and for rights that other servers hold;
   * default 10,000.
   */
  readonly timeoutMs?: number
}

/**
 * `node.checkpoints`: after a crash a game loads the last save of a world or a player, and the storages are ahead of it. Marks
 * in the saves say how far. See docs/guide/saves.md.
 */
export class Checkpoints {
  readonly #parts: CheckpointParts
  /** Scopes that are being reconciled. */
  readonly #reconciled = new Set<string>()

  /** @internal */
  constructor(parts: CheckpointParts) {
    this.#parts = parts
  }

  /**
   * Marks this moment. Call it in the same turn in which the game takes the state that it saves. From now on operations with
   * this scope are kept until a later mark is committed.
   * @throws InvalidArgumentError, ConflictError while the scope is reconciled, NotRunningError, DiskFullError,
   * JournalFailedError, OverloadedError. There is no mark then.
   */
  begin(scope: CheckpointScope): Checkpoint {
    const { host, journal, log, openGroups, runningTime, serverId, whenDurable } = this.#parts
    const key = scopeKey(scope)
    this.#requireIdle(key)
    host.requireWritable()
    const madeMs = log.madeMs(key, runningTime.nowMs())
    const random = host.environment.random.bytes(MARK_RANDOM_BYTES)
    const mark = markText(serverId, { scope: key, madeMs }, random)
    // Flushes under way are in the journal ahead of the mark.
    const before = openGroups()
    const position = changeMarks(journal, log.beginning({ text: mark, scope: key, madeMs }))
    return {
      mark,
      get durable() {
        return Promise.all([whenDurable(position), ...before.map((group) => group.durable.wait())]).then(
          () => undefined,
        )
      },
    }
  }

  /**
   * The save with this mark is on disk, and replaces the former one. Operations before the mark can no longer be undone.
   * When the server crashes before the journal has that, nothing is lost: the former marks are still there.
   * @throws InvalidArgumentError, CheckpointForeignError, CheckpointUnknownError, CheckpointTooOldError, and as `begin`
   */
  commit(mark: string): void {
    const { host, journal, log, serverId } = this.#parts
    const facts = readMark(mark, serverId)
    this.#requireIdle(facts.scope)
    log.require(facts)
    host.requireWritable()
    changeMarks(journal, [log.committing(facts)])
  }

  /**
   * Brings storages and a loaded save together again. Call it after loading, before anything is done with this scope. It
   * lists exactly the operations since the mark in the save. 'undo' takes them back in the storages, each once, whatever
   * crashes. 'keep' changes nothing. A function chooses for each operation, from the newest to the oldest. After a crash it
   * may be called again with the same id. What was not undone is in `remaining`: the game corrects the save by it.
   *
   * Resolves when the journal holds what was undone.
   * @throws InvalidArgumentError, CheckpointForeignError, CheckpointUnknownError, CheckpointTooOldError, ConflictError while
   * the scope is reconciled: nothing has changed.
   * @throws NotRunningError, DiskFullError, JournalFailedError, OverloadedError: call it again with the same save.
   */
  async reconcile(
    loaded: LoadedSave,
    choice: ReconcileChoice,
    options: ReconcileOptions = {},
  ): Promise<Reconciliation> {
    requireKnownOptions('reconcile', loaded, { scope: true, mark: true })
    requireKnownOptions('reconcile', options, { timeoutMs: true })
    const { timeoutMs = DEFAULT_TIMEOUT_MS } = options
    if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0))
      throw new InvalidArgumentError('reconcile: timeoutMs of 0 or more')
    const decisions = new Decisions(choice)
    const facts = readMark(loaded.mark, this.#parts.serverId)
    const scope = scopeKey(loaded.scope)
    if (facts.scope !== scope)
      throw new CheckpointForeignError(`that checkpoint is of ${facts.scope}, not of ${scope}`)
    this.#requireIdle(scope)
    this.#reconciled.add(scope)
    try {
      return await this.#reconcile(
        facts,
        decisions,
        this.#parts.host.environment.clock.monotonicMs() + timeoutMs,
      )
    } finally {
      this.#reconciled.delete(scope)
    }
  }

  async #reconcile(facts: MarkFacts, decisions: Decisions, untilMs: number): Promise<Reconciliation> {
    const { host, isCertain, journal, log, partition, runningTime } = this.#parts
    const { clock, scheduler } = host.environment
    log.requireKept(facts, runningTime.nowMs())
    while (!isCertain() && clock.monotonicMs() < untilMs) {
      host.requireWritable()
      await pause(scheduler, LOOK_EVERY_MS)
    }
    // Peers may have said meanwhile that writes of this server are gone.
    const mark = log.requireKept(facts, runningTime.nowMs())
    const operations = log.since(facts.scope, mark)
    const decided = await decisions.of(operations, { ...this.#parts, scope: facts.scope, untilMs })
    host.requireWritable()
    changeMarks(journal, [log.loading(facts)])
    const undoable = decided.undoable.map((operation) => ({
      operation,
      partition: partition(operation.partition)!,
    }))
    await new Undo(this.#parts).run(undoable, untilMs)
    const partitions = new Set(undoable.map((each) => each.partition))
    await Promise.all([...partitions].map((each) => host.groupOf(each).durable.wait()))
    return describeReconciliation(inTurns(scheduler, operations), decided.outcomeOf)
  }

  #requireIdle(scope: string): void {
    if (this.#reconciled.has(scope)) throw new ConflictError(`${scope} is being reconciled: wait for that`)
  }
}
