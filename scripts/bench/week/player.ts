import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import {
  buy,
  type Character,
  characterOf,
  chooseMove,
  type Place,
  SHOP,
  TILL,
} from '../../../src/chaos/players/habits.js'
import { isRefusal } from '../../../src/chaos/players/log-in.js'
import type { MeshNode, SaveSession } from '../../../src/index.js'
import type { Game } from './game.js'
import { OLD_KINDS, OLD_VAULTS, oldVault } from './old-vaults.js'
import type { Tally } from './tally.js'

const MEAN_PAUSE_MS = 3_000
const MEAN_STAY_MS = 30_000
const RETRY_LOGIN_MS = 2_000
const WINDOW_MS = 2_000

/** When a player's vault is preloaded: by `preloadOnTake`, or else never, while its window is open for a move, or throughout the stay. */
export const PRELOADS = ['take', 'never', 'window', 'login'] as const
export type Preloads = (typeof PRELOADS)[number]

/** What all players share. */
export interface Stage {
  readonly game: Game
  readonly hasOldVaults: boolean
  readonly preloads: Preloads
  nowMs: number
  tally: Tally
  isOpen: boolean
}

/** A stay on one server. It is abandoned when that server goes, since the promises of a crashed node never settle. */
interface Visit {
  readonly server: string
  readonly node: MeshNode
  readonly vault: Place
  readonly untilMs: number
  session?: SaveSession
  isBusy: boolean
}

/** A player who roams over the servers, and uses a vault, a guild's chest and a shop. */
export class Player {
  private readonly character: Character
  private visit: Visit | undefined
  private nextMs = 0
  /** The last server that has crashed under this player. */
  private crashedOn = ''

  constructor(
    private readonly stage: Stage,
    index: number,
    private readonly random: SeededRandom,
  ) {
    this.character = characterOf(`player${index}`, index)
    stage.game.register(this.character.name, this.character.kit)
  }

  async tick(): Promise<void> {
    const { game, isOpen, nowMs } = this.stage
    if (this.visit && game.servers.crashed.has(this.visit.server)) this.crashedOn = this.visit.server
    if (this.visit && game.servers.up.get(this.visit.server) !== this.visit.node) this.leave(0)
    const { visit } = this
    if (visit?.isBusy || nowMs < this.nextMs) return
    if (!visit?.session) {
      if (isOpen && game.servers.ready.length > 0) await this.logIn()
    } else if (!isOpen || nowMs >= visit.untilMs || visit.session.signal.aborted) {
      this.leave(0)
      // The last save fails on a server that is cut off from the store, which the next login then shows.
      await visit.session.close().catch(() => undefined)
    } else {
      visit.isBusy = true
      this.nextMs = nowMs + this.random.integer(0, 2 * MEAN_PAUSE_MS)
      await this.act(visit, visit.session).catch(refused)
      visit.isBusy = false
    }
  }

  private leave(forMs: number): void {
    this.visit = undefined
    this.nextMs = this.stage.nowMs + forMs
  }

  private async logIn(): Promise<void> {
    const { game, hasOldVaults, nowMs: startMs, tally } = this.stage
    const [server, node] = this.random.pick(game.servers.ready)
    const hasStore = !game.servers.cutFromStore.has(server)
    // Among old vaults, each visit stands for an owner who returns after a long time.
    const vault = hasOldVaults
      ? { storage: oldVault(this.random.integer(0, OLD_VAULTS - 1)), kinds: OLD_KINDS }
      : this.character.vault
    const untilMs = startMs + MEAN_STAY_MS / 2 + this.random.integer(0, MEAN_STAY_MS)
    const visit: Visit = { server, node, vault, untilMs, isBusy: true }
    this.visit = visit
    const opened = await game.logIn(this.character.name, server).catch(refused)
    if (game.servers.up.get(server) !== node) return
    tally.logins.note(!opened)
    if (hasStore) {
      tally.loginsWithStore.note(!opened)
      tally.longestLoginMs = Math.max(tally.longestLoginMs, this.stage.nowMs - startMs)
    }
    if (!opened) return this.leave(RETRY_LOGIN_MS)
    visit.session = opened.session
    if (this.stage.preloads === 'login')
      await opened.session.storage(vault.storage).preload({ signal: opened.session.signal })
    visit.isBusy = false
  }

  private async act(visit: Visit, session: SaveSession): Promise<void> {
    const { game, tally } = this.stage
    const wish = chooseMove(this.random, { ...this.character, vault: visit.vault })
    if (wish.kind === 'trade') return this.buy(session)
    const { amount, item: kind } = wish
    game.visited.add(wish.storage)
    const storage = session.storage(wish.storage)
    if (this.stage.preloads === 'window' && wish.storage === visit.vault.storage) {
      const window = new AbortController()
      void game.servers.mesh.pass(WINDOW_MS).then(() => window.abort())
      await storage.preload({ signal: window.signal })
    }
    if (wish.kind === 'insert') {
      storage.insert(kind, amount)
      return
    }
    const wanted = Math.min(amount, Number(storage.quantity(kind)))
    if (wanted === 0) return
    const followsCrash = game.servers.crashed.has(this.crashedOn)
    const waits = visit.node.storage(wish.storage).takeable(kind) < wanted
    const taken = await storage.take(kind, wanted).catch(refused)
    const leftSome = (taken?.amount ?? 0) < wanted && storage.quantity(kind) > 0n
    // If another player was merely quicker, the items are gone from view a moment later.
    if (leftSome) await game.servers.mesh.pass(1_000)
    if (this.visit !== visit || session.signal.aborted) return
    const isShort = leftSome && storage.quantity(kind) > 0n
    tally.takes.note(isShort)
    tally.takesAtOnce.note(waits)
    if (followsCrash) tally.takesAfterCrash.note(isShort)
  }

  private async buy(session: SaveSession): Promise<void> {
    const { game, tally } = this.stage
    game.visited.add(SHOP).add(TILL)
    const isDone = await buy(session).then(() => true, refused)
    if (!session.signal.aborted) tally.trades.note(!isDone)
  }
}

/** A refusal is a result. A defect of the library or of this benchmark ends the run. */
export function refused(error: unknown): undefined {
  if (!isRefusal(error)) throw error
  return undefined
}
