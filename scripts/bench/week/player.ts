import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { type MeshNode, type SaveSession, SiloMeshError } from '../../../src/index.js'
import type { Game } from './game.js'
import { OLD_KINDS, OLD_VAULTS, oldVault } from './old-vaults.js'
import type { Tally } from './tally.js'

export const WARE = 'game:ware'
const COIN = 'game:coin'
const GUILDS = 5
const MEAN_PAUSE_MS = 3_000
const MEAN_STAY_MS = 30_000
const RETRY_LOGIN_MS = 2_000

/** What all players share. */
export interface Stage {
  readonly game: Game
  readonly hasOldVaults: boolean
  nowMs: number
  tally: Tally
  isOpen: boolean
}

interface Place {
  readonly storage: string
  readonly kinds: readonly string[]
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
  private readonly id: string
  private readonly vault: Place
  private readonly guild: Place
  private visit: Visit | undefined
  private nextMs = 0

  constructor(
    private readonly stage: Stage,
    index: number,
    private readonly random: SeededRandom,
  ) {
    this.id = `player${index}`
    this.vault = placeOf(this.id)
    this.guild = placeOf(`guild${index % GUILDS}`)
    const stacks = [...this.vault.kinds, ...this.guild.kinds].map((kind) => [kind, 256])
    stage.game.register(this.id, { [COIN]: 2_000, ...Object.fromEntries(stacks) })
  }

  async tick(): Promise<void> {
    const { game, isOpen, nowMs } = this.stage
    if (this.visit && game.servers.up.get(this.visit.server) !== this.visit.node) this.leave(0)
    const { visit } = this
    if (visit?.isBusy || nowMs < this.nextMs) return
    if (!visit?.session) {
      if (isOpen && game.servers.up.size > 0) await this.logIn()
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
    const [server, node] = this.random.pick([...game.servers.up])
    const hasStore = !game.servers.cutFromStore.has(server)
    // Among old vaults, each visit stands for an owner who returns after a long time.
    const vault = hasOldVaults
      ? { storage: oldVault(this.random.integer(0, OLD_VAULTS - 1)), kinds: OLD_KINDS }
      : this.vault
    const untilMs = startMs + MEAN_STAY_MS / 2 + this.random.integer(0, MEAN_STAY_MS)
    const visit: Visit = { server, node, vault, untilMs, isBusy: true }
    this.visit = visit
    const opened = await game.logIn(this.id, server).catch(refused)
    if (game.servers.up.get(server) !== node) return
    tally.logins.note(!opened)
    if (hasStore) {
      tally.loginsWithStore.note(!opened)
      tally.longestLoginMs = Math.max(tally.longestLoginMs, this.stage.nowMs - startMs)
    }
    if (!opened) return this.leave(RETRY_LOGIN_MS)
    visit.session = opened.session
    visit.isBusy = false
  }

  private async act(visit: Visit, session: SaveSession): Promise<void> {
    const { game, tally } = this.stage
    if (this.random.chance(1 / 6)) return this.buy(session)
    const place = this.random.chance(0.6) ? visit.vault : this.guild
    game.visited.add(place.storage)
    const storage = session.storage(place.storage)
    const kind = this.random.pick(place.kinds)
    const amount = this.random.integer(1, 64)
    if (this.random.chance(0.5)) {
      storage.insert(kind, amount)
      return
    }
    const wanted = Math.min(amount, Number(storage.quantity(kind)))
    if (wanted === 0) return
    const taken = await storage.take(kind, wanted).catch(refused)
    const leftSome = (taken?.amount ?? 0) < wanted && storage.quantity(kind) > 0n
    // If another player was merely quicker, the items are gone from view a moment later.
    if (leftSome) await game.servers.mesh.pass(1_000)
    if (this.visit === visit && !session.signal.aborted)
      tally.takes.note(leftSome && storage.quantity(kind) > 0n)
  }

  private async buy(session: SaveSession): Promise<void> {
    const { game, tally } = this.stage
    game.visited.add('shop').add('till')
    const trade = session.storage('shop').trade([
      { item: COIN, insert: 5, storage: 'till' },
      { item: WARE, take: 1 },
    ])
    const isDone = await trade.then(() => true, refused)
    if (!session.signal.aborted) tally.trades.note(!isDone)
  }
}

/** Each owner has kinds of its own, so that one's loss seldom hides another's gain. */
function placeOf(owner: string): Place {
  return { storage: `vault:${owner}`, kinds: [0, 1, 2].map((index) => `game:${owner}_${index}`) }
}

/** A refusal is a result. A defect of the library or of this benchmark ends the run. */
export function refused(error: unknown): undefined {
  if (!(error instanceof SiloMeshError) || ['INVALID_ARGUMENT', 'INVARIANT_VIOLATED'].includes(error.code))
    throw error
  return undefined
}
