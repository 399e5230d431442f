import type { Environment } from '../../base/ports/environment.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import { type CheckpointScope, scopeKeys } from '../../durable/checkpoints/scope.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { JournalNote } from '../../state/partition/journal-notes.js'
import type { OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import type { AlsoWrite } from '../withdrawals/core/withdraw-request.js'

/** Which saves an operation concerns: part of the options of every write. */
export interface ScopeOption {
  /**
   * The save that contains the other side of the operation: the world of the chest, or the player with the inventory.
   * After a crash, `node.checkpoints.reconcile()` can undo the operation. Several: the operation is undone or kept whole.
   */
  readonly scope?: CheckpointScope | readonly CheckpointScope[]
}

/** What a caller says of an operation. */
interface Caller {
  readonly by?: string | undefined
  readonly operationId?: string | undefined
  readonly scope?: ScopeOption['scope'] | undefined
}

/** Notes the operations of a storage that name scopes, for the checkpoints of these. */
export class ScopedWrites {
  private series: string | undefined
  private made = 0

  constructor(
    private readonly storage: string,
    private readonly partition: Partition,
    private readonly log: CheckpointLog,
    private readonly environment: Pick<Environment, 'clock' | 'random'>,
  ) {}

  /** The writes of an operation that is about to be made, and with them its note when it needs one. */
  noted(writes: readonly OwnWrite[], caller: Caller | undefined): readonly OwnWrite[] {
    const note = this.note(writes, caller)
    return note ? writes.map((write, index) => (index === 0 ? { ...write, note } : write)) : writes
  }

  /** What goes into one batch with a withdrawal: `record`, of its operation id, and its note. */
  alsoWrite(
    entry: EntryRow,
    withdrawn: Quantity,
    caller: Caller | undefined,
    record: AlsoWrite | undefined,
    withdrawalId?: string,
  ): AlsoWrite | undefined {
    if (caller?.scope === undefined) return record
    return () => ({
      ...(record?.() ?? { entry }),
      note: this.note([{ entry, withdrawn }], caller, withdrawalId),
    })
  }

  /** `withdrawalId`: of a withdrawal that may be provisional. */
  note(
    writes: readonly OwnWrite[],
    caller: Caller | undefined,
    withdrawalId?: string,
  ): JournalNote | undefined {
    if (caller?.scope === undefined) return undefined
    const scopes = scopeKeys(caller.scope)
    if (!this.log.isFollowed(scopes)) return undefined
    const { environment, partition } = this
    const { table } = partition
    return this.log.add({
      number: this.log.nextNumber,
      undone: 0,
      id: withdrawalId ?? this.nextId(),
      madeAtMs: Math.floor(environment.clock.wallMs()),
      scopes,
      by: caller.by,
      operationId: caller.operationId,
      isWithdrawal: withdrawalId !== undefined,
      partition: partition.name,
      storage: this.storage,
      changes: writes.map(({ deposited = 0, entry, withdrawn = 0 }) => ({
        storage: table.namespaceOf(entry).name,
        item: table.keyOf(entry),
        deposited,
        withdrawn,
      })),
    })
  }

  /** Random numbers for each operation would take longer than all the rest. */
  private nextId(): string {
    this.series ??= uuidV7(this.environment)
    this.made += 1
    return `${this.series}-${this.made}`
  }
}
