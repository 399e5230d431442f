import { InvalidArgumentError } from '../../base/model/errors.js'
import { canonicalItemKey, type ItemKey } from '../../base/model/items/item-key.js'
import type { ItemVocabulary } from '../../base/model/items/item-search.js'
import { checkStorageId, checkWorldId } from '../../base/model/names.js'
import { type CheckpointScope, scopeKey } from '../checkpoints/scope.js'
import { checkActor, type LedgerFilter } from './entry.js'
import { withItemTest } from './item-pattern.js'

/** Most entries that may be asked for as the newest: they are held in memory. */
export const MAX_LIMIT = 100_000

/**
 * Which entries `node.ledger.entries()` gives. Gaps are always among them, since what they hide is unknown.
 */
export interface LedgerOptions {
  /** Only lines about this item, under any name that a rename has given it or taken from it. */
  readonly item?: string | ItemKey
  /** Only lines about items that match this pattern, or hold one that does, as for `MeshNode.holders()`. */
  readonly pattern?: string
  /** Only lines about the storage with exactly this id, even with `loose`. */
  readonly storage?: string
  /** The world of that `storage`. Without one, or with null, it is the shared storage. */
  readonly world?: string | null
  /** Only lines with exactly this `by`. */
  readonly by?: string
  /** Only lines of operations that named this scope, such as `{ player: 'steve' }`, whatever their `by`. */
  readonly scope?: CheckpointScope
  /**
   * Searches as a person would: items and actors match in any case, an item without data matches all of its variants, and the
   * actor `steve` also matches `player:Steve`, as an actor or as a scope. Default false.
   */
  readonly loose?: boolean
  /** With `loose`, takes `by` letter for letter. It still matches a player as an actor or as a scope. Default false. */
  readonly exactBy?: boolean
  /** With `loose`, takes `item` letter for letter, and leaves out its variants. Default false. */
  readonly exactItem?: boolean
  /** Also gives the lines of deals, which have the outcomes 'dealt' and 'undone'. Default false. */
  readonly deals?: boolean
  /** Only entries from this wall time on, in milliseconds since the Unix epoch. */
  readonly sinceMs?: number
  /** Only entries before this wall time. */
  readonly untilMs?: number
  /** Only the newest entries, at most so many: 1 to 100,000. Default: all. */
  readonly limit?: number
  /** Continue with new entries as they are written; default false. */
  readonly follow?: boolean
  /** Ends the iteration. */
  readonly signal?: AbortSignal
}

/** Validated `LedgerOptions`. */
export interface LedgerQuery extends LedgerFilter {
  readonly limit: number | undefined
  readonly follow: boolean
  readonly signal: AbortSignal | undefined
}

/** @throws InvalidArgumentError */
export function checkQuery(options: LedgerOptions, vocabulary: ItemVocabulary = {}): LedgerQuery {
  const { item, storage, by, scope, sinceMs, untilMs, limit, follow = false, loose = false, signal } = options
  if (sinceMs !== undefined && !Number.isFinite(sinceMs))
    throw new InvalidArgumentError('ledger: sinceMs is a time in milliseconds')
  if (untilMs !== undefined && !Number.isFinite(untilMs))
    throw new InvalidArgumentError('ledger: untilMs is a time in milliseconds')
  if (sinceMs !== undefined && untilMs !== undefined && untilMs < sinceMs)
    throw new InvalidArgumentError('ledger: the time range ends before it begins')
  if (limit !== undefined && !(Number.isSafeInteger(limit) && limit >= 1 && limit <= MAX_LIMIT))
    throw new InvalidArgumentError(`ledger: a limit of 1 to ${MAX_LIMIT}`)
  if (typeof follow !== 'boolean') throw new InvalidArgumentError('ledger: follow is true or false')
  if (typeof loose !== 'boolean') throw new InvalidArgumentError('ledger: loose is true or false')
  const { deals = false, exactBy = false, exactItem = false } = options
  for (const [name, flag] of Object.entries({ deals, exactBy, exactItem }))
    if (typeof flag !== 'boolean') throw new InvalidArgumentError(`ledger: ${name} is true or false`)
  const { world } = options
  if (world !== undefined && storage === undefined)
    throw new InvalidArgumentError('ledger: a world says which storage is meant, so name the storage too')
  const ofStorage = world === undefined || world === null ? '' : checkWorldId(world)
  const query = {
    item: item === undefined ? undefined : canonicalItemKey(item, vocabulary.namespace),
    pattern: options.pattern,
    storage: storage === undefined ? undefined : checkStorageId(storage),
    world: storage === undefined ? undefined : ofStorage,
    by: by === undefined ? undefined : checkActor(by),
    scope: scope === undefined ? undefined : scopeKey(scope),
    sinceMs,
    untilMs,
    loose,
    ...(exactBy && { exactBy }),
    ...(exactItem && { exactItem }),
    deals,
    limit,
    follow,
    signal,
  }
  return withItemTest(query, vocabulary)
}
