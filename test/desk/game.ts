import {
  type ArchivingSaveStores,
  type ItemCounts,
  type LentSaves,
  type MeshNode,
  type PlainInventoryOptions,
  plainInventory,
} from '../../src/index.js'

/** One server of a game whose players have plain inventories. */
export function gameOn(
  node: MeshNode,
  store: ArchivingSaveStores,
  limits: PlainInventoryOptions = {},
  ofSessions: object = {},
) {
  const logIn = async (player: string, kit: ItemCounts = {}, options: object = {}) => {
    const items = { ...kit }
    const all = {
      ...store.of(player),
      ...plainInventory(items, limits),
      ...ofSessions,
      ...options,
    }
    return { items, session: await node.saves.open({ player }, all) }
  }
  const saves: LentSaves = {
    store,
    open: async (scope, options) => (await logIn((scope as { player: string }).player, {}, options)).session,
  }
  return { node, logIn, saves }
}

export async function storedItems(store: ArchivingSaveStores, player: string): Promise<ItemCounts> {
  return (await store.of(player).read<{ state: ItemCounts }>())!.state.state
}
