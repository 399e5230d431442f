import { partitionOfWorld, SHARED_PARTITION } from '../../src/durable/commit/partitions.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { type MemorySave, sumOfDebts } from '../run/memory-save.js'

/** The storage in which buyers place their orders. */
export const SHOP = 'shop'
/** What a buyer owns at the first login. */
export const STARTING_ITEMS = 1_000

/** The state in a buyer's save. */
export interface Purse {
  items: number
  /** The number of the first order that has not been placed. */
  next: number
}

/** A player who places numbered orders for an item of their own, and so repeats the ids of those that a save forgets. */
export interface Buyer {
  readonly name: string
  readonly item: string
  readonly world: string | undefined
  readonly save: MemorySave<Purse>
  /** The number of orders that have ever been attempted. */
  attempted: number
  /** Bounds on how many of the items others have taken from the shop. */
  readonly taken: { least: bigint; most: bigint }
}

export function orderId({ name }: Buyer, number: number): string {
  return `${name}-${number}`
}

/**
 * Checks on one host that a buyer's items are conserved, and that exactly the orders in the save have used their ids
 * (U3). Returns the first fault, which may still go away while the mesh settles.
 */
export function faultOfBuyer(buyer: Buyer, node: MeshNode): string | undefined {
  const { attempted, item, name, save, taken, world } = buyer
  const core = coreOf(node)
  const partition = core.partition(world === undefined ? SHARED_PARTITION : partitionOfWorld(world))
  if (!partition) return undefined
  const where = `on ${node.identity.serverId}`
  const { debts, state } = save.contents ?? { state: { items: STARTING_ITEMS, next: 0 }, debts: [] }
  const [items, next] = [state.items + sumOfDebts(debts), state.next]
  const inShop = node.storage(SHOP, world === undefined ? {} : { world }).visible(item)
  const missing = BigInt(STARTING_ITEMS - items) - inShop
  if (missing < taken.least || missing > taken.most)
    return `${where}, ${name} has ${items} and the shop ${inShop}, after others took ${taken.least} to ${taken.most}`
  for (let number = 0; number < attempted; number++) {
    const isUsed = core.operations(partition).has(SHOP, orderId(buyer, number))
    if (isUsed !== number < next)
      return `${where}, ${orderId(buyer, number)} is ${isUsed ? 'used' : 'free'}, and the save has ${next} orders`
  }
  const duplicate = node.duplicates.list().find(({ operationId }) => operationId.startsWith(`${name}-`))
  return duplicate && `${where}, ${duplicate.operationId} is reported as a duplicate`
}
