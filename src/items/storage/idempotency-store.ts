import { isWellFormed } from '../../base/codec/encode.js'
import { ConflictError, InvalidArgumentError } from '../../base/model/errors.js'
import { contentHash } from '../../base/util/content-hash.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import { CellKind, type ObjectValue } from '../../state/model/cell.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'

/** Longest operation id. */
export const MAX_OPERATION_ID_LENGTH = 128
/** A longer description of an operation, as of a batch, is replaced by its hash. That of one item always fits. */
const MAX_CONTENT_LENGTH = 1_536
/** The content of an operation that a checkpoint has undone. */
const UNDONE = ''

/** A call that the application named, so that a repetition takes no effect. */
interface NamedWrite {
  readonly storage: string
  readonly operationId: string
  /** Says what the operation is. */
  readonly content: string
}

/** What was done under an operation id. */
export interface OperationRecord {
  /** Id of the withdrawal that it made, '' for anything else. */
  readonly withdrawalId: string
  /** It is on its way to the journal; otherwise it is durable here. */
  readonly isPending: boolean
}

/**
 * Operation ids that have taken effect, as cells. One batch contains the cell and what the operation did: after a crash
 * either both are there or neither. Every server that has the cell recognises the id. A retry at the same server is
 * always recognised. A cell is kept for `retentionMs` of the running time of the server that took the operation.
 */
export class IdempotencyStore {
  constructor(
    private readonly partition: Partition,
    private readonly time: RunningTime,
    private readonly retentionMs: number,
  ) {}

  /**
   * What an earlier call with this id did; undefined when there was none.
   * @throws InvalidArgumentError for a malformed id; ConflictError when the id was used for something else
   */
  find({ storage, operationId, content }: NamedWrite): OperationRecord | undefined {
    requireOperationId(operationId)
    const { table, own } = this.partition
    const entry = table.findNamespace(CellKind.operation, storage)?.entries.get(operationId)
    if (entry === undefined) return undefined
    const pending = own.pendingObject(entry)
    const value = pending ?? this.remembered(entry)
    if (!value || value[1] === UNDONE) return undefined
    // Records of earlier versions have a long content in full.
    if (value[1] !== content && value[1] !== shortened(content)) {
      throw new ConflictError(`operation id ${operationId} was used for something else: ${String(value[1])}`)
    }
    return { withdrawalId: String(value[2] ?? ''), isPending: pending !== undefined }
  }

  private remembered(entry: EntryRow): ObjectValue | undefined {
    const { ownReplica, table } = this.partition
    const values = new Map<string, ObjectValue>()
    for (const cell of table.cellsOf(entry)) {
      if (!this.partition.isForgotten(cell))
        values.set(this.partition.replicaAt(table.replicaOf(cell)), table.objectValue(cell))
    }
    // What this server has undone itself, a former replica of it may still have as done.
    return values.get(ownReplica.replica) ?? values.values().next().value
  }

  /** The write that makes an id free again, to go into one batch with what undoes its operation. */
  undone(storage: string, operationId: string): OwnWrite {
    return this.write({ storage, operationId, content: UNDONE }, '')
  }

  /** The write that records an operation, to go into one batch with it. */
  write({ storage, operationId, content }: NamedWrite, withdrawalId: string): OwnWrite {
    const { table } = this.partition
    const entry = table.entry(table.namespace(CellKind.operation, storage), operationId)
    return { entry, object: [this.time.nowMs() + this.retentionMs, shortened(content), withdrawalId] }
  }
}

function shortened(content: string): string {
  if (content.length <= MAX_CONTENT_LENGTH) return content
  return `${content.slice(0, content.indexOf(' '))} sha256 ${contentHash(content)}`
}

function requireOperationId(id: string): void {
  if (typeof id === 'string' && id.length > 0 && id.length <= MAX_OPERATION_ID_LENGTH && isWellFormed(id))
    return
  throw new InvalidArgumentError(
    `operationId: 1 to ${MAX_OPERATION_ID_LENGTH} characters of well-formed text`,
  )
}
