import { InvalidArgumentError } from '../../base/model/errors.js'
import { armLimit } from '../../base/util/deadline.js'
import { isUndone, type ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import type { Settled } from '../withdrawals/withdrawal-driver.js'
import type { CheckpointParts } from './checkpoint-parts.js'
import { inTurns } from './in-turns.js'
import { type CheckpointOperation, describeOperation, type ReconcileOutcome } from './reconciliation.js'

/** What to do with one operation. */
export type ReconcileDecision = 'undo' | 'keep'

/** What to do with the operations since a checkpoint: one decision for all, or a function that decides for each. */
export type ReconcileChoice =
  | ReconcileDecision
  | ((operation: CheckpointOperation) => ReconcileDecision | Promise<ReconcileDecision>)

interface DecisionParts extends Pick<CheckpointParts, 'host' | 'log' | 'partition' | 'withdrawals'> {
  readonly scope: string
  readonly untilMs: number
  /** The ids of the withdrawals whose compensation is in the log. */
  readonly compensated: ReadonlySet<string>
}

/** What was decided about the operations of one reconciliation. */
export interface Decided {
  /** The operations to undo, newest first. */
  readonly undoable: readonly ScopedOperation[]
  /** The provisional withdrawals that need no undo because they were compensated. */
  readonly compensated: readonly ScopedOperation[]
  /** The outcome of an operation. It is valid only after the attempt to undo `undoable`. */
  readonly outcomeOf: (operation: ScopedOperation) => ReconcileOutcome
}

/**
 * Decides about every operation before any is undone, so that a callback that throws leaves the storages unchanged.
 */
export class Decisions {
  /** @throws InvalidArgumentError */
  constructor(private readonly choice: ReconcileChoice) {
    if (typeof choice !== 'function') checkDecision(choice)
  }

  async of(oldestFirst: readonly ScopedOperation[], parts: DecisionParts): Promise<Decided> {
    const outcomes = new Map<ScopedOperation, ReconcileOutcome>()
    const undoable: ScopedOperation[] = []
    const compensated: ScopedOperation[] = []
    for await (const some of inTurns(parts.host.environment.scheduler, oldestFirst.toReversed())) {
      for (const operation of some) {
        const outcome = await this.decide(operation, parts)
        if (outcome) outcomes.set(operation, outcome)
        else undoable.push(operation)
        if (outcome === 'undone' && !isUndone(operation)) compensated.push(operation)
      }
    }
    const outcomeOf = (operation: ScopedOperation) =>
      outcomes.get(operation) ?? (isUndone(operation) ? 'undone' : 'items-gone')
    return { undoable, compensated, outcomeOf }
  }

  /** Returns the final outcome, or undefined if the operation is to be undone. */
  private async decide(
    operation: ScopedOperation,
    parts: DecisionParts,
  ): Promise<ReconcileOutcome | undefined> {
    const { log, partition, scope } = parts
    if (operation.isCompensation) return 'compensated'
    if (isUndone(operation) || parts.compensated.has(operation.id)) return 'undone'
    const settled = operation.isWithdrawal ? await settledOf(operation, parts) : 'confirmed'
    if (settled === 'compensated') return 'undone'
    const { choice } = this
    const decision = typeof choice === 'function' ? await choice(describeOperation(operation)) : choice
    if (checkDecision(decision) === 'keep') return 'kept'
    if (partition(operation.partition)?.takes !== 'everything') return 'not-hosted'
    if (log.isSavedElsewhere(operation, scope)) return 'saved-elsewhere'
    return settled === undefined ? 'undecided' : undefined
  }
}

/** The outcome of a withdrawal that may have been provisional, or undefined if it is not settled in time. */
function settledOf(
  { id, partition: name, storage }: ScopedOperation,
  { host, partition, untilMs, withdrawals }: DecisionParts,
): Promise<Settled | undefined> {
  const { clock, scheduler } = host.environment
  const home = partition(name)
  if (!home) return Promise.resolve('confirmed')
  return new Promise((resolve) => {
    const timeoutMs = Math.max(0, untilMs - clock.monotonicMs())
    const disarm = armLimit(scheduler, { timeoutMs }, () => resolve(undefined))
    withdrawals(home)
      .recall(storage, id)
      .settled.wait()
      .then(resolve, () => resolve(undefined))
      .finally(disarm)
  })
}

/** @throws InvalidArgumentError */
function checkDecision(decision: unknown): ReconcileDecision {
  if (decision === 'undo' || decision === 'keep') return decision
  throw new InvalidArgumentError("reconcile: 'undo', 'keep' or a function that returns one of them")
}
