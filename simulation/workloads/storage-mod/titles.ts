import { DiskError } from '../../../src/base/model/errors.js'
import type {
  MergedState,
  PersistenceProvider,
  SavedState,
  StateCodec,
} from '../../../src/game-files/saved-state.js'
import { SyncAwarePersistence } from '../../../src/game-files/sync-aware-persistence.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { pauseOf } from '../attempt.js'
import { type Feature, type Host, PATIENCE, type Stage } from './stage.js'

/** A sorted list without repetitions. */
type TitleList = string[]

const CODEC: StateCodec<TitleList> = {
  encode: (titles) => Buffer.from(JSON.stringify(titles)),
  decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()),
}
/** The only title that is ever deleted. */
const DRAFT = 'draft'
const UNREADABLE_SHARE = 0.15
/** After idle days, a copy is hidden until the servers agree on the time again, which takes a few seconds (K3). */
const MOST_ROUNDS = 20
const ROUND_MS = 500
const MOST_WRITE_MS = 100

/** The game of one process. */
interface Game {
  readonly persistence: SyncAwarePersistence<TitleList>
  /** What `load` or `save` has returned last, with the edits since. It is undefined before the first load has ended. */
  shown: TitleList | undefined
  /** Otherwise each edit replaces the list. */
  readonly editsInPlace: boolean
}

/** Each server keeps the titles of the storages in a file, which it wraps in a `SyncAwarePersistence` (X6, X7). */
export class Titles implements Feature {
  /** The files outlive the processes, and the operator may replace them. */
  readonly files = new Map<Host, SavedState<TitleList> | undefined>()
  readonly #games = new Map<Host, Game>()
  /** The titles of the existing files and of all saves that have resolved. */
  readonly #saved = new Set<string>()

  constructor(private readonly stage: Stage) {
    for (const server of stage.servers.filter(() => stage.random.chance(0.75))) {
      const title = `existing-${server.name}`
      this.files.set(server, { state: [title], version: undefined })
      this.#saved.add(title)
    }
  }

  start(server: Host, node: MeshNode): void {
    const persistence = new SyncAwarePersistence({
      provider: node.provider,
      serverId: server.name,
      key: 'titles',
      local: this.#fileOf(server, node),
      codec: CODEC,
      resolver: { resolve: (local, remote) => union(local, remote) },
      timeoutMs: 1_000,
    })
    const game: Game = { persistence, shown: undefined, editsInPlace: this.stage.random.chance(0.5) }
    this.#games.set(server, game)
    this.stage.attempt(server, 'the first load', async () =>
      this.#show(server, game, await persistence.load()),
    )
  }

  /** Autosaves, or saves one or two new titles without waiting in between. Players may edit at any moment meanwhile. */
  async play(server: Host, node: MeshNode): Promise<void> {
    const { random } = this.stage
    const game = this.#games.get(server)!
    if (game.shown === undefined) return
    const saveNewTitle = () => {
      this.#edit(game)
      return this.#save(server, game)
    }
    const editLater = () => pauseOf(node, random.integer(0, 2 * MOST_WRITE_MS)).then(() => this.#edit(game))
    const count = random.pick([0, 1, 1, 2])
    const saves = count === 0 ? [this.#save(server, game)] : Array.from({ length: count }, saveNewTitle)
    await Promise.all([...saves, ...Array.from({ length: random.integer(0, 3) }, editLater)])
  }

  async settle(): Promise<void> {
    const { servers } = this.stage
    const differ = () => new Set(servers.map((server) => this.files.get(server)?.state.join())).size > 1
    // A load would replace the edits that no save has stored yet.
    for (const server of servers)
      await this.stage.demand(server, 'a save in a calm', async () => {
        const game = this.#games.get(server)!
        if (game.shown) await this.#save(server, game)
      })
    await this.#loadAll()
    for (let round = 1; round < MOST_ROUNDS && differ(); round++) {
      await this.stage.pass(ROUND_MS)
      await this.#loadAll()
    }
    for (const server of servers)
      this.#requireAll(server, this.#saved, this.files.get(server)?.state, 'a calm')
  }

  /** One server deletes a title while the others only autosave. The resolver would bring it back, so it must not be asked. */
  async deleteBesideAutosaves(editor: Host): Promise<void> {
    await this.#spread(editor, ({ persistence, shown }) => persistence.save(union(shown!, [DRAFT])))
    await this.#loadAll()
    await this.#loadAll()
    for (const idle of this.stage.othersThan(editor))
      await this.#spread(idle, ({ persistence, shown }) => persistence.save([...shown!]))
    await this.#spread(editor, ({ persistence, shown }) =>
      persistence.save(shown!.filter((title) => title !== DRAFT)),
    )
    await this.#loadAll()
    for (const [server, { shown }] of this.#games)
      this.stage.require('X7', server, !shown!.includes(DRAFT), 'an unchanged autosave has undone a deletion')
  }

  async #loadAll(): Promise<void> {
    for (const server of this.stage.servers)
      await this.#spread(server, ({ persistence }) => persistence.load())
  }

  /** Makes a call in a calm, and waits until any later load sees what it has written. */
  #spread(server: Host, call: (game: Game) => Promise<MergedState<TitleList>>): Promise<void> {
    return this.stage.demand(server, 'a load or save in a calm', async (node) => {
      const game = this.#games.get(server)!
      this.#show(server, game, await call(game))
      await node.flush('QUORUM', PATIENCE)
    })
  }

  #edit(game: Game): void {
    if (!game.editsInPlace) game.shown = [...game.shown!]
    game.shown!.push(`t${this.stage.serial()}`)
    game.shown!.sort()
  }

  async #save(server: Host, game: Game): Promise<void> {
    const titles = [...game.shown!]
    const options = game.editsInPlace ? {} : { current: () => game.shown! }
    this.#show(server, game, await game.persistence.save(game.shown!, options))
    for (const title of titles) this.#saved.add(title)
  }

  #show(server: Host, game: Game, { state = [] }: MergedState<TitleList>): void {
    this.#requireAll(server, game.shown ?? [], state, 'the state to continue with')
    game.shown = state
  }

  #fileOf(server: Host, node: MeshNode): PersistenceProvider<TitleList> {
    let failures = this.stage.random.chance(UNREADABLE_SHARE) ? 1 : 0
    return {
      load: async () => {
        if (failures-- > 0) throw new DiskError('another program has locked the file')
        return structuredClone(this.files.get(server))
      },
      save: async (saved) => {
        await pauseOf(node, this.stage.random.integer(1, MOST_WRITE_MS))
        const before = this.files.get(server)
        const which = before?.version === undefined ? 'existing' : 'versioned'
        this.#requireAll(server, before?.state ?? [], saved.state, `a write over the ${which} file`)
        this.files.set(server, structuredClone(saved))
      },
    }
  }

  #requireAll(server: Host, wanted: Iterable<string>, found: TitleList | undefined, what: string): void {
    const lost = [...wanted].filter((title) => title !== DRAFT && !found?.includes(title))
    this.stage.require('X6', server, lost.length === 0, `${what} lacks the titles ${lost.join(', ')}`)
  }
}

function union(some: Iterable<string>, others: Iterable<string>): TitleList {
  return [...new Set([...some, ...others])].sort()
}
