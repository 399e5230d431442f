import type { ItemCounts, MeshNode, SaveSession, SaveStores } from '../../src/index.js'
import type { Build } from './releases.js'
import { PATIENT } from './servers.js'

/** Logs a player in as the manual of that build does. A player without a save begins with `items`. */
export function logIn(
  { library }: Build,
  node: MeshNode,
  stores: Pick<SaveStores, 'of'>,
  player: string,
  items: ItemCounts,
  options: object = {},
): Promise<SaveSession> {
  return node.saves.open(
    { player },
    {
      ...stores.of(player),
      ...library.PLAYER_OPTIONS,
      ...PATIENT,
      ...library.plainInventory(items),
      ...options,
    },
  )
}
