import {
  ConfigError,
  ConflictError,
  DisposableError,
  InvalidArgumentError,
  NotFoundError,
  SaveCallbackError,
  SiloMeshError,
} from '../base/model/errors.js'
import { requireKnownOptions } from '../base/model/options.js'
import { CLOSE_STORES_MS, LAST_SAVES_MS } from '../base/model/timings.js'
import { onAbort } from '../base/util/abort.js'
import { pause } from '../base/util/deadline.js'
import { callHost } from '../base/util/host-callback.js'
import type { LentSaves } from '../desk/lent-saves.js'
import type { AttachedContainer } from '../items/containers/attached-container.js'
import type { Container } from '../items/containers/container.js'
import type { Amount } from '../items/storage/amounts.js'
import { type ServerAccess, serverAccess } from '../node/access/server.js'
import type { SessionAttachOptions } from '../node/api/containers.js'
import type { StopReport } from '../node/lifecycle/shut-down.js'
import type { MeshNode } from '../node/mesh-node.js'
import type { KeepEarlierOptions } from '../save-stores/earlier/retention.js'
import { otherSpellingsOf } from '../save-stores/other-spellings.js'
import { type ArchivingSaveStores, claimOf, probedOf } from '../save-stores/save-stores.js'
import { latestReadable } from '../saves/core/save-envelope.js'
import { protectionsOfOptions } from '../saves/core/session-protections.js'
import { jointSaveOf, withJointSave } from '../saves/groups/joint-store.js'
import type { SessionOptions } from '../saves/save-options.js'
import type { SaveSession } from '../saves/session/save-session.js'
import { DescribedStates } from './described-states.js'
import { type SaveDescription, tuningOf } from './description.js'
import { inventoryOf, type RoundLookup, stacksOf } from './live-inventory.js'
import { RoundLookups } from './round-lookups.js'

/** What a game says about itself, whether it runs for real or in a `TestMesh`. */
export interface GameOptions<Player, Chunk> {
  /** The game's players. */
  readonly player: SaveDescription<Player>
  /** The chunks that have machines, if the game has any. */
  readonly chunk?: SaveDescription<Chunk> | undefined
  /**
   * Which earlier saves of each player are kept, as `{ everyMs, forMs, most }`, or false for none. By default a save is kept
   * every 15 minutes, for a week, and a player has at most 50.
   */
  readonly keepEarlier?: KeepEarlierOptions | false | undefined
}

/** The options of `GameServer.logIn()` and `GameServer.loadChunk()`. */
export interface LoadOptions
  extends Pick<
    SessionOptions<unknown>,
    'accept' | 'ifOffline' | 'onInventoryChanged' | 'onReconciled' | 'onSaveFailed' | 'refuseOnline'
  > {
  /** Fires when the character has left the world, or the chunk is unloaded. It aborts the load, or else saves and closes the session. */
  readonly signal?: AbortSignal | undefined
  /**
   * Is called when the session has ended although `signal` has not fired, as when the player logs in elsewhere, the server stops, or the game
   * calls `session.close()`. Disconnect the player then, because nothing is saved any more. Unless the game has closed the session, its live inventories are empty by then. After a SaveGroupEndedError or a
   * SaveStateRefusedError, load a chunk again.
   */
  readonly onEnded?: ((reason: Error) => unknown) | undefined
}

/** A player or chunk that is loaded. */
export interface LoggedIn<State> {
  /** The live state. The game changes it in place, and the session saves it. */
  readonly state: State
  /** Moves items between the state and the storages. */
  readonly session: SaveSession
}

/** A chunk that is loaded. */
export interface LoadedChunk<State> extends LoggedIn<State> {
  /**
   * Lets the transfers at a position fill and empty the container of that name. A container that is new since the load is saved
   * first, so that the save has every machine that has moved items. Without `inventories`, pass undefined as the name.
   * @throws InvalidArgumentError, and as `SaveSession.save` and `Containers.attach`
   */
  attach(name: string | undefined, place: Omit<SessionAttachOptions, 'session'>): Promise<AttachedContainer>
}

/** @internal How `testGame` follows the saves of a server. */
export interface SaveObserver {
  /** A load of the game waits for what this returns. */
  beforeLoad(): Promise<void> | undefined
  loaded(what: 'player' | 'chunk', id: string, state: unknown, isNew: boolean): void
  ended(reason: unknown): void
  /** Returns what is written in place of the state. The store must give the state itself back. */
  snapshotOf(state: unknown): unknown
}

/** @internal */
export interface GameStores {
  readonly observer?: SaveObserver | undefined
  readonly players: ArchivingSaveStores
  readonly chunks: ArchivingSaveStores | undefined
  /** Resolves when the earlier saves of all logouts so far are kept or have failed. At the deadline, it drops the rest. */
  readonly copiesKept?: (deadline: Promise<void>) => Promise<void>
  /** Ends the pool of the database, once the node has stopped. */
  readonly close?: () => Promise<void>
  /** Rejects unless the database answers. It creates no table, because a restore needs an empty database. */
  readonly ping?: (signal: AbortSignal) => Promise<unknown>
}

interface Loaded<State> extends LoggedIn<State> {
  readonly inventory: Container<Amount> | ReadonlyMap<string, Container<Amount>>
}

/** A node together with the saves of a game. `startServer` and `TestMesh.startServer` make one. */
export class GameServer<Player = unknown, Chunk = unknown> implements AsyncDisposable {
  /** For everything but logins and chunks: storages, anchors, locks, the ledger and so on. */
  readonly node: MeshNode
  /** The saves of all players, to list and delete them. */
  readonly players: ArchivingSaveStores
  /** The same for the chunks, if the game describes any. */
  readonly chunks: ArchivingSaveStores | undefined
  /** What `node.players` and `node.holders` take as `saves`. */
  readonly saves: LentSaves
  readonly #game: GameOptions<Player, Chunk>
  readonly #stores: GameStores
  readonly #access: ServerAccess
  readonly #playerStates: DescribedStates<Player>
  readonly #chunkStates: DescribedStates<Chunk> | undefined
  readonly #rounds: RoundLookups<RoundLookup>
  #stopping: Promise<StopReport> | undefined

  /** @internal */
  constructor(node: MeshNode, game: GameOptions<Player, Chunk>, stores: GameStores) {
    this.node = node
    this.players = stores.players
    this.chunks = stores.chunks
    this.#game = game
    this.#stores = stores
    this.#access = serverAccess(node)
    this.#rounds = new RoundLookups({
      clock: this.#access.environment.clock,
      lengthenSlice: (extraMs) => node.containers.lengthenSlice(extraMs),
    })
    node.containers.onOwnContainerVisited = () => this.#rounds.drop()
    this.#playerStates = new DescribedStates('player', game.player, node, this.#access)
    this.#chunkStates = game.chunk && new DescribedStates('chunk', game.chunk, node, this.#access)
    const open: NonNullable<LentSaves['open']> = async (scope, options) => {
      const loading: Promise<Loaded<unknown>> =
        'player' in scope
          ? underEitherSpelling(scope.player, (id) => this.#openPlayer(id, options))
          : underEitherSpelling(scope.world, (id) => this.#openChunk(id, options))
      return (await loading).session
    }
    const readerOf = (states: DescribedStates<unknown>) => ({
      itemsOf: (saved: unknown) => stacksOf(states.description, states.revive(saved)),
      version: latestReadable(states.description),
    })
    this.saves = {
      store: stores.players,
      open,
      ...readerOf(this.#playerStates),
      chunks: this.#chunkStates && { store: stores.chunks!, ...readerOf(this.#chunkStates) },
    }
    this.#access.lend(open, {
      ...protectionsOfOptions(tuningOf('player', game.player)),
      // A store that the game has made shows this at the first login.
      earlierSaves: typeof game.player.store === 'object' ? undefined : game.keepEarlier !== false,
    })
    this.#watchForCopies(this.#playerStates, stores.players)
    if (this.#chunkStates) this.#watchForCopies(this.#chunkStates, stores.chunks!)
    if (stores.ping) this.#access.awaitDatabase(stores.ping)
  }

  /**
   * Loads a player, and reconciles the save after a crash. The player must not act before this has resolved, and should be
   * disconnected if it rejects. A server with a new data directory first waits until it has met its mesh.
   * @throws NotRunningError if it has not met it within ten seconds; as `Saves.open`
   */
  async logIn(id: string, options: LoadOptions = {}): Promise<LoggedIn<Player>> {
    const { session, state } = await this.#load('logIn', options, (more) => this.#openPlayer(id, more))
    return { state, session }
  }

  /**
   * Loads a chunk with machines, by an id such as `overworld/0,0`.
   * The chunk is saved at each load and unload, and every 30 seconds if it has changed. A load waits for the last save
   * of an earlier one. After a crash it fails with SaveOwnerUnavailableError until its server is back or retired, and
   * if it had unsaved insertions, until that server has heard from a peer. If the engine stores the machines' slots
   * too, overwrite them from the state, which also keeps the items of a block that the engine has forgotten.
   * @throws ConfigError without a description of chunks; DisposableError on a disposable server; SaveInUseError if
   * another server's game has it; as `logIn`
   */
  async loadChunk(id: string, options: LoadOptions = {}): Promise<LoadedChunk<Chunk>> {
    const { inventory, session, state } = await this.#load('loadChunk', options, (more) =>
      this.#openChunk(id, more),
    )
    const byName =
      inventory instanceof Map ? (inventory as ReadonlyMap<string, Container<Amount>>) : undefined
    const saved = new Set(byName?.keys())
    const attach: LoadedChunk<Chunk>['attach'] = async (name, place) => {
      const container = byName ? byName.get(name!) : (inventory as Container<Amount>)
      if (!container)
        throw new InvalidArgumentError(
          `attach: the chunk ${id} has no container ${name}; add it to the state first`,
        )
      if (byName && !saved.delete(name!)) await session.save()
      return this.node.containers.attach(container, { ...place, session })
    }
    return { state, session, attach }
  }

  /**
   * Calls `change`, in which the game moves items between the states of these sessions with its own code, and returns its
   * result. Those changes are stored in all of the saves or in none, promptly, and a later `save()` of any of the sessions confirms them.
   * If one of the sessions ends before that, as in a take-over, the others end with a SaveGroupEndedError.
   *
   * The callback must be synchronous. If it throws after it has changed a state, or takes a count below zero, nothing of the deal is
   * stored, and the sessions end in the same way. If it throws before any change, they go on.
   * @throws TogetherRefusedError, InvalidArgumentError or ConflictError without having called it
   * @throws what it throws, and InvalidArgumentError if it returns a promise or overdraws a count
   */
  together<Result>(sessions: readonly SaveSession[], change: () => Result): Result {
    return this.node.saves.together(sessions, change)
  }

  /**
   * Saves all players, stops the node and closes the database's connections. A disposable server departs. A framework that handles
   * signals awaits this in its shutdown hook. The call is idempotent, and does not end the process.
   * It saves the players and then the chunks within ten seconds. If thousands of chunks are loaded, call `node.stop({
   * saveTimeoutMs })` first.
   */
  stop(): Promise<StopReport> {
    const savesEndMs = this.#access.environment.clock.monotonicMs() + LAST_SAVES_MS
    this.#stopping ??= this.#stopNode().finally(() => this.#closeStores(savesEndMs))
    return this.#stopping
  }

  /** Calls `stop`; for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  #watchForCopies({ description, what }: DescribedStates<unknown>, stores: ArchivingSaveStores): void {
    const probed = probedOf(stores)
    if (probed && tuningOf(what, description).onlyMeshStore)
      this.#access.guardStore(what === 'chunk' ? 'world' : what, probed)
  }

  /** Closes the pool, after waiting for pending copies of earlier saves until the deadline of the last saves. */
  async #closeStores(savesEndMs: number): Promise<void> {
    const { close, copiesKept } = this.#stores
    const { clock, scheduler } = this.#access.environment
    const over = new AbortController()
    await copiesKept?.(pause(scheduler, savesEndMs - clock.monotonicMs(), over.signal))
    over.abort()
    if (close) await Promise.race([close(), pause(scheduler, CLOSE_STORES_MS)])
  }

  async #stopNode(): Promise<StopReport> {
    const { config, isStopping } = this.#access
    if (!config.disposable || isStopping()) return this.node.stop()
    // A departure is refused without a peer or a majority, and the node then keeps running.
    return this.node.stop({ depart: true }).catch(async (error: Error) => {
      const report: StopReport = await this.node.stop()
      return { ...report, notLeft: error.message }
    })
  }

  async #load<State>(
    call: string,
    options: LoadOptions,
    open: (options: LoadOptions) => Promise<Loaded<State>>,
  ): Promise<Loaded<State>> {
    requireKnownOptions(call, options, {
      signal: true,
      onEnded: true,
      accept: true,
      ifOffline: true,
      refuseOnline: true,
      onInventoryChanged: true,
      onReconciled: true,
      onSaveFailed: true,
    })
    const { onEnded, ...rest } = options
    const { signal } = options
    if (this.#stores.observer) await this.#stores.observer.beforeLoad()
    const loaded = await open(rest)
    const { session } = loaded
    const report = (message: string) => (error: unknown) =>
      this.#access.alert({ scope: session.scope, error }, `${message}: ${String(error)}`)
    const unlisten = onAbort(signal, () => {
      if (!session.signal.aborted) session.close().catch(report('a logout is not saved yet'))
    })
    onAbort(session.signal, () => {
      unlisten()
      if (onEnded && !signal?.aborted)
        callHost(onEnded, [session.signal.reason], report('onEnded() has failed'))
    })
    return loaded
  }

  #openPlayer(id: string, more: LoadOptions): Promise<Loaded<Player>> {
    return this.#open({ player: id }, this.#playerStates, this.#stores.players, more)
  }

  async #openChunk(id: string, more: LoadOptions): Promise<Loaded<Chunk>> {
    const { chunk } = this.#game
    if (!chunk) throw new ConfigError(`the save of ${id} is a chunk's, and the option chunk describes none`)
    if (this.#access.config.disposable && chunk.session?.takeOverAfterMs === undefined)
      throw new DisposableError(
        `load the chunk ${id}`,
        "Such a server may vanish, and so runs no machines. Load the chunk on a server of another kind, such as 'game'",
      )
    return this.#open({ world: id }, this.#chunkStates!, this.#stores.chunks!, more)
  }

  async #open<State>(
    scope: { readonly player: string } | { readonly world: string },
    states: DescribedStates<State>,
    stores: ArchivingSaveStores,
    more: LoadOptions,
  ): Promise<Loaded<State>> {
    const { description, what } = states
    const { observer } = this.#stores
    const id = 'player' in scope ? scope.player : scope.world
    const from = description.from?.(id)
    const store = stores.of(id, { from })
    const claim = claimOf(store)
    let state: State | undefined
    const inventory = inventoryOf(description, () => state, this.#rounds)
    let failedWrite: { readonly error: unknown } | undefined
    const write: SessionOptions<State>['write'] = (save, context) =>
      store.write(save, context).catch((error: unknown) => {
        failedWrite = { error }
        throw error
      })
    const opening = this.node.saves.open<State>(scope, {
      ...store,
      write: withJointSave(write, jointSaveOf(store.write)),
      claim,
      // Only the SQL stores can claim, and they batch. A former store may serve its calls one by one.
      isBatched: claim !== undefined && from === undefined,
      ...tuningOf(what, description),
      isDescribed: true,
      inventory,
      deliverTo: description.deliverTo && ((item, origin) => description.deliverTo!(state!, item, origin)),
      snapshot: () => {
        states.sample(state!)
        return observer ? (observer.snapshotOf(state) as State) : state!
      },
      apply: async (saved) => {
        state = saved === undefined ? await states.create(id) : states.revive(saved)
        observer?.loaded(what, id, state, saved === undefined)
      },
      ...more,
    })
    // A session passes on whatever `write` throws. This game has not chosen the database's driver, and cannot know its errors.
    const session = await opening.catch((cause: unknown) => {
      if (!failedWrite || cause !== failedWrite.error || cause instanceof SiloMeshError) throw cause
      throw new SaveCallbackError(`the save of ${id} could not be written: ${String(cause)}; try again`, {
        cause,
      })
    })
    onAbort(session.signal, () => {
      states.warnOfClasses(state)
      observer?.ended(session.signal.reason)
    })
    return { state: state!, session, inventory }
  }
}

/** A scope has its id composed, whereas the save that the library needs may be stored under the decomposed spelling. */
async function underEitherSpelling<Result>(
  id: string,
  open: (id: string) => Promise<Result>,
): Promise<Result> {
  const [other] = otherSpellingsOf(id)
  try {
    return await open(id)
  } catch (error) {
    if (other === undefined || !(error instanceof NotFoundError || error instanceof ConflictError))
      throw error
    return open(other)
  }
}
