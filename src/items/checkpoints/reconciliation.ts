import { jsonSafe } from '../../base/util/json-safe.js'
import { type CheckpointScope, scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'

/** What an operation did to one item of a storage. */
export interface CheckpointChange {
  /** Id of the storage. */
  readonly storage: string
  /** Canonical item key. */
  readonly item: string
  /** How many were put in. */
  readonly deposited: bigint
  /** How many were taken out. */
  readonly withdrawn: bigint
}

/** A deposit, a withdrawal or a batch that was made after a checkpoint. */
export interface CheckpointOperation {
  /** Identifies the operation. It stays the same when the operation is listed again, even after a crash. */
  readonly id: string
  /** Wall time of this server, in milliseconds since the Unix epoch. */
  readonly madeAtMs: number
  /** The `by` that the caller gave. */
  readonly by: string | undefined
  /** The operation id that the caller gave. */
  readonly operationId: string | undefined
  /** The scopes whose saves contain the game's side of the operation. */
  readonly scopes: readonly CheckpointScope[]
  /** The world of its storages, or undefined if all servers share them. */
  readonly world: string | undefined
  /** One for each item in each storage. */
  readonly changes: readonly CheckpointChange[]
}

/**
 * The result of reconciling one operation.
 *
 * - 'undone': the storages are as if the operation had never happened, and its operation id is free again.
 * - 'kept': the game chose to keep it.
 * - 'items-gone': others have taken the items, or their rights could not be borrowed in time.
 * - 'saved-elsewhere': another of its scopes has a later checkpoint, so that save may contain it.
 * - 'undecided': it is a provisional withdrawal that was not settled in time.
 * - 'not-hosted': this server no longer hosts the world of its storages.
 * - 'compensated': the save contains a withdrawal whose compensation the game acknowledged afterwards. The entry
 *   lists the returned items as deposited, and the game has to take them out of the loaded state again.
 */
export type ReconcileOutcome =
  | 'undone'
  | 'kept'
  | 'items-gone'
  | 'saved-elsewhere'
  | 'undecided'
  | 'not-hosted'
  | 'compensated'

/** An operation together with the result of reconciling it. */
export interface ReconciledOperation extends CheckpointOperation {
  /** Whether it was undone, or why not. */
  readonly outcome: ReconcileOutcome
  /** How many items of a deposit were taken back when not all of them could be; otherwise 0. */
  readonly partlyUndone: bigint
}

/** The total that one caller moved of one item in one storage, as far as it was not undone. */
export interface RemainingItems extends CheckpointChange {
  /** The `by` that the caller gave. */
  readonly by: string | undefined
  /** The world of the storage, or undefined if all servers share it. */
  readonly world: string | undefined
}

/** What `reconcile` has found and done. */
export interface Reconciliation {
  /** Exactly the operations since the checkpoint, oldest first. */
  readonly operations: readonly ReconciledOperation[]
  /**
   * The changes that were not undone, summed by caller, storage and item. The loaded save does not reflect them, so
   * the game has to remove what was deposited and add what was withdrawn.
   */
  readonly remaining: readonly RemainingItems[]
  /**
   * Only for an outdated save: the deposits that it does not hold, which may exist twice, and the withdrawals that it lacks.
   * Show them to an operator, and do not apply them, since a loop of hoppers makes both grow without limit.
   */
  readonly uncorrected?: readonly RemainingItems[]
}

export function describeOperation(operation: ScopedOperation): CheckpointOperation {
  const { by, changes, id, madeAtMs, operationId, partition, scopes } = operation
  return jsonSafe({
    id,
    madeAtMs,
    by,
    operationId,
    scopes: scopes.map(scopeOfKey),
    world: worldOfPartition(partition),
    changes: changes.map(({ deposited, item, storage, withdrawn }) => ({
      storage,
      item,
      deposited: BigInt(deposited),
      withdrawn: BigInt(withdrawn),
    })),
  })
}

/** Builds the result slice by slice, because there may be hundreds of thousands of operations. */
export async function describeReconciliation(
  operations: AsyncIterable<readonly ScopedOperation[]>,
  outcomeOf: (operation: ScopedOperation) => ReconcileOutcome,
): Promise<Reconciliation> {
  const sums = new Map<string, RemainingItems>()
  const described: ReconciledOperation[] = []
  for await (const some of operations) {
    for (const operation of some) {
      const outcome = outcomeOf(operation)
      const partlyUndone = outcome === 'undone' ? 0n : BigInt(operation.undone)
      const each = describeOperation(operation)
      if (outcome !== 'undone') addRemaining(sums, each, partlyUndone)
      described.push(jsonSafe({ ...each, outcome, partlyUndone }))
    }
  }
  return jsonSafe({ operations: described, remaining: [...sums.values()].map((sum) => jsonSafe(sum)) })
}

function addRemaining(
  sums: Map<string, RemainingItems>,
  { by, changes, world }: CheckpointOperation,
  partlyUndone: bigint,
): void {
  for (const { deposited, item, storage, withdrawn } of changes) {
    const key = JSON.stringify([by, world, storage, item])
    const sum = sums.get(key) ?? { by, world, storage, item, deposited: 0n, withdrawn: 0n }
    sums.set(key, {
      ...sum,
      deposited: sum.deposited + deposited - partlyUndone,
      withdrawn: sum.withdrawn + withdrawn,
    })
  }
}

/** Whether the operation can be undone in part, which is true only of a single deposit. */
export function canPart({ changes }: ScopedOperation): boolean {
  return changes.length === 1 && changes[0]!.withdrawn === 0
}
