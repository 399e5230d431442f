import { InvalidArgumentError } from '../../base/model/errors.js'
import { checkPlayerId, checkWorldId } from '../../base/model/names.js'

/** The unit that a game saves and loads atomically: a world, or a player with the inventory. */
export type CheckpointScope = { readonly world: string } | { readonly player: string }

/** The most scopes that one operation may name. A trade between two players in a world needs three. */
export const MAX_SCOPES_OF_OPERATION = 8
/** The maximum length of a scope's key, in UTF-16 code units. */
export const MAX_SCOPE_LENGTH = 7 + 128

/**
 * The key of a scope: `world:…` or `player:…`.
 * @throws InvalidArgumentError
 */
export function scopeKey(scope: CheckpointScope): string {
  if (typeof scope === 'object' && scope !== null && Object.keys(scope).length === 1) {
    if ('world' in scope) return `world:${checkWorldId(scope.world)}`
    if ('player' in scope) return `player:${checkPlayerId(scope.player)}`
  }
  throw new InvalidArgumentError("scope: { world: 'overworld' } or { player: 'steve' } expected")
}

/**
 * The distinct keys of the scopes that an operation names.
 * @throws InvalidArgumentError
 */
export function scopeKeys(scopes: CheckpointScope | readonly CheckpointScope[]): readonly string[] {
  const all = Array.isArray(scopes) ? (scopes as readonly CheckpointScope[]) : [scopes as CheckpointScope]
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
