import type { EntryRow } from '../../state/model/rows.js'
import type { ScopedWrites } from '../checkpoints/scoped-writes.js'
import { checkOperationOptions, type OperationOptions } from '../withdrawals/withdraw-options.js'
import {
  type BatchOptions,
  type BatchPlace,
  type BatchWrite,
  batchContent,
  checkBatch,
  prepareBatch,
} from './batch.js'
import type { IdempotentCalls } from './idempotent-calls.js'
import type { TransactionPorts } from './item-transaction.js'
import { operationsOf } from './ledger-recorder.js'
import { Receipt } from './receipt.js'
import type { StorageParts } from './storage-parts.js'

/** Executes or dry-runs the batches of one storage. */
export class Batches implements TransactionPorts {
  constructor(
    readonly place: BatchPlace,
    private readonly parts: StorageParts,
    private readonly named: IdempotentCalls,
    private readonly scoped: ScopedWrites,
  ) {}

  readonly spendable = (entry: EntryRow) => this.parts.withdrawals.spendable(entry)

  write(writes: readonly BatchWrite[], { simulate = false, ...options }: BatchOptions): Receipt {
    checkOperationOptions('batch', options)
    try {
      this.parts.host.requireWritable()
      return this.writeTogether(writes, options, simulate)
    } catch (error) {
      if (!simulate) this.parts.recorder?.refused(operationsOf(this.place, writes), options, error)
      throw error
    }
  }

  /** Returns the receipt for a transaction that changed nothing. */
  writeNothing(): Receipt {
    return Receipt.ofNothing(this.parts.host)
  }

  private writeTogether(
    writes: readonly BatchWrite[],
    options: OperationOptions,
    simulate: boolean,
  ): Receipt {
    const { host, partition, recorder } = this.parts
    const { operationId } = options
    const call =
      operationId === undefined ? undefined : { operationId, content: batchContent(this.place, writes) }
    const known = this.named.receipt(call, 0)
    if (known) return known
    if (simulate) {
      checkBatch(this.place, writes, this.spendable)
      return Receipt.ofNothing(host)
    }
    const prepared = prepareBatch(this.place, writes, this.spendable)
    const noted = this.scoped.noted(prepared, options)
    partition.own.batch(call ? [...noted, this.named.record(call)] : noted)
    for (const { entry } of prepared) host.changedHere(partition, entry)
    const group = host.groupOf(partition)
    recorder?.madeTogether(operationsOf(this.place, writes), options, group)
    return new Receipt(host, group, 0)
  }
}
