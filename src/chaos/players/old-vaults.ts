import type { SeededRandom } from '../../base/util/seeded-random.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { type Items, PLAYER_ITEMS } from '../core/history/plays.js'
import { COIN } from './habits.js'

/** Players take single coins, so no run can empty a vault. */
const CONTENTS: Items = { [COIN]: 1_000_000, [`${PLAYER_ITEMS}heirloom`]: 1, [`${PLAYER_ITEMS}ore`]: 64 }
const VAULTS_A_FLUSH = 1_000
const FLUSH_MS = 60_000

const nameOf = (index: number) => `vault:old${index}`

/** Fills the vaults of players who are offline, which a new server has to load. */
export async function fillOldVaults(node: MeshNode, count: number): Promise<void> {
  for (let index = 0; index < count; index++) {
    const vault = node.storage(nameOf(index))
    for (const [item, amount] of Object.entries(CONTENTS)) vault.deposit(item, amount)
    if ((count - 1 - index) % VAULTS_A_FLUSH === 0) await node.flush('QUORUM', { timeoutMs: FLUSH_MS })
  }
}

export function pickOldVault(random: SeededRandom, count: number): string {
  return nameOf(random.integer(0, count - 1))
}

export function itemsInOldVaults(count: number): Items {
  return Object.fromEntries(Object.entries(CONTENTS).map(([item, amount]) => [item, amount * count]))
}
