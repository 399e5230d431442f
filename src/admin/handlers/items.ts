import { DefinitionMissingError, NotFoundError, WorldNotHostedError } from '../../base/model/errors.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { reachedAfterTake } from '../../items/storage/awaited-withdrawal.js'
import type { Receipt } from '../../items/storage/receipt.js'
import type { Storage } from '../../items/storage/storage.js'
import type { WithdrawalCase } from '../../items/withdrawals/withdrawal.js'
import { adminAccess } from '../../node/access/admin.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { listStorages } from '../../node/status/storage-scan.js'
import { readFilter } from '../filter-texts.js'
import type { Handlers, StreamHandler } from '../handler.js'
import type { HandlerInput } from '../route.js'
import type { itemRoutes } from '../routes/items.js'
import { toWire } from '../wire.js'
import { whereToAsk } from '../world-hosts.js'

type ItemRoutes = typeof itemRoutes
type Change = Pick<HandlerInput<ItemRoutes['deposit']>, 'storage' | 'world' | 'item' | 'level'>

/** How many items of a storage are handled before yielding to the event loop. */
const ITEMS_A_TURN = 500

export function itemHandlers(node: MeshNode, scheduler: Scheduler): Handlers<ItemRoutes> {
  return {
    storages: async (_, send, signal) => {
      adminAccess(node).requireWorldsLoaded()
      for await (const { name, totalItems, totalKinds, world = null } of inTurns(
        listStorages(adminAccess(node).storages),
        scheduler,
      )) {
        if (signal.aborted) return
        await send({ storage: name, world, items: totalKinds, quantity: totalItems.toString() })
      }
    },
    storage: async ({ storage: id, world, level, timeout_ms: timeoutMs, ...asked }, send, signal) => {
      const storage = openStorage(node, id, world)
      const filter = readFilter(asked)
      const items =
        level === 'LOCAL'
          ? storage.items(filter)
          : await storage.readItems({ ...filter, level, signal, timeoutMs })
      for await (const entry of inTurns(items, scheduler)) {
        if (signal.aborted) return
        await send({ ...toWire(entry), text: definitionOf(node, entry.item) })
      }
    },
    storage_page: async ({ storage: id, world, timeout_ms: timeoutMs, ...asked }) => {
      const { items: _, has, components, prefix, ...query } = asked
      const filter = readFilter(asked)
      const page = await openStorage(node, id, world).list({ ...query, ...filter, timeoutMs })
      return toWire({ items: page.entries, next: page.next })
    },
    deposit: async ({ amount, timeout_ms: timeoutMs, by, operation_id: operationId, ...change }) => {
      const storage = openStorage(node, change.storage, change.world)
      const receipt = storage.deposit(change.item, BigInt(amount), named(by, operationId))
      await receipt.reached(change.level, { timeoutMs })
      return describeChange(storage, receipt, change)
    },
    withdraw: async ({ amount, mode, timeout_ms: timeoutMs, by, operation_id: operationId, ...change }) => {
      const storage = openStorage(node, change.storage, change.world)
      const options = { level: change.level, timeoutMs, mode, ...named(by, operationId) }
      const taken = await storage.withdraw(change.item, BigInt(amount), options)
      return { ...describeChange(storage, taken, change), kind: taken.kind, withdrawal_id: taken.id ?? null }
    },
    insert: async ({ amount, timeout_ms: timeoutMs, by, operation_id: operationId, ...change }) => {
      const storage = openStorage(node, change.storage, change.world)
      const receipt = storage.insert(change.item, BigInt(amount), named(by, operationId))
      await receipt.reached(change.level, { timeoutMs })
      return describeChange(storage, receipt, change)
    },
    take: async ({ amount, timeout_ms: timeoutMs, by, operation_id: operationId, ...change }) => {
      const storage = openStorage(node, change.storage, change.world)
      const taken = await storage.take(change.item, BigInt(amount), { timeoutMs, ...named(by, operationId) })
      await reachedAfterTake(taken, change.level, { timeoutMs })
      return describeChange(storage, taken, change)
    },
    conflicts: each(() => node.withdrawals.conflicts()),
    conflict_resolve: async ({ id, decision }) => {
      if (!node.withdrawals.resolve(id, decision)) throw unknown('conflict', id, node)
      await node.flush()
      return { id, decision }
    },
    compensations: each(() => node.withdrawals.compensations()),
    compensation_acknowledge: async ({ id }) => {
      if (!node.withdrawals.acknowledge(id)) throw unknown('compensation', id, node)
      await node.flush()
      return { id, acknowledged: true }
    },
  }
}

/** The text of a large item. Null for all others, whose keys are their texts, and for one that was removed meanwhile. */
export function definitionOf(node: MeshNode, key: string): string | null {
  if (definitionHash(key) === undefined) return null
  try {
    return node.item(key).text
  } catch (error) {
    if (error instanceof DefinitionMissingError) return null
    throw error
  }
}

/** What was done, and how many items there are now. */
function describeChange(storage: Storage, { amount }: Receipt, { item, level, world }: Change) {
  const { id } = storage
  const quantity = storage.visible(item).toString()
  return { storage: id, world: world ?? null, item, amount: amount.toString(), quantity, level }
}

function named(by: string | undefined, operationId: string | undefined) {
  return { ...(by !== undefined && { by }), ...(operationId !== undefined && { operationId }) }
}

function each(cases: () => WithdrawalCase[]): StreamHandler<ItemRoutes['conflicts']> {
  return async (_, send, signal) => {
    for (const withdrawal of cases()) {
      if (signal.aborted) return
      await send(toWire(withdrawal))
    }
  }
}

/** Only the server that made a withdrawal can decide about it. */
function unknown(what: string, id: string, { identity }: MeshNode): NotFoundError {
  return new NotFoundError(
    `no open ${what} ${id} on ${identity.serverId}: ask the server that made the withdrawal, with \`silo-mesh ${what} list\``,
  )
}

export function openStorage(node: MeshNode, id: string, world: string | undefined): Storage {
  if (world === undefined) return node.storage(id)
  try {
    return node.storage(id, { world })
  } catch (error) {
    // The library advises a programmer to host the world, whereas an operator is looking for the storage.
    if (error instanceof WorldNotHostedError) error.message = whereToAsk(node, world)
    throw error
  }
}

async function* inTurns<T>(values: Iterable<T>, scheduler: Scheduler): AsyncGenerator<T> {
  let count = 0
  for (const value of values) {
    if (++count % ITEMS_A_TURN === 0) await nextTurn(scheduler)
    yield value
  }
}
