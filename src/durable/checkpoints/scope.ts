import { InvalidArgumentError } from '../../base/model/errors.js'
import { checkPlayerId, checkWorldId } from '../../base/model/names.js'

/** The unit that a game saves and loads atomically: a world, or a player with the inventory. */
export type CheckpointScope = { readonly world: string } | { readonly player: string }

/** The most scopes that one operation may name. A trade between two players in a world needs three. */
export const MAX_SCOPES_OF_OPERATION = 8
/** The maximum length of a scope's key, in UTF-16 code units. */
export const MAX_SCOPE_LENGTH = 7 + 128

const worldKey = rememberingLast((id) => `world:${checkWorldId(id)}`)
const playerKey = rememberingLast((id) => `player:${checkPlayerId(id)}`)

/** Consecutive operations mostly name one scope. A reused key needs no check, and maps need not hash it again. */
function rememberingLast(keyOf: (id: string) => string): (id: string) => string {
  let last: { readonly id: string; readonly key: string } | undefined
  return (id) => {
    if (last === undefined || last.id !== id) last = { id, key: keyOf(id) }
    return last.key
  }
}

/**
 * The key of a scope: `world:…` or `player:…`.
 * @throws InvalidArgumentError
 */
export function scopeKey(scope: CheckpointScope): string {
  if (typeof scope === 'object' && scope !== null && Object.keys(scope).length === 1) {
    if ('world' in scope) return worldKey(scope.world)
    if ('player' in scope) return playerKey(scope.player)
  }
  throw new InvalidArgumentError("scope: { world: 'overworld' } or { player: 'steve' } expected")
}

/**
 * The distinct keys of the scopes that an operation names.
 * @throws InvalidArgumentError
 */
export function scopeKeys(scopes: CheckpointScope | readonly CheckpointScope[]): readonly string[] {
  if (!Array.isArray(scopes)) return [scopeKey(scopes as CheckpointScope)]
  const all = scopes as readonly CheckpointScope[]
  if (all.length === 0 || all.length > MAX_SCOPES_OF_OPERATION)
    throw new InvalidArgumentError(`scope: 1 to ${MAX_SCOPES_OF_OPERATION} scopes expected`)
  return [...new Set(all.map(scopeKey))]
}

/** The inverse of `scopeKey`. */
export function scopeOfKey(key: string): CheckpointScope {
  const end = key.indexOf(':')
  const id = key.slice(end + 1)
  return key.startsWith('world:') ? { world: id } : { player: id }
}
