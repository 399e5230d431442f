import { pause } from '../../base/util/deadline.js'
import { SeededRandom } from '../../base/util/seeded-random.js'
import { ProcessFailure } from '../../platform/forked-program.js'
import { UNSAVED_STAY_MS } from '../../saves/server/sick-disk.js'
import { addItems, type Inventory, type Items, type PlayerFacts } from '../core/history/plays.js'
import { type Character, characterOf, SHOP_STOCK, WARE } from '../players/habits.js'
import { CHUNK, HOPPER_STOCK } from '../players/hopper-chunk.js'
import { RECOMMENDED } from '../players/log-in.js'
import { itemsInOldVaults, pickOldVault } from '../players/old-vaults.js'
import type { ChaosServer } from './chaos-server.js'
import { PATIENCE_MS, type Stage } from './stage.js'

const NAMES = 'steve alex ari efe kai makena noor sunny zuri lena omar yuki'.split(' ')
const PLAYERS_A_SERVER = 4
const SHORTEST_STAY_MS = 1_000
const LONGEST_STAY_MS = 3_000
/** How long a player waits for a server to confirm the logout, and after a login that was refused. */
const IMPATIENCE_MS = 500
const FIRST_LOGINS_MS = 15_000
const LOOK_MS = 50
/** With so many vaults, each keeper is responsible for some. */
const ERRAND_VAULTS = 16

interface Stay {
  readonly server: ChaosServer
  readonly login: string
  /** Tells the process that has the session from a later one of the same server. */
  readonly pid: number | undefined
}

/** Sends the players from server to server, as the proxy of a network does. It outlives the servers' crashes. */
export class PlayerProxy {
  private readonly roamers: readonly Character[]
  /** The player who runs the errands of scripts, and is offline otherwise. */
  private readonly collector = characterOf('collector', 0)
  /** Where each player is, by name. */
  private readonly stays = new Map<string, Stay>()
  /** The players who do not leave their server for now. */
  private readonly held = new Set<string>()
  /** The players who do not log in for now. */
  private readonly away = new Set<string>()
  private roaming: Promise<unknown> = Promise.resolve()
  private isResting = false
  private errands = 0
  /** The server that has loaded the chunk last. */
  private chunkHost: string | undefined

  constructor(private readonly stage: Stage) {
    this.roamers = Array.from({ length: PLAYERS_A_SERVER * stage.servers.size }, (_, index) => {
      const round = Math.floor(index / NAMES.length)
      return characterOf(`${NAMES[index % NAMES.length]}${round > 0 ? round + 1 : ''}`, index)
    })
  }

  get facts(): PlayerFacts {
    const created: Items = { [WARE]: SHOP_STOCK }
    const { oldVaults } = this.stage.cast
    const stocks = oldVaults ? [itemsInOldVaults(oldVaults)] : []
    if (this.chunkHost) stocks.push(HOPPER_STOCK)
    for (const items of [...this.everybody.map(({ kit }) => kit), ...stocks])
      for (const [item, amount] of Object.entries(items)) addItems(created, item, amount)
    const { saves = 'folder' } = this.stage.options
    const names = this.everybody.map(({ name }) => name)
    return {
      names,
      saves,
      created,
      silentMs: RECOMMENDED.takeOverSilentAfterMs,
      unsavedStayMs: UNSAVED_STAY_MS,
      ...(this.chunkHost && { chunk: CHUNK }),
    }
  }

  /** What each player gets at the first login. */
  get kits(): Record<string, Items> {
    return Object.fromEntries(this.everybody.map(({ kit, name }) => [name, kit]))
  }

  private get everybody(): Character[] {
    return [...this.roamers, this.collector]
  }

  /** Gives every player time to log in, so that the first fault meets open sessions. */
  async play(): Promise<void> {
    const random = new SeededRandom(this.stage.options.seed).fork('proxy')
    this.roaming = Promise.all(this.roamers.map((each) => this.roam(each, random.fork(each.name))))
    this.roaming.catch((error: Error) => this.stage.end(error))
    await this.stage.becomes(FIRST_LOGINS_MS, async () => this.stays.size === this.roamers.length)
  }

  /** Resolves when every player has logged out. */
  async rest(): Promise<void> {
    this.isResting = true
    await this.roaming
  }

  /** The names of the players whose last login was on that server. */
  playersOn(server: string): string[] {
    return [...this.stays].flatMap(([name, stay]) => (stay.server.id === server ? [name] : []))
  }

  /** Keeps these players on their servers until the returned function is called. */
  hold(names: readonly string[]): () => void {
    for (const name of names) this.held.add(name)
    return () => {
      for (const name of names) this.held.delete(name)
    }
  }

  /** As `hold`, and if their server crashes, they log in nowhere else. */
  keepAway(names: readonly string[]): () => void {
    const release = this.hold(names)
    for (const name of names) this.away.add(name)
    return () => {
      release()
      for (const name of names) this.away.delete(name)
    }
  }

  /** See `Chaos.putAway`. */
  async depositInNewVaults(): Promise<() => Promise<void>> {
    const errand = ++this.errands
    const storages = Array.from({ length: ERRAND_VAULTS }, (_, index) => `vault:errand${errand}-${index}`)
    const run = (kind: 'insert' | 'take') =>
      this.stage.until(`a login to ${kind} items`, async () => {
        // The keepers come first, so this is an ordinary server if any is left.
        const server = this.stage.awake.findLast(({ isStalled }) => !isStalled)
        return (await server?.call('errand', { character: this.collector, kind, storages })) ?? false
      })
    await run('insert')
    return () => run('take')
  }

  /** Has a player open some of the old vaults on this server, if the run has any. */
  async openOldVaults(server: ChaosServer): Promise<void> {
    const { cast, options } = this.stage
    const { oldVaults } = cast
    if (!oldVaults) return
    const random = new SeededRandom(options.seed).fork(`old vaults on ${server.id}`)
    const storages = Array.from({ length: ERRAND_VAULTS }, () => pickOldVault(random, oldVaults))
    await this.stage.until(`a login on ${server.id}`, () =>
      server.call('errand', { character: this.collector, kind: 'open', storages }),
    )
  }

  /** See `Chaos.loadChunk`. */
  async loadChunk(server: string): Promise<void> {
    this.chunkHost = server
    await this.stage.server(server).call('loadChunk', undefined)
  }

  /** Reads every inventory. Each server loads some, so one whose store has not recovered shows as missing players. */
  async count(): Promise<Inventory[]> {
    const { stage } = this
    const servers = [...stage.servers.values()]
    const counted = await Promise.all(
      this.everybody.map(async (character, index) => {
        const found: Inventory[] = []
        await stage.becomes(PATIENCE_MS, async () => {
          const inventory = await servers[index % servers.length]!.call('count', character)
          if (inventory) found.push(inventory)
          else await this.pause(IMPATIENCE_MS)
          return inventory !== null
        })
        return found
      }),
    )
    if (this.chunkHost === undefined) return counted.flat()
    const items = await stage.server(this.chunkHost).call('countChunk', undefined)
    return [...counted.flat(), { type: 'inventory', player: CHUNK, login: '', items, debts: {}, awaited: [] }]
  }

  private async roam(character: Character, random: SeededRandom): Promise<void> {
    const { name } = character
    let stay: Stay | undefined
    while (!this.isResting) {
      const former = stay
      // Some proxies connect to the next server first, and leave it to the mesh to end the former session.
      if (former && random.chance(0.5)) await this.logOut(former)
      const open = this.stage.awake.filter(({ isPlaying }) => isPlaying)
      stay = open.length > 0 ? await this.logIn(character, random.pick(open)) : undefined
      if (stay) this.stays.set(name, stay)
      if (former) await this.logOut(former)
      if (stay) await this.linger(name, stay, random.integer(SHORTEST_STAY_MS, LONGEST_STAY_MS))
      else await this.pause(IMPATIENCE_MS)
      while (this.away.has(name) && !this.isResting) await this.pause(LOOK_MS)
    }
    if (stay) await this.logOut(stay)
  }

  private async logIn(character: Character, server: ChaosServer): Promise<Stay | undefined> {
    const { pid } = server
    const login = await server.call('logIn', character).catch(unlessGone(server, pid))
    return login ? { server, login, pid } : undefined
  }

  private async logOut({ login, pid, server }: Stay): Promise<void> {
    if (server.pid !== pid) return
    // A frozen server gets the request when it goes on.
    const done = server.call('logOut', login).catch(() => undefined)
    await Promise.race([done, this.pause(IMPATIENCE_MS)])
  }

  private async linger(name: string, { pid, server }: Stay, stayMs: number): Promise<void> {
    const untilMs = this.stage.now() + stayMs
    while (!this.isResting && server.pid === pid && (this.stage.now() < untilMs || this.held.has(name)))
      await this.pause(LOOK_MS)
  }

  private pause(delayMs: number): Promise<void> {
    return this.stage.orEnd(pause(this.stage.environment.scheduler, delayMs))
  }
}

/** A server that was killed or has stayed frozen gives no answer. The failure of any other ends the run. */
function unlessGone(server: ChaosServer, pid: number | undefined): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof ProcessFailure && (server.pid !== pid || server.isFrozen)) return undefined
    throw error
  }
}
