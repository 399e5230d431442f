import { ConflictError, InvalidArgumentError, SaveDamagedError } from '../base/model/errors.js'
import { requireKnownOptions } from '../base/model/options.js'
import type { Environment } from '../base/ports/environment.js'
import { strictJson } from '../base/util/strict-json.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import type { Spelling } from '../saves/core/spellings.js'
import type { OpenedStore, ProbedStore, StoreTokens } from '../saves/core/store-uses.js'
import { type JointSave, withJointSave } from '../saves/groups/joint-store.js'
import { shelve } from '../saves/offline/lent-stores.js'
import type {
  ClaimSave,
  FormerStore,
  NewSave,
  SaveCallContext,
  SaveWriteContext,
  StoredSave,
} from '../saves/save-options.js'
import type { SaveArchive } from '../saves/writing/save-archive.js'
import { collectingEarlier } from '../saves/writing/save-archive.js'
import { carryingOver, findUnmoved } from './carry-over.js'
import { deleteSave } from './delete-save.js'
import type { Originals } from './earlier/copy-writer.js'
import { EarlierSaves, type EarlierSavesPorts } from './earlier/earlier-saves.js'
import type { Retention } from './earlier/retention.js'
import { memoryHistory, type SaveHistory } from './earlier/save-history.js'
import { type FoundRecord, identify, probedStore, type StoreRecords } from './identity/store-records.js'
import { findOtherSpelling, otherSpellingsOf } from './other-spellings.js'
import {
  DELETED,
  isMoved,
  type ListedSave,
  MAX_ID_LENGTH,
  type ReadContext,
  type SaveSlot,
} from './save-slot.js'

/** PostgreSQL cannot store NUL, and UTF-8 turns all lone surrogates into one character, which would merge their ids. */
const UNSTORABLE = /[\0\p{Surrogate}]/u

/**
 * The callbacks of a store that holds any state that JSON can. Calls use the first signature of each. TypeScript infers
 * from the last, which mentions no state, so that the type of a session's state follows from its `snapshot`.
 */
export interface AnyStateStore<WriteArguments extends unknown[]> {
  /** As `SaveStore.read`. */
  readonly read: {
    <State>(context?: SaveCallContext): Promise<StoredSave<State> | undefined>
    (): Promise<unknown>
  }
  /** As `SaveStore.write`. */
  readonly write: {
    (save: NewSave<unknown>, ...rest: WriteArguments): Promise<void>
    (save: never, ...rest: WriteArguments): Promise<void>
  }
}

/** The store of one save. Its `write` throws a ConflictError unless the stored mark equals `replaces`. */
export interface SwappingStore extends AnyStateStore<[context: SaveWriteContext & Partial<SaveCallContext>]> {
  /** As `SaveStore.comparesAndSwaps`. */
  readonly comparesAndSwaps: true
}

/** The options of `SaveStores.of()`. */
export interface SaveStoreOptions {
  /**
   * Where the game used to keep this save, such as `saveFile(path)`. That save is loaded while the new store has none. The
   * first write then labels it as moved, so that a server which still uses it refuses the login.
   * That label is a second write, which a crash or a read-only store can prevent. To move saves back, swap the two
   * stores, but first delete the former copies whose mark lacks the prefix `moved:`, because they would be loaded
   * although they are outdated.
   */
  readonly from?: FormerStore | undefined
}

/** Many saves in one table, in one folder or in memory. Make it once, when the game starts. */
export interface SaveStores {
  /**
   * Returns the store of one save; spread it into the options of `Saves.open()`. An id has 1 to 255 characters, and is
   * compared exactly.
   * A wrapper around its `read` must pass its argument on, because the store reports its identity through it.
   * @throws InvalidArgumentError
   */
  of(id: string, options?: SaveStoreOptions): SwappingStore
}

/** The stores of the package, which can also list and delete their saves. */
export interface ManagedSaveStores extends SaveStores {
  /**
   * Yields the id of every save once, in no particular order. A save that has moved to another store is left out, and one
   * that is made or deleted meanwhile may be.
   * A folder also lists the `<id>.json` files of `saveFile`. Like a `read()` without arguments, this accepts a
   * read-only database.
   */
  list(options?: Partial<SaveCallContext>): AsyncIterable<string>
  /**
   * Deletes a save with its debts, its earlier saves and its former copies, so that the next login is a first one. Pass the same `from` as
   * to `of`. Resolves to false if there was nothing to delete.
   * That store must be writable. If a row is deleted by hand and its former copy stays, logins fail with
   * SaveDamagedError until this is called. A damaged save is refused, because it might be open. Without access to the
   * table of earlier saves, the call fails if `keepEarlier` is on, and otherwise warns.
   * @throws SaveInUseError if the save was not closed; ConflictError if it carries the mark of a server that has yet to
   * reconcile it; SaveDamagedError, InvalidArgumentError
   */
  delete(id: string, options?: SaveStoreOptions & Partial<SaveCallContext>): Promise<boolean>
}

/** The stores of the package, which also serve a support desk. */
export interface ArchivingSaveStores extends ManagedSaveStores, Omit<SaveArchive, 'of'> {}

/** All that a kind of store has to implement. */
interface StoreKind extends Originals {
  /** The default is the real one. */
  readonly environment?: Environment
  /** The time in which copies are made, if it is not that of `environment`. */
  readonly timeOfCopies?: EarlierSavesPorts | undefined
  /**
   * The save's address for an atomic write of several saves. Former stores play no part, since the login has moved the
   * save here by then.
   */
  jointOf(id: string): Pick<JointSave, 'address' | 'store'>
  readonly records: StoreRecords
  readonly tokens?: StoreTokens
  readonly history: SaveHistory | undefined
  readonly retention: Retention | undefined
  list(signal: AbortSignal, withStates: boolean): AsyncIterable<ListedSave> | Iterable<ListedSave>
  /** Where to look for a save to carry over, if the game names no `from`. */
  formerStoresOf?(id: string): FormerStore[]
}

type DescribeStore = (signal: AbortSignal, found?: FoundRecord) => Promise<OpenedStore>

const PROBED = new WeakMap<ArchivingSaveStores, ProbedStore>()
const CLAIMS = new WeakMap<object, { readonly claim: ClaimSave; readonly original: SwappingStore }>()
const EARLIER_SAVES = new WeakMap<ArchivingSaveStores, EarlierSaves>()

const signalOf = (context?: Partial<SaveCallContext>) => context?.signal ?? new AbortController().signal

/** Adds what all stores have in common to their slots: the checks of arguments, JSON, the carry-over and earlier saves. */
export function saveStores(kind: StoreKind): ArchivingSaveStores {
  const { formerStoresOf = () => [], list, records, retention, history = memoryHistory(), slotOf } = kind
  const { environment = createRealEnvironment() } = kind
  const earlier = new EarlierSaves(kind.timeOfCopies ?? environment, history, kind, retention)
  const probed = kind.tokens && probedStore(records, kind.tokens)
  async function* present(call: string, options: Partial<SaveCallContext>, withStates: boolean) {
    requireKnownOptions(call, options, { signal: true })
    const signal = signalOf(options)
    for await (const save of list(signal, withStates)) {
      signal.throwIfAborted()
      if (!isMoved(save)) yield save
    }
  }
  const slotWith = (id: string, formerStores: readonly FormerStore[]) =>
    formerStores.length > 0 ? carryingOver(id, slotOf(id), formerStores) : slotOf(id)
  const spellingOf = (id: string): Spelling | undefined => {
    if (otherSpellingsOf(id).length === 0) return undefined
    const slotOfOther = (other: string) => slotWith(other, formerStoresOf(other))
    return { id, findOther: (signal) => findOtherSpelling(id, slotOfOther, signal) }
  }
  const stores: ArchivingSaveStores = {
    of(id, options = {}) {
      checkId(id)
      requireKnownOptions('of', options, { from: true })
      const from = checkFrom('of', options)
      const traits = {
        hasFormer: from !== undefined,
        findUnmoved: from && ((signal: AbortSignal) => findUnmoved(from, signal)),
        keepsEarlier: retention !== undefined,
        probed,
        spelling: spellingOf(id),
      }
      const describe = async (signal: AbortSignal, found?: FoundRecord) => ({
        ...(await identify(environment, records, signal, found)),
        ...traits,
      })
      const slot = slotWith(id, from ? [from] : formerStoresOf(id))
      const store = storeOf(id, slot, earlier, describe)
      if (slot.claim)
        CLAIMS.set(store, { claim: identifyingClaim(slot.claim, describe), original: { ...store } })
      const stored: JointSave['stored'] = (save, moment) => earlier.stored(id, save, moment)
      withJointSave(store.write, { ...kind.jointOf(id), stored })
      return shelve(store, { id, of: stores.of })
    },
    async *list(options = {}) {
      for await (const { id } of present('list', options, false)) yield id
    },
    async *readAll(options = {}) {
      for await (const listed of present('readAll', options, true))
        yield { id: listed.id, ...(listed.isIdLost && { isIdLost: true }), save: unlessDamaged(listed) }
    },
    earlier: collectingEarlier((id, options = {}) => {
      checkId(id)
      requireKnownOptions('earlier', options, { signal: true })
      return earlier.read(id, signalOf(options))
    }),
    async keepBeforeRestore(id, { mark, state, timeMs }) {
      checkId(id)
      return earlier.keepBeforeRestore(id, { json: strictJson(state), mark, state }, timeMs)
    },
    async readRaw(id) {
      checkId(id)
      const raw = await slotOf(id).readRaw(signalOf())
      return isMoved(raw) ? undefined : raw
    },
    async replaceDamaged(id, damaged, { mark, state, timeMs }) {
      checkId(id)
      await earlier.keepDamaged(id, damaged, { mark, timeMs })
      if (!(await slotOf(id).swap(damaged.mark, { json: strictJson(state), mark }, signalOf())))
        throw new ConflictError(
          `the save of ${id} has been replaced since it was read, so nothing was restored`,
        )
    },
    async delete(id, options = {}) {
      checkId(id)
      requireKnownOptions('delete', options, { from: true, signal: true })
      const from = checkFrom('delete', options)
      const signal = signalOf(options)
      // A copy that arrived after the next login with this id would pass for one of the new save.
      await earlier.awaitWaiting(signal)
      const wasThere = await deleteSave(
        slotWith(id, [...(from ? [from] : []), ...formerStoresOf(id)]),
        signal,
        () => earlier.remove(id, signal),
      )
      // A copy may have arrived or been queued meanwhile, or be left of a save that was removed by hand.
      await earlier.awaitWaiting(signal)
      await earlier.remove(id, signal)
      return wasThere
    },
  }
  EARLIER_SAVES.set(stores, earlier)
  if (probed) PROBED.set(stores, probed)
  return stores
}

/**
 * Returns the interface for detecting copies of the store. For stores that a game has wrapped, it is known only at the
 * first login.
 */
export function probedOf(stores: ArchivingSaveStores): ProbedStore | undefined {
  return PROBED.get(stores)
}

/** Returns how a login claims this very store's save. A game that has wrapped the store is never bypassed. */
export function claimOf(store: SwappingStore): ClaimSave | undefined {
  const made = CLAIMS.get(store)
  return made && store.read === made.original.read && store.write === made.original.write
    ? made.claim
    : undefined
}

/** A claim that succeeds has found the identity that it expects. */
function identifyingClaim(claim: NonNullable<SaveSlot['claim']>, describe: DescribeStore): ClaimSave {
  return async (swap, { identified, signal }) => {
    const json = await claim(swap, signal)
    const { identity, place } = swap.store
    if (json !== undefined) identified?.(await describe(signal, { place, text: identity }))
    return json
  }
}

/**
 * Lets logouts go on without their copies. In return, the owner of the store awaits the returned function before it ends its pool or
 * its process. Copies that still wait at the deadline are dropped with a warning.
 */
export function awaitCopiesAtStop(stores: ArchivingSaveStores): (deadline: Promise<void>) => Promise<void> {
  return EARLIER_SAVES.get(stores)!.awaitAtStop()
}

function unlessDamaged({ mark, state }: ListedSave): StoredSave<unknown> | undefined {
  try {
    return { state: state(), mark }
  } catch (error) {
    if (error instanceof SaveDamagedError) return undefined
    throw error
  }
}

function checkFrom(caller: string, { from }: SaveStoreOptions): FormerStore | undefined {
  if (from !== undefined && (typeof from?.read !== 'function' || typeof from.write !== 'function'))
    throw new InvalidArgumentError(`${caller}: from must be the store of one save, such as saveFile(path)`)
  return from
}

function storeOf(id: string, slot: SaveSlot, earlier: EarlierSaves, describe: DescribeStore): SwappingStore {
  async function read(context?: Partial<ReadContext>) {
    const signal = signalOf(context)
    // A session always passes a context. A tool that passes none may well read from a replica.
    const { identified, needsPrimary = context !== undefined } = context ?? {}
    let found: FoundRecord | undefined
    const foundIdentity = (record: FoundRecord) => {
      found = record
    }
    const save = await slot.read({ signal, needsPrimary, identified, foundIdentity })
    identified?.(await describe(signal, found))
    return save
  }
  return {
    comparesAndSwaps: true,
    read: read as SwappingStore['read'],
    async write({ mark, state }: NewSave<unknown>, context: SaveWriteContext & Partial<SaveCallContext>) {
      const json: string | undefined = strictJson(state)
      if (json === undefined || typeof mark !== 'string' || context?.replaces === undefined)
        throw new InvalidArgumentError(
          `the save of ${id}: write({ state, mark }, { replaces }) needs all three values`,
        )
      const signal = signalOf(context)
      signal.throwIfAborted()
      // This is how a store that has carried a save over from this one deletes the former copy.
      const isDone = await (mark === DELETED.mark
        ? slot.remove(context.replaces, signal)
        : slot.swap(context.replaces, { json, mark }, signal))
      if (!isDone)
        throw new ConflictError(
          `the save of ${id} has been replaced since it was read, so this write had no effect`,
        )
      // Only a deletion removes the copies. If a first save finds some, they may be all that is left of a lost save.
      if (mark === DELETED.mark) await earlier.remove(id, signal)
      if (context.moment) await earlier.stored(id, { json, mark, state }, context.moment)
    },
  }
}

function checkId(id: unknown): void {
  if (typeof id !== 'string' || id === '' || id.length > MAX_ID_LENGTH)
    throw new InvalidArgumentError(`the id of a save must be a string of 1 to ${MAX_ID_LENGTH} characters`)
  if (UNSTORABLE.test(id))
    throw new InvalidArgumentError(
      `the id of a save must not contain NUL or half of a surrogate pair, as ${JSON.stringify(id)} does`,
    )
}
