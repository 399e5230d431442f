import { serverOfReplica } from '../../base/model/identity.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { Findings, OperationPlace } from '../../state/operations/applications.js'

/** An operation id that took effect on more than one server, because a retry did not know of the first attempt. */
export interface DuplicateOperation {
  /** Id of the storage. */
  readonly storage: string
  /** The storage's world, or undefined for a shared storage. */
  readonly world: string | undefined
  /** The id that the callers gave. */
  readonly operationId: string
  /**
   * - 'reversing': the attempts are equal deposits, and the later ones are about to be taken back.
   * - 'reversed': the later deposits were taken back in full, so the operation has taken effect once.
   * - 'unresolved': the operation has taken effect more than once, and waits for `node.duplicates.resolve()`.
   */
  readonly state: 'reversing' | 'reversed' | 'unresolved'
  /** What each server did, earliest first. */
  readonly attempts: readonly DuplicateAttempt[]
}

/** What one server did under a duplicated operation id. */
export interface DuplicateAttempt {
  /** The server that applied the operation. */
  readonly serverId: string
  /** When, by that server's wall clock, in milliseconds since the Unix epoch. Undefined if it ran version 0.1.0. */
  readonly madeAtMs: number | undefined
  /** A description of the call, such as `deposit 64 minecraft:diamond`. A long batch is described by its hash. */
  readonly operation: string
  /** How many items a `deposit`, `insert` or `take` moved. For other calls, `operation` has the amounts. */
  readonly amount: bigint | undefined
  /** How many items of a deposit the server has taken back. */
  readonly takenBack: bigint
}

export function describeDuplicate(
  { operationId, partition, storage }: OperationPlace,
  { applications }: Findings,
  state: DuplicateOperation['state'],
): DuplicateOperation {
  const attempts = applications
    .filter(({ cell, isResolved, isVoid }) => !isVoid && (cell !== undefined || !isResolved))
    .map(({ amount, content, madeAtMs, origin, takenBack = 0n }) =>
      jsonSafe({
        serverId: serverOfReplica(origin),
        madeAtMs: madeAtMs === 0 ? undefined : madeAtMs,
        operation: content,
        amount,
        takenBack,
      }),
    )
  return { storage, world: worldOfPartition(partition.name), operationId, state, attempts }
}
