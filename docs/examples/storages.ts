// The recipes of docs/guide/recipes.md for a vault, a chest and a shop.
import type { SaveSession } from 'silo-mesh/server'

export async function visitVault(session: SaveSession, vaultId: string) {
  const vault = session.storage(vaultId) // Any name, such as 'guild:miners'.
  const stored = vault.insert('emerald', 64) // What the player has and what fits, within the tick.
  const taken = await vault.take('emerald', 4) // What there is and what fits.

  const window = new AbortController()
  await vault.preload({ signal: window.signal }) // The player opens the vault,
  window.abort() // and closes it.
  return { stored, taken }
}

export async function onClick(session: SaveSession, side: 'inventory' | 'chest', item: string) {
  const chest = session.storage('guild')
  try {
    const moved = side === 'chest' ? await chest.take(item, 64, { timeoutMs: 500 }) : chest.insert(item, 64)
    return moved.shortfall ? `moved ${moved.amount}: ${moved.shortfall.message}` : `moved ${moved.amount}`
  } catch (error) {
    return `the chest cannot be used now: ${error}` // For example, the database is away.
  }
}

export function buyDiamond(session: SaveSession) {
  return session.storage('shop').trade([
    { item: 'emerald', insert: 5, storage: 'till' },
    { item: 'diamond', take: 1 },
  ])
}
