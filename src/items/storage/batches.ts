import { InsufficientRightsError } from '../../base/model/errors.js'
import { LOADING_REMEDY } from '../../base/model/shortfall.js'
import type { Limit } from '../../base/util/deadline.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { ScopedWrites } from '../checkpoints/scoped-writes.js'
import {
  type BorrowOptions,
  checkBorrowOptions,
  checkOperationOptions,
  type OperationOptions,
} from '../withdrawals/withdraw-options.js'
import { AwaitedWithdrawal } from './awaited-withdrawal.js'
import {
  type BatchOptions,
  type BatchPlace,
  type BatchWrite,
  batchContent,
  checkBatch,
  lacksRights,
  prepareBatch,
  rightsNeeded,
} from './batch.js'
import type { IdempotentCalls, NamedCall } from './idempotent-calls.js'
import type { TransactionPorts } from './item-transaction.js'
import { operationsOf } from './ledger-recorder.js'
import { namedRationer } from './named-rationer.js'
import { Receipt } from './receipt.js'
import { Room } from './room.js'
import type { PartitionParts } from './storage-parts.js'

/** The writes whose rights a call borrows. */
export interface WritesWanted {
  readonly writes: readonly BatchWrite[]
  readonly acceptsFewer: boolean
  /** The scope that they will have, whose share they may spend. */
  readonly scope?: OperationOptions['scope']
  /** The name of the machine that will take the items. It goes only with `acceptsFewer`. */
  readonly machine?: string | undefined
}

/** Executes or dry-runs the batches of one storage. */
export class Batches implements TransactionPorts {
  constructor(
    readonly place: BatchPlace,
    private readonly parts: PartitionParts,
    private readonly idempotent: IdempotentCalls,
    private readonly scoped: ScopedWrites,
  ) {}

  readonly spendable = (entry: EntryRow, spender: string | undefined) =>
    this.parts.withdrawals.escrow.spendable(entry, spender)

  private spendableIn(scope: OperationOptions['scope']): (entry: EntryRow) => Quantity {
    const spender = this.parts.checkpoints.spenderOf(scope)
    return (entry) => this.spendable(entry, spender)
  }

  write(writes: readonly BatchWrite[], { simulate = false, ...options }: BatchOptions): Receipt {
    checkOperationOptions('batch', options)
    try {
      this.parts.host.requireWritable()
      if (!simulate) this.parts.moveGate.admitSynchronous()
      this.parts.disk.requireNotAside()
      if (this.parts.admitWithdrawal && this.takesOut(writes)) this.parts.admitWithdrawal(options.scope)
      return this.writeTogether(writes, options, simulate)
    } catch (error) {
      if (!simulate) this.parts.recorder?.refused(operationsOf(this.place, writes), options, error)
      if (!(error instanceof InsufficientRightsError)) throw error
      if (!simulate) this.fetchRights(writes)
      this.explainUnsaved(error, writes, options)
      if (this.parts.withdrawals.load.isLoading()) error.message += `. ${LOADING_REMEDY}`
      throw error
    }
  }

  private explainUnsaved(
    error: InsufficientRightsError,
    writes: readonly BatchWrite[],
    { scope }: OperationOptions,
  ): void {
    const spender = this.parts.checkpoints.spenderOf(scope)
    const short = rightsNeeded(this.place, writes).find(
      ({ amount, entry }) => this.spendable(entry, spender) < amount,
    )
    if (short) this.parts.withdrawals.explainUnsaved(error, short.entry, spender)
  }

  /** Whether items leave the storages, instead of only moving among them. */
  private takesOut(writes: readonly BatchWrite[]): boolean {
    return this.gainsOf(writes).some((gain) => gain < 0n)
  }

  /** What the storages together gain of each item. */
  private gainsOf(writes: readonly BatchWrite[]): bigint[] {
    const gains = new Map<string, bigint>()
    for (const { amount, item, type } of operationsOf(this.place, writes))
      gains.set(item, (gains.get(item) ?? 0n) + (type === 'deposit' ? 1n : -1n) * BigInt(amount))
    return [...gains.values()]
  }

  /** Borrows the rights to all withdrawn items, and writes the batch the moment they are here. */
  async borrowAndWrite(writes: readonly BatchWrite[], options: BorrowOptions): Promise<Receipt> {
    const { limit, operation } = checkBorrowOptions('borrowingBatch', options)
    if (operation.scope !== undefined) this.parts.awaitedWithScope('borrowingBatch', operation.scope)
    if (!this.parts.host.isWritable && !this.isRetryBesideSickDisk(operation))
      return this.write(writes, operation)
    // Malformed writes are refused first, since a copy could disguise them.
    rightsNeeded(this.place, writes)
    const known = this.idempotent.receipt(this.callOf(writes, operation), 0)
    const call = new AwaitedWithdrawal(this.parts, limit.timeoutMs, operation.scope)
    if (known) return call.onDisk(known)
    // The caller may reuse its array and objects while this call waits.
    const copied = writes.map((write) => ({ ...write }))
    const wanted = { writes: copied, acceptsFewer: false, scope: operation.scope }
    return call.onDisk(await this.withRights(wanted, limit, () => this.write(copied, operation)))
  }

  /** Calls `write` in the very turn in which the rights that the writes need are here or out of reach. */
  withRights<Result>(
    { acceptsFewer, machine, scope, writes }: WritesWanted,
    limit: Limit,
    write: () => Result,
  ): Promise<Result> {
    const { acquisitions, load } = this.parts.withdrawals
    const { checkpoints, moveGate } = this.parts
    const borrow = (rest: Limit) => {
      const items = rightsNeeded(this.place, writes, acceptsFewer)
      const rationer = namedRationer(this.parts, machine, scope)
      return acquisitions.acquire(
        { items, acceptsFewer, spender: checkpoints.spenderOf(scope), rationer },
        rest,
        () => {
          moveGate.requireOpen()
          return write()
        },
      )
    }
    return moveGate.whileOpen(limit.signal, () =>
      load.before(limit, () => lacksRights(this.place, writes, this.spendableIn(scope)), borrow),
    )
  }

  lacks(entry: EntryRow, amount: Quantity): void {
    this.parts.withdrawals.polled(entry, {
      amount,
      acceptsFewer: true,
      keepsWhenMet: true,
      isTentative: true,
    })
  }

  isRepeat({ operationId }: OperationOptions): boolean {
    return operationId !== undefined && this.parts.operations.has(this.place.storage, operationId)
  }

  /** The disk that made a call time out may still refuse writes. A retry writes nothing, and must not hear that nothing was taken. */
  isRetryBesideSickDisk(options: OperationOptions): boolean {
    return this.parts.disk.isAside && this.isRepeat(options)
  }

  roomIn(storage: string): Room {
    return new Room(this.parts.capacityOf(storage), this.place, storage)
  }

  /** Claims all items of a refused batch, so that those which are here stay until the others have arrived. */
  private fetchRights(writes: readonly BatchWrite[]): void {
    const { withdrawals } = this.parts
    const items = rightsNeeded(this.place, writes)
    // A batch that lacks one ingredient for good has no use for the others.
    if (items.some(({ amount, entry }) => withdrawals.escrow.withinReach(entry) < amount)) return
    for (const { amount, entry } of items)
      withdrawals.polled(entry, { amount, acceptsFewer: false, keepsWhenMet: items.length === 1 })
  }

  private callOf(writes: readonly BatchWrite[], { operationId }: OperationOptions): NamedCall | undefined {
    return operationId === undefined ? undefined : { operationId, content: batchContent(this.place, writes) }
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
    const { host, partition, recorder, withdrawals } = this.parts
    const call = this.callOf(writes, options)
    const known = this.idempotent.receipt(call, 0)
    if (known) return known
    if (simulate) {
      checkBatch(this.place, writes, this.spendableIn(options.scope))
      return Receipt.ofNothing(host)
    }
    const prepared = prepareBatch(this.place, writes, this.spendableIn(options.scope))
    const noted = this.scoped.noted(prepared, options)
    const batch = call ? [...noted, this.idempotent.record(call)] : noted
    // The deposits are noted first, because the batch's own withdrawals may spend them.
    for (const { deposited, entry } of prepared) if (deposited) withdrawals.deposited(entry, deposited)
    partition.own.batch(batch)
    for (const { entry, withdrawn } of prepared) {
      if (withdrawn) withdrawals.escrow.took(entry, withdrawn)
      host.changedHere(partition, entry)
    }
    const group = host.groupOf(partition)
    if (options.scope === undefined && this.gainsOf(writes).some((gain) => gain !== 0n))
      this.parts.movedUnscoped(group)
    this.parts.moveGate.wrote(this.place.storage, options.by)
    recorder?.madeTogether(operationsOf(this.place, writes), options, group)
    return new Receipt(host, group, 0)
  }
}
