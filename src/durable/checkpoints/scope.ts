import { InvalidArgumentError } from '../../base/model/errors.js'
import { checkPlayerId, checkWorldId } from '../../base/model/names.js'

/** The unit that a game saves and loads atomically: a chunk, or a player with the inventory. */
export type CheckpointScope = { readonly world: string } | { readonly player: string }

/** The most scopes that one operation may name. A trade between two players in a chunk needs three. */
export const MAX_SCOPES_OF_OPERATION = 8
/** The maximum length of a scope's key, in UTF-16 code units. */
export const MAX_SCOPE_LENGTH = 7 + 128

/** The most scopes of a kind whose keys are remembered. When the table is full, it starts afresh. */
const MAX_REMEMBERED = 4_096

/**
 * A server's operations name the same few hundred scopes again and again. A remembered key needs no check, maps need
 * not hash it again, and all operations in the undo log share it.
 */
class KeyLists {
  /** The keys of recently named scopes. It is cleared at 4,096. */
  private readonly byId = new Map<string, readonly [key: string]>()

  constructor(private readonly keyOf: (id: string) => string) {}

  of(id: string): readonly [key: string] {
    const known = this.byId.get(id)
    if (known !== undefined) return known
    const list = [this.keyOf(id)] as const
    if (this.byId.size === MAX_REMEMBERED) this.byId.clear()
    this.byId.set(id, list)
    return list
  }
}

const worldKeys = new KeyLists((id) => `world:${checkWorldId(id)}`)
const playerKeys = new KeyLists((id) => `player:${checkPlayerId(id)}`)

/**
 * The key of a scope: `world:…` or `player:…`.
 * @throws InvalidArgumentError
 */
export function scopeKey(scope: CheckpointScope): string {
  return keyListOf(scope)[0]
}

function keyListOf(scope: CheckpointScope): readonly [key: string] {
  if (typeof scope === 'object' && scope !== null && Object.keys(scope).length === 1) {
    if ('world' in scope) return worldKeys.of(scope.world)
    if ('player' in scope) return playerKeys.of(scope.player)
  }
  throw new InvalidArgumentError("scope: { world: 'overworld' } or { player: 'steve' } expected")
}

/**
 * The distinct keys of the scopes that an operation names.
 * @throws InvalidArgumentError
 */
export function scopeKeys(scopes: CheckpointScope | readonly CheckpointScope[]): readonly string[] {
  if (!Array.isArray(scopes)) return keyListOf(scopes as CheckpointScope)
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
