import { InvalidArgumentError } from '../../base/model/errors.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'
import type { LockedItems } from '../../base/model/shortfall.js'
import { Heap } from '../../base/util/heap.js'
import { checkPageOptions, DEFAULT_PAGE_SIZE, type PageOptions } from '../../consensus/registry/pages.js'
import { narrowQuantity } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import { checkReadOptions, type ReadOptions } from '../levels/fresh-reads.js'
import { ITEM_FILTER, type ItemFilter, type ItemTest } from './item-filter.js'
import type { ItemQuantity } from './storage-host.js'

/** Which items to list, in which order, and which page of them. */
export interface ItemQuery extends ItemFilter, PageOptions, Partial<ReadOptions> {
  /** 'key' (default): by canonical key. 'quantity': the largest quantity first. */
  readonly sort?: 'key' | 'quantity'
  /** Reverses the sort order. Default false. */
  readonly reverse?: boolean
  /** The `previous` of a page, to get the page before it. It cannot be combined with `after`. */
  readonly before?: string | undefined
}

/** An item on a page, with what a chest window needs to draw it. */
export interface ListedItem extends ItemQuantity {
  /** How many this server can take without borrowing rights. The take of an unsaved insertion may still wait for its save. */
  readonly available: bigint
  /** The part of the quantity that even borrowing would not bring now, as when a server is away. Absent if there is none. */
  readonly locked?: LockedItems
  /** The item's full canonical text. It equals `item`, except that the key of a large item is only a hash. */
  readonly text: string
}

/** One page of the items of a storage. */
export interface ItemPage {
  /** At most `limit` items, as they are now. */
  readonly entries: readonly ListedItem[]
  /** The cursor to pass as `after` to get the next page, or undefined on the last page. */
  readonly next: string | undefined
  /** Pass it as `before` to get the previous page. It is undefined on the first page. */
  readonly previous: string | undefined
  /** How many kinds of items match the query, on all pages together. */
  readonly total: number
  /** How many of them come before this page. */
  readonly offset: number
  /** Set while this server is still loading. The page may then lack items, or show some that have been taken. */
  readonly incomplete?: true
}

type Freshness = { readonly [Name in keyof ReadOptions]?: ReadOptions[Name] | undefined }

/** The fields by which items are sorted. */
export interface ItemPlace {
  readonly key: string
  readonly quantity: Quantity
  /** In a search, the item's cached searchable text. */
  readonly text?: string
}

/** A position in the order. It lies between the place and the next page, unless that page `includes` the place. */
export interface Cursor extends ItemPlace {
  readonly includes?: boolean
}

/** Negative when the left one comes first. */
type Order = (left: ItemPlace, right: ItemPlace) => number

const ITEM_QUERY: OptionNames<ItemQuery> = {
  ...ITEM_FILTER,
  sort: true,
  reverse: true,
  limit: true,
  after: true,
  before: true,
  level: true,
  timeoutMs: true,
  signal: true,
}
const SORTS: readonly unknown[] = ['key', 'quantity']

/**
 * Items scanned per turn of the event loop. A turn stays well below a millisecond, even when item data is parsed.
 */
const ITEMS_A_TURN = 500
const READ_ITEMS_A_TURN = 50
/** Items of a page that are sorted and described per turn of the event loop. */
export const LISTED_A_TURN = 50

/** @throws InvalidArgumentError */
export function checkItemQuery(query: ItemQuery) {
  requireKnownOptions('list', query, ITEM_QUERY)
  checkPageOptions(query)
  const { sort = 'key', reverse = false, limit = DEFAULT_PAGE_SIZE, after, before } = query
  if (after !== undefined && before !== undefined)
    throw new InvalidArgumentError('list: give `after` or `before`, not both')
  if (!SORTS.includes(sort))
    throw new InvalidArgumentError(`list: no order ${String(sort)}; ${SORTS.join(', ')}`)
  if (typeof reverse !== 'boolean') throw new InvalidArgumentError('list: reverse is true or false')
  return {
    order: orderOf(sort, reverse),
    limit,
    after:
      after === undefined ? undefined : readCursor(after, 'after: the `next` of the page before expected'),
    before:
      before === undefined ? undefined : readCursor(before, 'before: the `previous` of a page expected'),
    read: freshness(query),
  }
}

/** Extracts and validates the options for a read at a consistency level. @throws InvalidArgumentError */
export function freshness({ level = 'LOCAL', timeoutMs, signal }: Freshness): ReadOptions {
  const options = { level, ...(timeoutMs !== undefined && { timeoutMs }), ...(signal && { signal }) }
  checkReadOptions(options)
  return options
}

/** A page as positions in the order, before its items are described. */
export interface Selection {
  readonly places: readonly ItemPlace[]
  readonly total: number
  readonly offset: number
}

/** Selects the page that a query asks for. `scan` starts a pass over the storage. */
export async function selectPage(
  scan: () => Iterable<ItemPlace>,
  { order, after, before, limit }: Omit<ReturnType<typeof checkItemQuery>, 'read'>,
  test: ItemTest | undefined,
  pause: () => Promise<void>,
): Promise<Selection> {
  if (before) {
    const backwards: Order = (left, right) => order(right, left)
    const found = await firstPlaces(scan(), { order: backwards, after: before, count: limit }, test, pause)
    const offset = found.total - found.offset - found.places.length
    // A window should not show a half-empty first page, so going back to the start gives the ordinary first page.
    if (offset > 0) return { places: found.places.toReversed(), total: found.total, offset }
  }
  return firstPlaces(scan(), { order, after, count: limit }, test, pause)
}

/**
 * Returns the first `count` items that sort after `after`. It makes a single pass with a bounded heap, so a million
 * items are never sorted in full. `pause` yields to the event loop.
 */
export async function firstPlaces(
  items: Iterable<ItemPlace>,
  {
    order,
    after,
    count,
  }: { readonly order: Order; readonly after: Cursor | undefined; readonly count: number },
  test: ItemTest | undefined,
  pause: () => Promise<void>,
): Promise<Selection> {
  /** The item that sorts last is at the top of the heap. */
  const kept = new Heap<ItemPlace>((left, right) => order(left, right) > 0)
  const aTurn = test?.readsData ? READ_ITEMS_A_TURN : ITEMS_A_TURN
  /** The keys in the heap, tracked because the scan may meet an item twice. */
  const keys = new Set<string>()
  const take = () => {
    const last = kept.pop()
    if (last) keys.delete(last.key)
    return last
  }
  let looked = 0
  let total = 0
  let offset = 0
  for (const place of items) {
    if (++looked % aTurn === 0) await pause()
    if (test?.matches(place.key, place.text) === false) continue
    total += 1
    if (after && order(place, after) <= (after.includes ? -1 : 0)) {
      offset += 1
      continue
    }
    if (kept.size === count && order(place, kept.peek()!) >= 0) continue
    if (keys.has(place.key)) {
      total -= 1
      continue
    }
    if (kept.size === count) take()
    kept.push(place)
    keys.add(place.key)
  }
  const places: ItemPlace[] = []
  for (let last = take(); last; last = take()) {
    places.push(last)
    if (places.length % LISTED_A_TURN === 0) await pause()
  }
  return { places: places.reverse(), total, offset }
}

function orderOf(sort: 'key' | 'quantity', reverse: boolean): Order {
  const before = reverse ? 1 : -1
  const byKey: Order = (left, right) => (left.key < right.key ? before : left.key > right.key ? -before : 0)
  if (sort === 'key') return byKey
  return (left, right) => {
    if (left.quantity === right.quantity) return byKey(left, right)
    return left.quantity > right.quantity ? before : -before
  }
}

/** Encodes a keyset cursor, which marks the start of the next page even if the storage changes in between. */
export function cursorOf({ includes, key, quantity }: Cursor): string {
  return Buffer.from(JSON.stringify([String(quantity), key, ...(includes ? [true] : [])])).toString(
    'base64url',
  )
}

function readCursor(text: string, expected: string): Cursor {
  try {
    const [quantity, key, includes] = JSON.parse(Buffer.from(text, 'base64url').toString())
    if (typeof key === 'string')
      return { key, quantity: narrowQuantity(BigInt(quantity)), includes: includes === true }
  } catch {
    // Fall through to the error below.
  }
  throw new InvalidArgumentError(expected)
}
