import type { Environment } from '../../base/ports/environment.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import { type CheckpointScope, scopeKeys } from '../../durable/checkpoints/scope.js'
import { OperationSeries, SingleChange } from '../../durable/checkpoints/single-change.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { JournalNote } from '../../state/partition/journal-notes.js'
import type { OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import type { WithdrawalCaller } from '../../state/partition/provisional.js'
import type { AlsoWrite } from '../withdrawals/core/withdraw-request.js'

/** The option of every write that ties it to a save of the game. */
export interface ScopeOption {
  /**
   * The save that contains the game's side of the operation: the chunk of the chest, or the player with the
   * inventory. If a crash takes the game back to an earlier save, the operation is undone. With `node.saves`, pass
   * `session.scope`; the operation is refused with ScopeClosedError once that session has ended. With
   * `node.checkpoints`, an operation may name several scopes and is then undone or kept as a whole.
   *
   * It may name up to eight, and is not undone if the save of any of them may already contain it.
   */
  readonly scope?: CheckpointScope | readonly CheckpointScope[]
}

/** The options with which a caller attributes an operation. */
interface Caller {
  readonly by?: string | undefined
  readonly operationId?: string | undefined
  readonly scope?: ScopeOption['scope'] | undefined
}

/** What a provisional withdrawal remembers of its caller, or undefined if the caller gave no attribution. */
export function withdrawalCaller({ by, operationId, scope }: Caller = {}): WithdrawalCaller | undefined {
  if (by === undefined && operationId === undefined && scope === undefined) return undefined
  return { by, operationId, scopes: scope === undefined ? [] : scopeKeys(scope) }
}

/** A node has one series of ids. A storage's handle can be collected at any time, which must not cost random bytes. */
const SERIES = new WeakMap<CheckpointLog, OperationSeries>()

/** Enters the scoped operations of one storage into the undo log. */
export class ScopedWrites {
  constructor(
    private readonly storage: string,
    private readonly partition: Partition,
    private readonly log: CheckpointLog,
    private readonly environment: Pick<Environment, 'clock' | 'random'>,
  ) {}

  /**
   * Returns the writes of an operation with its journal note attached, if it needs one.
   * @throws ScopeClosedError and the other errors of `CheckpointLog.admit`
   */
  noted(writes: readonly OwnWrite[], caller: Caller | undefined): readonly OwnWrite[] {
    if (caller?.scope === undefined) return writes
    const note = this.note(writes, caller, this.log.admit(caller.scope, caller))
    // A spread that is followed by a new field is several times slower in V8.
    return note ? writes.with(0, { note, ...writes[0]! }) : writes
  }

  /**
   * Returns what is written atomically with a withdrawal: the record of its operation id and its journal note.
   * @throws ScopeClosedError and the other errors of `CheckpointLog.admit`
   */
  alsoWrite(
    entry: EntryRow,
    withdrawn: Quantity,
    caller: Caller | undefined,
    record: AlsoWrite | undefined,
    withdrawalId?: string,
  ): AlsoWrite | undefined {
    if (caller?.scope === undefined) return record
    const traits = { operationId: caller.operationId, mayBeProvisional: withdrawalId !== undefined }
    const scopes = this.log.admit(caller.scope, traits)
    return () => {
      const recorded = record?.()
      const note = this.note([{ entry, withdrawn }], caller, scopes, withdrawalId)
      return recorded ? { ...recorded, note } : { entry, note }
    }
  }

  /** `withdrawalId` is given for a withdrawal that may be provisional. */
  private note(
    writes: readonly OwnWrite[],
    caller: Caller,
    scopes: readonly string[],
    withdrawalId?: string,
  ): JournalNote | undefined {
    if (!this.log.isFollowed(scopes)) return undefined
    const { environment, partition } = this
    const { table } = partition
    const facts = {
      number: this.log.nextNumber,
      madeAtMs: Math.floor(environment.clock.wallMs()),
      scopes,
      by: caller.by,
      operationId: caller.operationId,
      partition: partition.name,
      storage: this.storage,
    }
    const changes = writes.map(({ deposited = 0, entry, withdrawn = 0 }) => ({
      storage: table.namespaceOf(entry).name,
      item: table.keyOf(entry),
      deposited,
      withdrawn,
    }))
    if (withdrawalId === undefined && changes.length === 1 && changes[0]!.storage === this.storage)
      return this.log.add(new SingleChange(this.series(), facts, changes[0]!))
    const id = withdrawalId ?? this.series().idOf(this.series().nextSerial())
    return this.log.add({ id, isWithdrawal: withdrawalId !== undefined, changes, undone: 0, ...facts })
  }

  private series(): OperationSeries {
    let series = SERIES.get(this.log)
    if (series === undefined) {
      series = new OperationSeries(uuidV7(this.environment))
      SERIES.set(this.log, series)
    }
    return series
  }
}
