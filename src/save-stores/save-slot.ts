import { MOVED } from '../saves/core/save-mark.js'
import type { LoginReadContext, MarkSwap, StoredSave } from '../saves/save-options.js'
import type { RawSave } from '../saves/writing/save-archive.js'
import type { FoundRecord } from './identity/store-records.js'

/**
 * A tombstone, which replaces a deleted save where it cannot be removed safely. The stores read it as no save. To an
 * earlier version it looks like a save that has moved, which is refused.
 */
export const DELETED = { state: null, mark: `${MOVED}deleted` } as const
/** The most characters of an id. In UTF-8 they fit into the 767 bytes that every row format of InnoDB allows for a key. */
export const MAX_ID_LENGTH = 255
const PAGE_SIZE = 1_000
/** Receiving a page of whole saves must not hold up the game's tick. */
const PAGE_SIZE_WITH_STATES = 200

/** A save with its state as JSON, in which NUL and lone surrogates are escaped. */
export interface SerialisedSave {
  readonly json: string
  readonly mark: string
}

export interface ListedSave {
  /** See `IdentifiedSave`. */
  readonly isIdLost?: true
  readonly id: string
  readonly mark: string | null
  /** Parses the state, if the listing was asked for states. @throws SaveDamagedError */
  readonly state: () => unknown
}

export interface ReadContext extends LoginReadContext {
  readonly signal: AbortSignal
  /** Whether the read must fail on a read-only server, whose saves may be outdated. */
  readonly needsPrimary: boolean
  /** Is called if the statement that has read the save has also read the identity of its store. */
  readonly foundIdentity?: (record: FoundRecord) => void
}

/**
 * The place of one save: a compare-and-swap register whose version is the save's *mark*. Expecting null matches a save
 * without a mark.
 */
export interface SaveSlot {
  /** @throws SaveDamagedError */
  read(context: ReadContext): Promise<StoredSave<unknown> | undefined>
  /** Stores the save durably if the stored mark is the expected one, and returns whether it did. Null also matches no save. */
  swap(expected: string | null, save: SerialisedSave, signal: AbortSignal): Promise<boolean>
  /** As `ClaimSave`. A store lacks it if it cannot do that in one request. */
  readonly claim?: ((swap: MarkSwap, signal: AbortSignal) => Promise<string | undefined>) | undefined
  /** Removes the save durably if its mark is the expected one, and returns whether it did. */
  remove(expected: string | null, signal: AbortSignal): Promise<boolean>
}

/** A place in a store itself, as opposed to one that also looks into former stores. */
export interface OwnSlot extends SaveSlot {
  readRaw(signal: AbortSignal): Promise<RawSave | undefined>
}

export function isMoved(save: Pick<ListedSave, 'mark'> | undefined): boolean {
  return String(save?.mark).startsWith(MOVED)
}

/** Walks a table in the order of its ids, and holds no connection while the caller works. */
export async function* pagesOf<Row extends Pick<ListedSave, 'id'>>(
  withStates: boolean,
  pageAfter: (id: string, limit: number) => Promise<readonly Row[]>,
): AsyncIterable<Row> {
  const limit = withStates ? PAGE_SIZE_WITH_STATES : PAGE_SIZE
  for (let after = ''; ; ) {
    const page = await pageAfter(after, limit)
    yield* page
    if (page.length < limit) return
    after = page.at(-1)!.id
  }
}
