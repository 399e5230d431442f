import type { ItemTypes, ItemTypesByName } from './item-from-json.js'

const EFFECT: Record<string, ItemTypes> = { duration: 'int', amplifier: 'byte' }
EFFECT.hidden_effect = EFFECT

const TYPES: Record<string, ItemTypes> = {
  attribute_modifiers: 'double',
  consumable: { consume_seconds: 'float' },
  damage: 'int',
  dyed_color: 'int',
  enchantable: 'int',
  enchantments: 'int',
  food: { nutrition: 'int', saturation: 'float' },
  map_color: 'int',
  map_id: 'int',
  max_damage: 'int',
  max_stack_size: 'int',
  ominous_bottle_amplifier: 'int',
  potion_contents: { custom_color: 'int', custom_effects: EFFECT },
  repair_cost: 'int',
  stored_enchantments: 'int',
  suspicious_stew_effects: { duration: 'int' },
  tool: { default_mining_speed: 'float', damage_per_block: 'int', rules: { speed: 'float' } },
  use_cooldown: { seconds: 'float' },
  written_book_content: { generation: 'int' },
}
const STACK = { count: 'int', components: TYPES } as const
TYPES.bundle_contents = STACK
TYPES.charged_projectiles = STACK
TYPES.container = { slot: 'int', item: STACK }

/**
 * The types of the numbers in Minecraft's own components, for `itemFromJson` and `itemToJson`. It omits what differs
 * between versions, and what plugins keep in `custom_data`. Add your own: `{ ...MINECRAFT_TYPES, custom_data: {
 * coins: 'long' } }`.
 */
export const MINECRAFT_TYPES: ItemTypesByName = TYPES
