import type { MeshNode, SaveStores } from '../../../src/index.js'
import {
  BusyGame,
  baseOf,
  HOPPERS_A_CHUNK,
  KINDS,
  kitOf,
  type Load,
  type Played,
  type Size,
  stockOf,
  type Time,
} from '../busy-game.js'
import { MeshContender } from '../busy-mesh.js'
import { plainItem, range } from '../core-game.js'
import { type Case, GAMES, serverIdsOf, worldOf } from './setup.js'

const MOVE_EVERY_MS = 3_000
/** In a shrunken state, so few players make the moves of all. */
const FEW_PLAYERS = 4
/** How long a player stays, which gives the rate of logouts and logins. */
const VISIT_MS = 600_000
/** A server runs its hoppers in so many batches a second. */
const HOPPER_BATCHES = 4
const BY_HOPPER = { by: 'machine:hopper' }

/**
 * One server's part of a large, busy mesh. Its players borrow from their vaults and from guild chests that all servers share, and
 * some log out and in.
 *
 * Every server holds the vaults and the transfers of all others, so a full state grows with the square of the mesh in one process.
 * A shrunken one keeps the rates: four fast players make the moves, and plain deposits change as many entries as the hoppers would.
 */
export class FleetGame {
  private readonly server: string
  private readonly size: Size
  private readonly contender: MeshContender
  private readonly game: BusyGame
  private isOver = false
  private background: Promise<unknown> = Promise.resolve()

  constructor(
    private readonly node: MeshNode,
    saves: SaveStores,
    private readonly setup: Case,
    private readonly time: Time,
  ) {
    const { hoppers, players } = GAMES[setup.game]
    const present = setup.isFull ? players : FEW_PLAYERS
    this.server = node.identity.serverId
    this.size = {
      servers: serverIdsOf(setup),
      players: present,
      moveEveryMs: (MOVE_EVERY_MS * present) / players,
      chunks: setup.isFull ? hoppers / HOPPERS_A_CHUNK : 0,
    }
    const load: Load = { players: 'single', hoppers: setup.isFull ? 'rate' : 'none' }
    this.contender = new MeshContender(node, saves, this.size)
    this.game = new BusyGame(this.server, this.size, load, time)
  }

  get dueMovesASecond(): number {
    return (1_000 * this.size.players) / this.size.moveEveryMs
  }

  /** Call it on all servers. Beside named keepers, the last one has the stock and hands it over. */
  async stock(): Promise<void> {
    if (this.setup.keepers === 'all') await this.contender.stockOwnShare()
    else if (this.server === this.size.servers.at(-1)) await this.contender.stock()
  }

  async begin(): Promise<void> {
    await this.contender.buildMachines()
    await this.game.begin(this.contender)
  }

  /** Plays without a break, and returns what has happened after the warm-up. `onWarm` is called in between. */
  async play(onWarm: () => void = () => undefined): Promise<Played> {
    const { servers } = this.size
    // The ticks and the visitors of real servers are out of step.
    const phase = servers.indexOf(this.server) / servers.length
    await this.time.sleep(phase * 50)
    this.background = Promise.all([this.receiveVisitors(phase), this.imitateHoppers(phase)])
    await this.game.play(this.setup.warmUpSeconds)
    onWarm()
    return this.game.play(this.setup.seconds)
  }

  async end(): Promise<void> {
    this.isOver = true
    await this.background
    await this.game.end()
    await this.contender.settle()
  }

  /** The items in the vaults and chests, which is the same on all servers once they have ended. */
  stored(): number {
    return stockOf(this.size).reduce((sum, [id]) => sum + Number(this.node.storage(id).totals().items), 0)
  }

  /** A visitor logs in, takes from a vault that was last used on another server, banks something, and logs out. */
  private async receiveVisitors(phase: number): Promise<void> {
    const { contender, server, size, time } = this
    const everyMs = VISIT_MS / GAMES[this.setup.game].players
    let dueMs = time.nowMs() + phase * everyMs
    for (let visit = 0; !this.isOver; ) {
      await time.sleep(100)
      if (time.nowMs() < dueMs) continue
      dueMs += everyMs
      const home = size.servers[(size.servers.indexOf(server) + ++visit) % size.servers.length]
      const [storage, item] = [`vault:${home}-${visit % size.players}`, plainItem(visit % KINDS)]
      const visitor = await contender.logIn(`${server}-visitor-${visit}`, kitOf(0))
      for (const amount of [-2, 1]) await visitor.move({ storage, item, amount }, () => undefined)
      await visitor.logOut()
    }
  }

  /** Half of the hoppers work, in pairs that each change one entry a second. */
  private async imitateHoppers(phase: number): Promise<void> {
    const { node, server, setup, time } = this
    if (setup.isFull) return
    const place = setup.system === 'worlds' ? { world: worldOf(server) } : undefined
    const pairsOfChunk = HOPPERS_A_CHUNK / 4
    const pairs = range(GAMES[setup.game].hoppers / 4)
    await time.sleep((phase * 1_000) / HOPPER_BATCHES)
    for (let batch = 0; !this.isOver; batch++) {
      for (const pair of pairs.filter((each) => each % HOPPER_BATCHES === batch % HOPPER_BATCHES))
        node
          .storage(baseOf(server, Math.floor(pair / pairsOfChunk)), place)
          .deposit(plainItem(pair % pairsOfChunk), 4, BY_HOPPER)
      await time.sleep(1_000 / HOPPER_BATCHES)
    }
  }
}
