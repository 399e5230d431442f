import * as v from 'valibot'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { BatchWrite } from '../../items/storage/batch.js'
import type { OperationOptions, TryWithdrawOptions } from '../../items/withdrawals/withdraw-options.js'
import type { WithdrawalCase } from '../../items/withdrawals/withdrawal.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Trade, TradeStep } from '../../saves/inventory/trade.js'
import { MAX_BATCH_CHANGES } from '../../state/model/limits.js'
import {
  amount,
  caller,
  cursor,
  described,
  flag,
  level,
  machine,
  pageSize,
  patterns,
  placed,
  quantity,
  readLevel,
  storageId,
  text,
  timeoutMs,
  wholeOf,
  worldId,
} from '../fields.js'
import { itemInput, itemOutput, readItem, writeItem } from '../item-json.js'
import { type Changes, repeatable, type Services, write } from '../operation.js'
import { lockedOutput, shortfallOutput, writeLocked, writeShortfall } from '../shortfall-json.js'

const place = { storage: storageId, world: v.exactOptional(worldId) }
const move = { ...place, item: itemInput, amount, ...caller }
const moved = { amount: quantity, ...placed }

const otherStorage = v.exactOptional(
  described(v.string(), 'Another storage of the same world, or another shared one.'),
)

const mode = v.exactOptional(
  described(
    v.picklist(['backed', 'optimistic']),
    'An optimistic withdrawal waits for no rights. Without them it is provisional, and may be compensated.',
  ),
  'backed',
)

const batchWrite = v.strictObject({
  item: itemInput,
  deposit: v.exactOptional(amount),
  withdraw: v.exactOptional(amount),
  storage: otherStorage,
})

const tradeSteps = described(
  v.array(
    v.strictObject({
      item: itemInput,
      insert: v.exactOptional(amount),
      take: v.exactOptional(amount),
      storage: otherStorage,
    }),
  ),
  `1 to ${MAX_BATCH_CHANGES} steps, each with exactly one of insert and take.`,
)

export const capacityOutput = v.object({
  items: v.optional(quantity),
  kinds: v.optional(v.number()),
  perKind: v.optional(quantity),
})

export const compensationOutput = v.object({
  id: v.string(),
  storage: v.string(),
  item: itemOutput,
  amount: quantity,
  by: v.optional(v.string()),
  scope: v.optional(v.unknown()),
})

const world = (input: Parameters<Services['storage']>[0], { storage }: Services) => storage(input).world

/** The operations on a storage, and on the compensations of its provisional withdrawals. */
export const storageOperations = {
  deposit: write({
    summary: 'Adds items, whatever the capacity of the storage.',
    input: move,
    output: moved,
    world,
    changes: depositOf,
    run(input, { node, storage }) {
      const amount = wholeOf(input.amount)
      storage(input).deposit(readItem(input.item, node), amount, callerOf(input))
      return { amount: String(amount) }
    },
  }),

  insert: write({
    summary: 'Adds as many of the items as fit. The game keeps the rest.',
    input: move,
    output: moved,
    world,
    changes: depositOf,
    run(input, { node, storage }) {
      const receipt = storage(input).insert(
        readItem(input.item, node),
        wholeOf(input.amount),
        callerOf(input),
      )
      return { amount: String(receipt.amount) }
    },
  }),

  take: write({
    summary:
      'Takes what there is, up to the amount, and borrows the rights for at most timeoutMs. It is final.',
    input: { ...move, machine, timeoutMs },
    output: { ...moved, shortfall: v.optional(shortfallOutput) },
    world,
    borrows: true,
    changes(input, { node, storage }) {
      const writes = [{ item: readItem(input.item, node), withdraw: wholeOf(input.amount) }]
      const taker = waiterOf(input, node)
      return { storage: storage(input), writes, acceptsFewer: true, timeoutMs: input.timeoutMs, taker }
    },
    run(input, { node, storage }) {
      const taken = storage(input).takeHeld(readItem(input.item, node), wholeOf(input.amount), takerOf(input))
      return { amount: String(taken.amount), shortfall: taken.shortfall && writeShortfall(taken.shortfall) }
    },
  }),

  tryWithdraw: write({
    summary:
      'Takes the whole amount if this server holds the rights. Otherwise it takes 0, and fetches them.',
    input: { ...move, machine },
    output: moved,
    world,
    run(input, { node, storage }) {
      const amount = wholeOf(input.amount)
      const taken = storage(input).tryWithdraw(readItem(input.item, node), amount, takerOf(input))
      return { amount: taken ? String(amount) : '0' }
    },
  }),

  withdraw: write({
    summary: 'Takes the whole amount or nothing, and borrows the rights for at most timeoutMs.',
    input: { ...place, item: itemInput, amount, by: caller.by, scope: caller.scope, mode, timeoutMs },
    output: { amount: quantity, kind: v.picklist(['backed', 'provisional']), id: v.optional(v.string()) },
    world,
    borrows: true,
    changes(input, { node, storage }) {
      const wanted = { item: readItem(input.item, node), withdraw: wholeOf(input.amount) }
      const writes = input.mode === 'backed' ? [wanted] : []
      return { storage: storage(input), writes, timeoutMs: input.timeoutMs, taker: waiterOf(input, node) }
    },
    run(input, { node, storage }) {
      const item = readItem(input.item, node)
      const options = { ...callerOf(input), mode: input.mode }
      const { amount, id, kind } = storage(input).withdrawNow(item, wholeOf(input.amount), options)
      return { amount: String(amount), kind, id }
    },
  }),

  batch: write({
    summary:
      'Applies all of the writes or none, whatever the capacity, and borrows the rights for at most timeoutMs.',
    input: {
      ...place,
      writes: described(
        v.array(batchWrite),
        `1 to ${MAX_BATCH_CHANGES} writes, each with exactly one of deposit and withdraw.`,
      ),
      ...caller,
      timeoutMs,
    },
    output: placed,
    world,
    borrows: true,
    changes: (input, { node, storage }) => ({
      storage: storage(input),
      writes: writesOf(input.writes, node),
      timeoutMs: input.timeoutMs,
      taker: waiterOf(input, node),
    }),
    run(input, { node, storage }) {
      storage(input).batch(writesOf(input.writes, node), callerOf(input))
      return {}
    },
  }),

  trade: write({
    summary:
      'Makes all steps in full or none, within the capacity of the storages, and borrows the rights for at most timeoutMs.',
    input: { ...place, steps: tradeSteps, ...caller, timeoutMs },
    output: placed,
    world,
    borrows: true,
    changes(input, services) {
      const writes = tradeOf(input, services).withdrawals
      return {
        storage: services.storage(input),
        writes,
        timeoutMs: input.timeoutMs,
        taker: waiterOf(input, services.node),
      }
    },
    run(input, services) {
      tradeOf(input, services).commit(callerOf(input))
      return {}
    },
  }),

  flush: repeatable({
    summary: 'Waits until all earlier writes of this node have reached a level. If it fails, they remain.',
    input: { level, timeoutMs },
    output: {},
    async run({ level, timeoutMs }, { node }) {
      await node.flush(level, { timeoutMs })
      return {}
    },
  }),

  requestRights: repeatable({
    summary: 'Starts to fetch the rights to items, so that a later withdrawal need not wait.',
    input: { ...place, item: itemInput, amount },
    output: {},
    run(input, { node, storage }) {
      storage(input).requestRights(readItem(input.item, node), wholeOf(input.amount))
      return {}
    },
  }),

  quantity: repeatable({
    summary: 'Returns how many of an item there are, as fresh as the level says.',
    input: { ...place, item: itemInput, level: readLevel, timeoutMs },
    output: { quantity },
    run(input, { node, storage }) {
      const item = readItem(input.item, node)
      if (input.level === 'LOCAL') return { quantity: String(storage(input).quantity(item)) }
      const reading = storage(input).read(item, { level: input.level, timeoutMs: input.timeoutMs })
      return reading.then((found) => ({ quantity: String(found) }))
    },
  }),

  describe: repeatable({
    summary: 'Returns an item as results and events give it, under its present name.',
    input: { item: itemInput },
    output: { item: itemOutput },
    run(input, { core, node }) {
      const { key, text } = node.item(readItem(input.item, node))
      const present = core.registry.names.confirmed.current(key)
      return { item: writeItem(present, node, present === key ? text : present) }
    },
  }),

  totals: repeatable({
    summary: 'Returns the number of items and kinds in a storage, its capacity and its free space.',
    input: place,
    output: {
      items: quantity,
      kinds: v.number(),
      capacity: v.optional(capacityOutput),
      free: v.object({ items: v.optional(quantity), kinds: v.optional(v.number()) }),
    },
    run(input, { storage }) {
      const { capacity, free, items, kinds } = storage(input).totals()
      return {
        items: String(items),
        kinds,
        capacity: capacity && describeCapacity(capacity),
        free: { items: free.items?.toString(), kinds: free.kinds },
      }
    },
  }),

  list: repeatable({
    summary: 'Returns a page of the items that match a search or a filter.',
    input: {
      ...place,
      search: text,
      prefix: text,
      items: v.exactOptional(patterns),
      has: v.exactOptional(described(v.array(v.string()), 'Names of components that an item must have.')),
      sort: v.exactOptional(v.picklist(['key', 'quantity'])),
      reverse: flag,
      limit: pageSize,
      after: cursor,
      before: v.exactOptional(described(v.string(), 'A cursor like after, which it excludes.')),
    },
    output: {
      entries: v.array(
        v.object({ item: itemOutput, quantity, available: quantity, locked: v.optional(lockedOutput) }),
      ),
      total: v.number(),
      offset: v.number(),
      next: v.optional(v.string()),
      previous: v.optional(v.string()),
      incomplete: v.optional(
        described(v.literal(true), 'The node is still loading, so the page may be wrong.'),
      ),
    },
    async run(input, { node, storage }) {
      const { storage: _storage, world: _world, ...query } = input
      const page = await storage(input).list(query)
      const entries = page.entries.map((entry) => ({
        item: writeItem(entry.item, node, entry.text),
        quantity: String(entry.quantity),
        available: String(entry.available),
        locked: entry.locked && writeLocked(entry.locked),
      }))
      return { ...page, entries }
    },
  }),

  'withdrawals.compensations': repeatable({
    summary: 'Lists the oldest compensated withdrawals that the game has not acknowledged.',
    input: { limit: pageSize },
    output: { entries: v.array(compensationOutput) },
    run({ limit }, { node }) {
      const oldest = node.withdrawals.compensations().slice(0, limit)
      return { entries: oldest.map((each) => describeCompensation(each, node)) }
    },
  }),

  'withdrawals.acknowledge': write({
    summary: 'Ends a compensation. If the answer is true, the game takes the items back from the player.',
    input: { id: v.string() },
    output: { acknowledged: v.boolean() },
    world({ id }, { core }) {
      for (const partition of core.partitions()) {
        const open = core.settlements.of(partition).escrow.unacknowledged()
        if (open.some((each) => each.id === id)) return worldOfPartition(partition.name)
      }
      return undefined
    },
    run: ({ id }, { node }) => ({ acknowledged: node.withdrawals.acknowledge(id) }),
  }),
}

export function describeCapacity(capacity: { items?: bigint; kinds?: number; perKind?: bigint }) {
  return { items: capacity.items?.toString(), kinds: capacity.kinds, perKind: capacity.perKind?.toString() }
}

export function describeCompensation(
  { amount, by, id, item, scope, storage }: WithdrawalCase,
  node: MeshNode,
): v.InferOutput<typeof compensationOutput> {
  return { id, storage, item: writeItem(item, node), amount: String(amount), by, scope }
}

/** Picks the attribution out of an operation. The library treats an undefined option as an absent one. */
export function callerOf({ by, scope }: OperationOptions): OperationOptions {
  return { by, scope } as OperationOptions
}

function takerOf({ by, machine, scope }: TryWithdrawOptions): TryWithdrawOptions {
  return { by, machine, scope } as TryWithdrawOptions
}

/** A wait has to name the machine and the session as its take will, because each may have items that others cannot get. */
function waiterOf(
  { machine, scope, session }: TryWithdrawOptions & { readonly session?: string },
  { saves }: MeshNode,
): Changes['taker'] {
  if (machine === undefined && session === undefined) return undefined
  return { machine, scope: session === undefined ? scope : scopeOfKey(saves.remote.scopeOf(session)) }
}

function depositOf(
  input: v.InferOutput<v.StrictObjectSchema<typeof move, undefined>>,
  { node, storage }: Services,
): Changes {
  const writes = [{ item: readItem(input.item, node), deposit: wholeOf(input.amount) }]
  return { storage: storage(input), writes }
}

function tradeOf(
  input: Parameters<Services['storage']>[0] & { readonly steps: v.InferOutput<typeof tradeSteps> },
  { node, storage }: Services,
): Trade {
  const steps = input.steps.map(
    ({ insert, item, take, ...other }): TradeStep => ({
      ...other,
      item: readItem(item, node),
      ...(insert !== undefined && { insert: wholeOf(insert, 'insert') }),
      ...(take !== undefined && { take: wholeOf(take, 'take') }),
    }),
  )
  return node.saves.remote.trade(storage(input), steps)
}

function writesOf(writes: readonly v.InferOutput<typeof batchWrite>[], node: MeshNode): BatchWrite[] {
  return writes.map(
    ({ deposit, item, withdraw, ...other }) =>
      ({
        ...other,
        item: readItem(item, node),
        ...(deposit !== undefined && { deposit: wholeOf(deposit, 'deposit') }),
        ...(withdraw !== undefined && { withdraw: wholeOf(withdraw, 'withdraw') }),
      }) as BatchWrite,
  )
}
