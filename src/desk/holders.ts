import { AbortedError, InvalidArgumentError, NotRunningError, SaveTooNewError } from '../base/model/errors.js'
import { ItemSearch } from '../base/model/items/item-search.js'
import { requireKnownOptions } from '../base/model/options.js'
import { jsonSafe } from '../base/util/json-safe.js'
import { nextTurn } from '../base/util/next-turn.js'
import { inSlices, SLICE_MS } from '../base/util/slices.js'
import type { SaveKind } from '../saves/core/store-uses.js'
import type { IdentifiedSave } from '../saves/writing/save-archive.js'
import type { DeskHost, Holding } from './desk-host.js'
import { checkLentSaves, type LentChunks, type LentSaves, type SavedStack } from './lent-saves.js'
import { allOf, type HeldItems, SaveReader } from './save-reader.js'

export const MAX_HOLDERS = 1_000

/** Options of `MeshNode.holders()`. */
export interface HolderOptions {
  /** Only the storages whose id begins with this text. It does not limit the saves. */
  readonly prefix?: string | undefined
  /** How many holders to return, from 1 to 1,000. The default is 10. */
  readonly limit?: number | undefined
  /** If this has a `store`, the players' stored saves are ranked too. */
  readonly saves?: LentSaves | undefined
  /** Ends the search, which then rejects with AbortedError. */
  readonly signal?: AbortSignal | undefined
}

/** A storage or a player that has items which match a pattern. */
export interface RankedHolder {
  /** Whether the items are in a storage or in a player's save. */
  readonly kind: 'storage' | 'player'
  /** The id of the storage or of the player. */
  readonly id: string
  /** The world of a storage that belongs to one. */
  readonly world: string | undefined
  /** How many, including those inside other items, and after a player's debts. */
  readonly quantity: bigint
}

export type Place = Omit<RankedHolder, 'quantity'>

/** The result of `MeshNode.holders()`. */
export interface HolderRanking {
  /** The largest first, and equal ones by their ids. */
  readonly holders: readonly RankedHolder[]
  /** How many holders there are, whatever the limit. */
  readonly count: number
  /** What all of them have together. */
  readonly total: bigint
  /** How many storages and saves are missing because they are damaged, or because `itemsOf` has thrown. */
  readonly unreadable: number
}

/** Keeps only the leading holders, so that a ranking needs no memory for the others. */
class Ranking {
  readonly holders: RankedHolder[] = []
  count = 0
  total = 0n

  constructor(private readonly limit: number) {}

  add(holder: RankedHolder): void {
    const { id, quantity } = holder
    if (quantity <= 0n) return
    this.count += 1
    this.total += quantity
    const isAhead = (other: RankedHolder) =>
      other.quantity > quantity || (other.quantity === quantity && other.id <= id)
    const position = this.holders.findLastIndex(isAhead) + 1
    if (position >= this.limit) return
    this.holders.splice(position, 0, holder)
    this.holders.splice(this.limit)
  }
}

/** @throws as `MeshNode.holders` */
export async function rankHolders(
  host: DeskHost,
  pattern: string,
  options: HolderOptions,
): Promise<HolderRanking> {
  requireKnownOptions('holders', options, { prefix: true, limit: true, saves: true, signal: true })
  const { limit = 10, prefix = '', saves = {}, signal } = options
  if (typeof prefix !== 'string')
    throw new InvalidArgumentError("holders: prefix must be a text, such as 'bank:'")
  if (!(Number.isInteger(limit) && limit >= 1 && limit <= MAX_HOLDERS))
    throw new InvalidArgumentError(`holders: a limit of 1 to ${MAX_HOLDERS} expected`)
  checkLentSaves('holders', saves)
  host.requireWorldsLoaded()
  const search = new ItemSearch(pattern, host.vocabulary)
  const ranking = new Ranking(limit)
  const requireWanted = whileWanted(host, signal)
  requireWanted()

  let storage: Place | undefined
  let inStorage = 0n
  const turnTo = (next: Place | undefined) => {
    if (storage) ranking.add({ ...storage, quantity: inStorage })
    storage = next
    inStorage = 0n
  }
  let unreadable = await scanStoredItems(host, requireWanted, (place, item, quantity) => {
    if (place !== storage) turnTo(place)
    if (place?.id.startsWith(prefix)) inStorage += search.countIn(item) * quantity
  })
  turnTo(undefined)
  let failure: unknown
  const read = await scanSaves(host, saves, {
    kind: 'player',
    requireWanted,
    mayMatch: (item) => search.mayBeIn(item),
    onSave: (id, held) => {
      const quantity = held.reduce((sum, { amount, text }) => sum + search.countIn(text) * amount, 0n)
      ranking.add({ kind: 'player', id, world: undefined, quantity })
    },
    onUnreadable: (_save, error) => {
      unreadable += 1
      failure ??= error
    },
  })
  // If no save can be read, the fault is in `itemsOf` and not in the saves.
  if (failure !== undefined && read === 0) throw failure
  const { count, holders, total } = ranking
  return jsonSafe({ holders: holders.map(jsonSafe), count, total, unreadable })
}

/** Returns what ends a scan by throwing AbortedError or NotRunningError. */
export function whileWanted(host: DeskHost, signal: AbortSignal | undefined): () => void {
  return () => {
    if (signal?.aborted) throw new AbortedError('the search for holders was aborted')
    if (host.stopping) throw new NotRunningError('the node has stopped')
  }
}

/**
 * Visits the items of each storage one after another, all with the same object as their place. Items in transit have no place.
 * Returns the number of damaged storages.
 */
export async function scanStoredItems(
  host: DeskHost,
  requireWanted: () => void,
  visit: (place: Place | undefined, item: string, quantity: bigint) => void,
): Promise<number> {
  let scanned: Holding['place']
  let place: Place | undefined
  let damaged = 0
  const onDamaged = () => {
    damaged += 1
  }
  await inSlices(host.environment, host.holdings(onDamaged), (holding) => {
    if (holding.place !== scanned) {
      requireWanted()
      scanned = holding.place
      place = scanned && { kind: 'storage', id: scanned.storage, world: scanned.world }
    }
    if (holding.quantity > 0) visit(place, holding.item, BigInt(holding.quantity))
  })
  requireWanted()
  return damaged
}

export interface SaveScan {
  readonly kind: SaveKind
  /** The id of a save that is not read. */
  readonly skipped?: string
  mayMatch(item: string): boolean
  /** Gets the items and debts of a save, as far as they may match. */
  onSave(id: string, held: readonly HeldItems[]): void
  /** Gets a save that is damaged, or whose items cannot be listed. */
  onUnreadable(save: IdentifiedSave, error?: unknown): void
  requireWanted(): void
}

/** Visits each save of a store, if one is lent, and returns how many it has read. */
export async function scanSaves(
  host: DeskHost,
  saves: Partial<LentChunks> | LentSaves,
  { kind, mayMatch, onSave, onUnreadable, requireWanted, skipped }: SaveScan,
): Promise<number> {
  const { clock, scheduler } = host.environment
  const reader = new SaveReader(host.saves.itemParts, saves)
  const isWanted = ({ item }: SavedStack) => typeof item !== 'string' || mayMatch(item)
  let read = 0
  let untilMs = clock.monotonicMs() + SLICE_MS
  for await (const stored of saves.store?.readAll() ?? []) {
    const { id, save } = stored
    requireWanted()
    if (id === skipped) continue
    try {
      if (save) {
        onSave(id, allOf(reader.read(save.state, `${kind}:${id}`, isWanted)))
        read += 1
      } else onUnreadable(stored)
    } catch (error) {
      // An updated server can read this save, so nothing may be decided without it.
      if (error instanceof SaveTooNewError) throw error
      onUnreadable(stored, error)
    }
    if (clock.monotonicMs() < untilMs) continue
    await nextTurn(scheduler)
    untilMs = clock.monotonicMs() + SLICE_MS
  }
  return read
}
