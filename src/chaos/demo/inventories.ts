import { canonicalItemKey } from '../../base/model/items/item-key.js'
import type { SeededRandom } from '../../base/util/seeded-random.js'
import { BLOCKS, stackSizeOf } from './loot.js'
import type { Activity, PlannedOperation } from './players.js'

/** Where players unload all that they carry. */
export const WAREHOUSE = 'warehouse'
/** Slots of a player, without the hotbar. */
const SLOTS = 27
const FEWEST_SLOTS = 9
const TOOL_SHARE = 0.3
const TOOLS = ['diamond_pickaxe', 'iron_sword', 'bow', 'fishing_rod'] as const

/**
 * A player deposits a whole inventory as one batch: stacks of blocks, and tools with different damage and
 * enchantments.
 */
export function unload(): Activity {
  let inventories = 0
  return (random) => {
    const inventory = ++inventories
    const slots = random.integer(FEWEST_SLOTS, SLOTS)
    return Array.from({ length: slots }, () => ({
      ...slot(random),
      kind: 'deposit',
      storage: WAREHOUSE,
      inventory,
    }))
  }
}

function slot(random: SeededRandom): Pick<PlannedOperation, 'item' | 'amount'> {
  if (random.chance(TOOL_SHARE)) return { item: tool(random), amount: 1 }
  const { item } = random.pick(random.pick(BLOCKS).drops)
  return { item, amount: random.integer(1, stackSizeOf(item)) }
}

function tool(random: SeededRandom): string {
  const damage = random.integer(0, 3)
  const level = random.integer(1, 3)
  return canonicalItemKey(`${random.pick(TOOLS)}[damage=${damage},enchantments={unbreaking:${level}}]`)
}
