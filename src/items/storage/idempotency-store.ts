import { isWellFormed } from '../../base/codec/encode.js'
import { ConflictError, InvalidArgumentError, OverloadedError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import { contentHash } from '../../base/util/content-hash.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import type { WritePosition } from '../../durable/commit/write-group.js'
import { CellKind } from '../../state/model/cell.js'
import { isOfServer } from '../../state/model/fold.js'
import type { Quantity } from '../../state/model/rights.js'
import { effectiveOf, examine, reportWrite, type WrittenCell } from '../../state/operations/applications.js'
import { operationToValue, UNDONE } from '../../state/operations/operation-cell.js'
import type { OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import { operationHash } from '../../state/table/hash.js'

/** Longest operation id. */
export const MAX_OPERATION_ID_LENGTH = 128
/** The most operation ids that a partition remembers. A server that holds as many refuses new ones until some expire. */
export const MAX_OPERATION_IDS = 50_000_000
/** Longer operation descriptions, such as a batch's, are replaced by a hash. A single-item operation always fits. */
const MAX_CONTENT_LENGTH = 1_536

/** A call that carries an operation id, which makes retries idempotent. */
interface NamedWrite {
  readonly storage: string
  readonly operationId: string
  /** A description of the operation, compared on retry to detect reuse of the id. */
  readonly content: string
  /** See `OperationCell.isReversible`. */
  readonly isReversible?: boolean
}

/** What was done under an operation id. */
export interface OperationRecord {
  /** The id of the withdrawal that the operation made, or '' for other operations. */
  readonly withdrawalId: string
  /** The replica and sequence number of the operation, or undefined while it has no number yet. */
  readonly position: WritePosition | undefined
  /** What an operation that may move fewer items than it was asked for really moved. */
  readonly amount: bigint | undefined
}

/**
 * Stores the operation ids that have taken effect (idempotency keys) as replicated cells. The cell is written in the
 * same batch as the operation, so a crash keeps both or neither. A retry is always recognised by the original
 * server, and by any other server that has received the cell. The cell is kept for `retentionMs`, measured in the
 * running time of the server that accepted the operation.
 */
export class IdempotencyStore {
  /**
   * The storages and ids of withdrawals that are waiting for rights, and therefore have no record yet. Each is removed
   * when its call ends.
   */
  private readonly underWay = new Set<string>()

  constructor(
    private readonly partition: Partition,
    private readonly time: RunningTime,
    private readonly retentionMs: number,
    private readonly clock: Environment['clock'],
  ) {}

  /**
   * Returns what an earlier call with this id did, or undefined if there was no such call.
   * @throws InvalidArgumentError for a malformed id; ConflictError if the id was used for a different operation, or is
   * reserved; OverloadedError if the id is new and there is no room to record it
   */
  find({ storage, operationId, content }: NamedWrite): OperationRecord | undefined {
    if (this.underWay.size > 0 && this.underWay.has(`${storage}\n${operationId}`))
      throw new ConflictError(`operation ${operationId} is still under way`)
    const found = this.lookUp(storage, operationId)
    if (!found) {
      this.requireRoom()
      return undefined
    }
    // Records written by earlier versions hold long descriptions in full, without hashing.
    if (found.content !== content && found.content !== shortened(content))
      throw new ConflictError(`operation id ${operationId} was used for something else: ${found.content}`)
    const { amount, number, withdrawalId, writer } = found
    const position =
      number === undefined ? undefined : { partition: this.partition.name, replica: writer.replica, number }
    return { withdrawalId, position, amount }
  }

  /** Whether the id has taken effect, whatever it was used for. @throws InvalidArgumentError for a malformed id */
  has(storage: string, operationId: string): boolean {
    return this.lookUp(storage, operationId) !== undefined
  }

  /** What the id was used for, or undefined if it is free. @throws InvalidArgumentError for a malformed id */
  contentOf(storage: string, operationId: string): string | undefined {
    return this.lookUp(storage, operationId)?.content
  }

  /** Reserves an operation id while `work` runs. */
  async reserving<Result>(
    storage: string,
    operationId: string,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const key = `${storage}\n${operationId}`
    this.underWay.add(key)
    try {
      return await work()
    } finally {
      this.underWay.delete(key)
    }
  }

  /** Ids from other servers are always merged, so the count may pass the bound by those that are on their way. */
  private requireRoom(): void {
    const { isNearlyFull, operationCount } = this.partition.table
    if (operationCount < MAX_OPERATION_IDS && !isNearlyFull) return
    throw new OverloadedError(
      `${operationCount} operation ids are remembered, and there is no room for another until some expire; ` +
        'lower operationRetentionMs, or give ids only to operations that may be retried',
    )
  }

  private lookUp(storage: string, operationId: string): WrittenCell | undefined {
    requireOperationId(operationId)
    const { partition } = this
    // Nearly every id is new, and then costs only these two probes.
    const hash = operationHash(storage, operationId)
    const isNew =
      partition.table.operations.find(storage, operationId, hash).length === 0 &&
      partition.pendingOperation(storage, operationId, hash) === undefined
    return isNew ? undefined : effectiveOf({ partition, storage, operationId })
  }

  /**
   * Gives up this server's claim to the id of an operation that a save has forgotten, so that the game can repeat it.
   * `reversal` is written in the same batch, also if the operation has no id or the id has passed to a later one.
   */
  release(operation: ScopedOperation, reversal: readonly OwnWrite[] = []): void {
    const { partition } = this
    const claim = this.claimOf(operation)
    if (!claim) {
      if (reversal.length > 0) partition.own.batch(reversal)
      return
    }
    const { applications, own, place, reports, standing } = claim
    const heir = standing.find((each) => each !== own && !each.cell && !each.isResolved)
    if (!heir) {
      partition.own.batch([...reversal, this.write({ ...place, content: UNDONE }, '')])
      return
    }
    // A fold has left another server's application with nothing but a report. Its effect remains, so it takes over the
    // cell, and the report says that this server's application is void.
    const expiresAtMs = this.time.nowMs() + this.retentionMs
    const entry = partition.table.operationEntry(place.storage, place.operationId)
    partition.own.batch([
      ...reversal,
      { entry, object: operationToValue({ ...heir, expiresAtMs, isReversible: false }) },
    ])
    const voided = applications.map((each) => (each === own ? { ...each, isVoid: true } : each))
    partition.own.batch([reportWrite(place, { applications: voided, reports }, expiresAtMs)])
  }

  /**
   * Frees the id of an operation that a save has forgotten, on behalf of a replica that is lost. Only that one could
   * overwrite its cell, so a report says it. Returns whether anything was written.
   */
  releaseFor(isLost: (origin: ReplicaId) => boolean, storage: string, operationId: string): boolean {
    const place = { partition: this.partition, storage, operationId }
    const { applications, reports } = examine(place)
    const lost = applications.findLast(({ cell, origin }) => cell && isLost(origin))
    if (!lost || lost.isFreed) return false
    const freed = applications.map((each) =>
      each === lost ? { ...each, isVoid: true, isResolved: true, isFreed: true } : each,
    )
    const expiresAtMs = this.time.nowMs() + this.retentionMs
    this.partition.own.batch([reportWrite(place, { applications: freed, reports }, expiresAtMs)])
    return true
  }

  /** Finds this server's application of the operation, unless a later one has reused the id since it was freed or expired. */
  private claimOf({ id, isWithdrawal, madeAtMs, operationId, storage }: ScopedOperation) {
    if (operationId === undefined) return undefined
    const { partition } = this
    const place = { partition, storage, operationId }
    const findings = examine(place)
    const own = findings.applications.findLast(
      ({ cell, isVoid, origin }) => isOfServer(origin, partition.ownReplica.replica) && (cell || !isVoid),
    )
    if (!own) return undefined
    const isSame = isWithdrawal ? own.withdrawalId === id : own.madeAtMs - madeAtMs < this.retentionMs
    return isSame ? { ...findings, own, place } : undefined
  }

  /** Whether the id was recorded by a write that this server holds but leaves to another copy of its directory to number. */
  isLeft(storage: string, operationId: string): boolean {
    const { leftTo, table } = this.partition
    const entry = table.findByHash(
      operationHash(storage, operationId),
      CellKind.operation,
      storage,
      operationId,
    )
    return entry !== undefined && leftTo?.(entry) !== undefined
  }

  /** Returns the write that records an operation. It belongs in the same batch as the operation. */
  write(call: NamedWrite, withdrawalId: string, amount?: Quantity): OwnWrite {
    const { ownReplica, table } = this.partition
    const entry = table.operationEntry(call.storage, call.operationId)
    const object = operationToValue({
      expiresAtMs: this.time.nowMs() + this.retentionMs,
      content: shortened(call.content),
      withdrawalId,
      amount: amount === undefined ? undefined : BigInt(amount),
      origin: ownReplica.replica,
      madeAtMs: Math.max(1, Math.floor(this.clock.wallMs())),
      isReversible: call.isReversible ?? false,
      takenBack: undefined,
    })
    return { entry, object }
  }
}

function shortened(content: string): string {
  if (content.length <= MAX_CONTENT_LENGTH) return content
  return `${content.slice(0, content.indexOf(' '))} sha256 ${contentHash(content)}`
}

/** @throws InvalidArgumentError */
export function requireOperationId(id: string): void {
  if (typeof id === 'string' && id.length > 0 && id.length <= MAX_OPERATION_ID_LENGTH && isWellFormed(id))
    return
  throw new InvalidArgumentError(
    `operationId: 1 to ${MAX_OPERATION_ID_LENGTH} characters of well-formed text`,
  )
}
