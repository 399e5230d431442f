import { NotRunningError, type OutcomeUnknownError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { LOADING_REMEDY } from '../../base/model/shortfall.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { CellKind } from '../../state/model/cell.js'
import type { Quantity } from '../../state/model/rights.js'
import {
  type BorrowOptions,
  checkBorrowOptions,
  type OperationOptions,
} from '../withdrawals/withdraw-options.js'
import { AwaitedWithdrawal } from './awaited-withdrawal.js'
import type { ItemView } from './item-view.js'
import { Receipt } from './receipt.js'
import type { ItemQuantity } from './storage-host.js'
import type { StorageParts } from './storage-parts.js'

/** Options of `Storage.drain()`. A drain is many operations, so it takes no operation id; give it a `scope` instead. */
export type DrainOptions = Omit<BorrowOptions, 'operationId'>

/** Items that a drain removed. */
export interface DrainedItem {
  /** The canonical item key. */
  readonly item: string
  /** The item's full text. Keep it, because the mesh forgets the text of a large item that no storage holds. */
  readonly text: string
  /** How many were removed. */
  readonly amount: bigint
}

/** The outcome of `Storage.drain()`. */
export interface DrainResult {
  /** What was removed by backed withdrawals, and now belongs to the caller. */
  readonly removed: readonly DrainedItem[]
  /**
   * What is still in the storage, because its rights were out of reach or it arrived during the drain. It includes what
   * a deleted transfer has left in transit, which comes back unless its target takes it.
   */
  readonly remaining: readonly ItemQuantity[]
  /** The receipt of all its withdrawals together. */
  readonly receipt: Receipt
  /** Why the drain ended early, or undefined when it went through all items. */
  readonly interruptedBy: Error | undefined
}

/** Kinds whose rights are borrowed together, and that are withdrawn in one turn of the event loop. */
const KINDS_PER_ROUND = 256

export async function drain(
  parts: StorageParts,
  view: ItemView,
  options: DrainOptions,
  takeHeld: (key: string, most: Quantity, options: OperationOptions) => Receipt,
): Promise<DrainResult> {
  const { host, id, moveGate, partition, withdrawals } = parts
  requireKnownOptions('drain', options, { by: true, scope: true, timeoutMs: true, signal: true })
  const { limit, operation } = checkBorrowOptions('drain', options)
  if (operation.scope !== undefined) parts.awaitedWithScope('drain', operation.scope)
  host.requireWritable()
  parts.disk.requireNotAside()
  parts.admitWithdrawal?.(operation.scope)
  const { clock, scheduler } = host.environment
  if (moveGate.isClosed) await moveGate.whenOpen(limit.signal)
  const call = new AwaitedWithdrawal(parts, limit.timeoutMs, operation.scope)
  let untilMs = clock.monotonicMs() + limit.timeoutMs
  if (withdrawals.load.isLoading())
    await withdrawals.load.before(
      limit,
      () => true,
      () => Promise.resolve(),
    )
  parts.requireLoaded()
  const keys = [...view.items({})].map(({ item }) => item)
  const removed: DrainedItem[] = []
  let receipt = Receipt.ofNothing(host)
  let unanswered: Disposable | undefined
  // What a loading server does not see yet is in neither list.
  let interruptedBy: Error | undefined = withdrawals.load.isLoading()
    ? new NotRunningError(LOADING_REMEDY)
    : undefined

  const drainSome = (some: readonly string[]) => {
    const namespace = partition.table.findNamespace(CellKind.counter, id)!
    const items = some.flatMap((item) => {
      const entry = namespace.entries.get(item)
      const amount = entry === undefined ? 0 : withdrawals.entries.total(entry)
      return entry !== undefined && amount > 0 ? [{ item, entry, amount }] : []
    })
    const timeoutMs = Math.max(0, untilMs - clock.monotonicMs())
    const wanted = { items, acceptsFewer: true, spender: parts.checkpoints.spenderOf(operation.scope) }
    return withdrawals.acquisitions.acquire(wanted, { ...limit, timeoutMs }, () => {
      moveGate.requireOpen()
      for (const { item, amount } of items) {
        const text = view.textOf(item)
        const taken = takeHeld(item, amount, operation)
        if (taken.amount === 0n) continue
        // Until the drain returns, the items are neither in the storage nor with the game, so a hold waits for it.
        unanswered ??= moveGate.enter()
        removed.push(jsonSafe({ item, text, amount: taken.amount }))
        receipt = taken.after(receipt)
      }
    })
  }

  try {
    for (let first = 0; first < keys.length; first += KINDS_PER_ROUND) {
      if (first > 0) await nextTurn(scheduler)
      if (moveGate.isClosed) untilMs += await moveGate.whenOpen(limit.signal)
      await moveGate.whileOpen(limit.signal, () => drainSome(keys.slice(first, first + KINDS_PER_ROUND)))
    }
  } catch (error) {
    if (removed.length === 0) throw error
    interruptedBy = error as Error
  } finally {
    unanswered?.[Symbol.dispose]()
  }
  // An interrupted drain has removed items too, and its caller must learn of them even if the journal fails.
  await call.onDisk(receipt).catch((error: OutcomeUnknownError) => {
    throw Object.assign(error, { removed })
  })
  return { removed, remaining: remainingIn(parts, view), receipt, interruptedBy }
}

function remainingIn({ id, returningTo }: StorageParts, view: ItemView): ItemQuantity[] {
  const remaining = new Map([...view.items({})].map((stored) => [stored.item, stored]))
  for (const [item, amount] of returningTo(id)) {
    const { attainable = 0n, quantity = 0n } = remaining.get(item) ?? {}
    remaining.set(item, jsonSafe({ item, quantity: quantity + amount, attainable }))
  }
  return [...remaining.values()]
}
