import { remember } from '../../base/util/remember.js'
import { type CheckpointScope, scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { CheckedSaveOptions, SaveStore, SessionOptions } from '../save-options.js'

/** The most ended sessions whose stores are kept. Beyond that, the oldest save waits for its next load. */
const MAX_ENDED = 16_384
/** The most stores of players, and of chunks, that are searched for a save. Beyond that, the one with the oldest login goes. */
const MAX_SHELVES = 16

/** The place of one save in a store that has many. */
export interface Shelved {
  readonly id: string
  readonly read: object
  readonly of: (id: string) => SaveStore<unknown>
}

const SHELVED = Symbol.for('silo-mesh.shelved-save')

/**
 * Tells how to reach the other saves of a store. This is attached to its very functions, so that a game which wraps one, perhaps
 * to encrypt its saves, is never bypassed.
 */
export function shelve<Store extends Pick<SaveStore<unknown>, 'read' | 'write'>>(
  store: Store,
  { id, of }: Omit<Shelved, 'read'>,
): Store {
  const shelved = { [SHELVED]: { id, of, read: store.read } }
  Object.assign(store.write, shelved)
  Object.assign(store.read, shelved)
  return store
}

/** The place of the save that this function reads, unless the game has wrapped it. */
export function shelfOf(read: object): Shelved | undefined {
  return (read as { [SHELVED]?: Shelved })[SHELVED]
}

/** What a later session needs of the options of an earlier one. It leaves out the callbacks, which hold the game's state. */
type Tuning = ReturnType<typeof tuningOf>

/**
 * The stores that sessions have *lent* by being opened. Through them the node reconciles a save whose session has ended without a
 * last save, although the game has lent it no `open`.
 */
export class LentStores {
  /** By scope, the store of a session that has left its save unreconciled. The next clean end removes it. */
  private readonly ofEnded = new Map<string, SaveStore<unknown> & Tuning>()
  /** The stores that have many saves, and so also those of earlier runs. */
  private readonly shelves = {
    player: new Map<Shelved['of'], Tuning>(),
    world: new Map<Shelved['of'], Tuning>(),
  }

  /** Notes a login, and returns whether it is the first to show its store of many saves. */
  opened(scope: CheckpointScope, options: CheckedSaveOptions): boolean {
    const shelved = (options.write as { [SHELVED]?: Shelved })[SHELVED]
    const [kind, id] = kindAndId(scope)
    if (shelved?.read !== options.read || shelved.id.normalize('NFC') !== id) return false
    const isFirst = !this.shelves[kind].has(shelved.of)
    remember(this.shelves[kind], shelved.of, tuningOf(options), MAX_SHELVES)
    return isFirst
  }

  stranded(key: string, options: CheckedSaveOptions): void {
    const { comparesAndSwaps, read, write } = options
    remember(this.ofEnded, key, { comparesAndSwaps, read, write, ...tuningOf(options) }, MAX_ENDED)
  }

  forget(key: string): void {
    this.ofEnded.delete(key)
  }

  /** The options that open a save through the store of its own last session. */
  ofLastSession(key: string): (() => SessionOptions<unknown>) | undefined {
    const store = this.ofEnded.get(key)
    return store && (() => opaqueSession(store))
  }

  /** The same through each store that other saves of its kind are in. Those are guesses, since a game may keep this one anywhere. */
  ofOtherSessions(key: string): (() => SessionOptions<unknown>)[] {
    const [kind, id] = kindAndId(scopeOfKey(key))
    const spellings = [...new Set([id, id.normalize('NFD')])]
    return [...this.shelves[kind]].flatMap(([of, tuning]) =>
      spellings.map((each) => () => ({ ...opaqueSession({ ...of(each), ...tuning }), isGuessed: true })),
    )
  }
}

function kindAndId(scope: CheckpointScope): [kind: 'player' | 'world', id: string] {
  return 'player' in scope ? ['player', scope.player] : ['world', scope.world]
}

function tuningOf(options: CheckedSaveOptions) {
  const { callbackTimeoutMs, identityComponent, onlyMeshStore, takeOverAfterMs, takeOverSilentAfterMs } =
    options
  return { callbackTimeoutMs, identityComponent, onlyMeshStore, takeOverAfterMs, takeOverSilentAfterMs }
}

/** The state is stored again as it is. Without any container, every correction stays a debt until the game's next load. */
function opaqueSession(store: SaveStore<unknown> & Tuning): SessionOptions<unknown> {
  let state: unknown
  return {
    ...store,
    isOpaque: true,
    acceptUpToVersion: Number.MAX_SAFE_INTEGER,
    inventory: new Map(),
    apply(saved) {
      state = saved
    },
    snapshot: () => state,
  }
}
