import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { linkedSaves, memoryTable } from '../../../src/save-stores/memory-saves.js'
import { GameServer, type LoggedIn } from '../../../src/server/game-server.js'
import { storesIn } from '../../../src/server/open-stores.js'
import { FOLDERS, type SavePlace } from '../../../src/server/places/save-place.js'
import type { Counts } from '../../run/dealers.js'
import { POOL } from '../../run/for-factory.js'
import type { Line } from '../deals/line.js'
import { type Block, itemOf, placeOf, worldOf } from './blocks.js'
import { namesOfItem } from './plan.js'
import type { Shift } from './shift.js'

/** The state of a chunk or a player. */
export interface SavedState {
  readonly boxes: Record<string, Counts>
  /** By item, what the chunk's farms have made, less what its machines have used. */
  readonly made: Counts
}

const CLICKS_A_TICK = 0.1
const MOST_PER_CLICK = 4
const CLICK_TIMEOUT_MS = 500
/** In a storm, sessions are also closed and opened again. */
const CLOSINGS_A_TICK = 0.01

/** The chunk and the player of one process. Their insertions are withheld until they are saved. */
export class Sessions {
  private readonly game: GameServer<SavedState, SavedState>
  private readonly loaded = new Map<'chunk' | 'player', LoggedIn<SavedState>>()
  /** What is being loaded or closed. */
  private readonly busy = new Set<'chunk' | 'player'>()

  constructor(
    private readonly shift: Shift,
    private readonly blocks: readonly Block[],
    private readonly line: Line,
    private readonly random: SeededRandom,
  ) {
    const describe = (names: readonly string[]) => ({
      create: (): SavedState => ({ boxes: Object.fromEntries(names.map((name) => [name, {}])), made: {} }),
      inventories: ({ boxes }: SavedState) => boxes,
    })
    const chunk = describe(['chest', ...blocks.map(({ name }) => name)])
    const game = { player: describe(['bag']), chunk, keepEarlier: false } as const
    this.game = new GameServer(shift.node, game, storesIn(this.database(), game))
  }

  get areOpen(): boolean {
    return this.busy.size === 0 && this.live('chunk') !== undefined && this.live('player') !== undefined
  }

  get isAtRest(): boolean {
    return this.busy.size === 0 && this.loaded.size === 0
  }

  tick(isStorm: boolean): void {
    const { random, shift } = this
    const chunk = this.keepLoaded('chunk')
    const player = this.keepLoaded('player')
    if (chunk) for (const block of this.blocks) if (shift.isDue(block)) this.work(block, chunk.state)
    if (player && !shift.isBlocked && random.chance(CLICKS_A_TICK))
      shift.attempt('click', () => this.click(player))
    if (isStorm && random.chance(CLOSINGS_A_TICK)) this.unload(random.pick(['chunk', 'player']))
  }

  close(): void {
    for (const what of this.loaded.keys()) this.unload(what)
  }

  private database(): SavePlace {
    const { tables } = this.shift.works
    return {
      defaultNames: FOLDERS,
      open: (name, options) => {
        if (!tables.has(name)) tables.set(name, memoryTable())
        return linkedSaves(tables.get(name)!, (statement) => this.line.send(statement), options)
      },
    }
  }

  private live(what: 'chunk' | 'player'): LoggedIn<SavedState> | undefined {
    const loaded = this.loaded.get(what)
    return loaded?.session.signal.aborted === false ? loaded : undefined
  }

  private keepLoaded(what: 'chunk' | 'player'): LoggedIn<SavedState> | undefined {
    const live = this.live(what)
    if (!live)
      this.occupy(what, 'load', async () => {
        this.loaded.set(
          what,
          await (what === 'chunk' ? this.loadChunk() : this.game.logIn(`player-${this.shift.server.name}`)),
        )
      })
    return live
  }

  private async loadChunk(): Promise<LoggedIn<SavedState>> {
    const { run, server, works } = this.shift
    const chunk = await this.game.loadChunk(`${worldOf(run, server.number)}/0,0`)
    for (const block of this.blocks) await chunk.attach(block.name, placeOf(run, works.plan, block))
    return chunk
  }

  private unload(what: 'chunk' | 'player'): void {
    this.occupy(what, 'close', async () => {
      const loaded = this.loaded.get(what)
      this.loaded.delete(what)
      await loaded?.session.close()
    })
  }

  private occupy(what: 'chunk' | 'player', verb: string, task: () => Promise<void>): void {
    if (this.busy.has(what)) return
    this.busy.add(what)
    this.shift.attempt(`${verb} the ${what}`, () => task().finally(() => this.busy.delete(what)))
  }

  private work(block: Block, { boxes, made }: SavedState): void {
    const box = boxes[block.name]!
    const item = itemOf(block)
    const names = namesOfItem(this.shift.run, item)
    const held = names.reduce((sum, name) => sum + (box[name] ?? 0), 0)
    const change = this.shift.work(block, held)
    for (const name of names) delete box[name]
    box[item] = held + change
    made[item] = (made[item] ?? 0) + change
  }

  private async click({ session }: LoggedIn<SavedState>): Promise<void> {
    const { random, shift } = this
    const pool = session.storage(POOL, { by: 'bag' })
    const [item, most] = [random.pick(shift.run.items), random.integer(1, MOST_PER_CLICK)]
    const returned = random.chance(0.3)
      ? pool.insert(item, most).amount
      : -(await pool.take(item, most, { timeoutMs: CLICK_TIMEOUT_MS })).amount
    shift.works.books.supplied(item, Number(returned))
  }
}
