/** The game of `bench busy`, which is the same on silo-mesh and on its peer. */
import { setTimeout as sleep } from 'node:timers/promises'
import { SeededRandom } from '../../src/base/util/seeded-random.js'
import { plainItem, range } from './core-game.js'

export const TICK_MS = 50
export const KINDS = 32
export const HOPPERS_A_CHUNK = 20
/** How many of a kind a hopper holds. */
export const STACK = 64
/** The items that each working hopper moves in a second. */
const HOPPER_PACE = 4
/** The `rate` of the transfers, by what limits their hoppers. */
export const HOPPER_RATES = { rate: HOPPER_PACE, supply: 64 } as const
/** The default of `silo-mesh/server`. */
const CHUNK_AUTOSAVE_MS = 30_000
export const WINDOW_SLOTS = 54
const GUILDS = 10
/** A burst has five clicks, and comes a fifth as often as a single move. */
const BURST = { moves: 5, pauseMs: 400 } as const
const STOCK = { vault: 256, guild: 256, base: 64 } as const

export type Counts = Record<string, number>

export interface Size {
  readonly servers: readonly string[]
  /** On each server, like the chunks. */
  readonly players: number
  readonly chunks: number
  /** How often each player moves. */
  readonly moveEveryMs: number
}

export interface Load {
  /** Players make single moves with a tenth of their windows open throughout, or open a window for each burst of moves. */
  readonly players: 'single' | 'bursts' | 'none'
  /** What limits the hoppers, if there are any: the rate of their transfers, or machines that handle one item at a time. */
  readonly hoppers: keyof typeof HOPPER_RATES | 'none'
  /** How often two players of a server trade face to face. */
  readonly dealsASecond?: number
}

/** The game runs in real time for the benchmark, and in virtual time for the test of its counts. */
export interface Time {
  nowMs(): number
  sleep(ms: number): Promise<unknown>
}

const REAL_TIME: Time = { nowMs: () => performance.now(), sleep }

export interface Move {
  readonly storage: string
  readonly item: string
  /** Positive for an insertion. */
  readonly amount: number
}

export interface Player {
  readonly name: string
  /** Resolves when the player sees the outcome. If any item has moved, `onSaved` is called once the database has the move. */
  move(move: Move, onSaved: () => void): Promise<unknown>
  /** Draws the storage until the signal fires. Resolves once the player may click. */
  openWindow(storage: string, options: { signal: AbortSignal; preloads: boolean }): Promise<void>
  logOut(): Promise<unknown>
}

export interface Hoppers {
  /** The game's own slots, by chunk and then by hopper. */
  readonly slots: readonly (readonly Counts[])[]
  /** How many items have passed between hoppers and storages. */
  moved(): number
  autosave(chunk: number): Promise<unknown>
  unload(): Promise<unknown>
}

/** Where one game server keeps its items. */
export interface Contender {
  logIn(player: string, kit: Counts): Promise<Player>
  loadChunks(rate: number): Promise<Hoppers>
  /** Stores what `trade` does to the items of two players in both of their saves or in none. Resolves when they see it. */
  deal(players: readonly string[], trade: (items: readonly Counts[]) => void): Promise<unknown>
}

/** What one server has done in a stretch of play. */
export interface Played {
  readonly seenMs: number[]
  readonly savedMs: number[]
  readonly openedMs: number[]
  vaultTakes: number
  /** The takes from vaults that have not ended within their turn of the event loop. */
  waitedTakes: number
  deals: number
  refused: number
  hopperItems: number
}

export const baseOf = (server: string, chunk: number) => `base:${server}-${chunk}`
const vaultOf = (server: string, player: number) => `vault:${server}-${player}`

/** Every storage, with how many it has of each kind at the start. */
export function stockOf({ chunks, players, servers }: Size): [storage: string, amount: number][] {
  const stock = (storages: string[], amount: number) => storages.map((id): [string, number] => [id, amount])
  return [
    ...stock(
      range(GUILDS).map((guild) => `guild:${guild}`),
      STOCK.guild,
    ),
    ...servers.flatMap((server) => [
      ...stock(
        range(players).map((player) => vaultOf(server, player)),
        STOCK.vault,
      ),
      ...stock(
        range(chunks).map((chunk) => baseOf(server, chunk)),
        STOCK.base,
      ),
    ]),
  ]
}

/** 32 stacks and four enchanted tools. */
export function kitOf(player: number): Counts {
  const tool = (number: number) =>
    `minecraft:diamond_pickaxe{custom_name:"Tool ${number}",damage:${number % 1_500},` +
    'enchantments:{"minecraft:efficiency":5,"minecraft:mending":1,"minecraft:unbreaking":3}}'
  return Object.fromEntries([
    ...range(KINDS).map((kind) => [plainItem(kind), 32]),
    ...range(4).map((slot) => [tool(4 * player + slot), 1]),
  ])
}

/** Of four hoppers, the first is an input that moves, and the second an output for the same kind. The third is an empty input, and the last a full output. */
export function hopperKitOf(hopper: number): Counts {
  if (hopper % 4 === 0) return { [plainItem(hopper)]: 64 }
  return hopper % 4 === 3 ? Object.fromEntries(range(5).map((kind) => [plainItem(kind), 64])) : {}
}

export function sumOf(counts: Counts): number {
  return Object.values(counts).reduce((sum, amount) => sum + amount, 0)
}

/** The share of the due moves, deals and hopper items that were made. Well below 1, the machine was too busy for the load. */
export function paceOf(
  { deals, hopperItems, seenMs }: Played,
  size: Size,
  load: Load,
  elapsedMs: number,
): number {
  const dueMoves = (size.players * elapsedMs) / size.moveEveryMs
  const dueItems = (size.chunks * HOPPERS_A_CHUNK * HOPPER_PACE * elapsedMs) / 2_000
  return Math.min(
    1,
    load.players === 'none' ? 1 : seenMs.length / dueMoves,
    load.hoppers === 'none' ? 1 : hopperItems / dueItems,
    load.dealsASecond ? (1_000 * deals) / (load.dealsASecond * elapsedMs) : 1,
  )
}

export async function inBatches<Made>(
  count: number,
  make: (number: number) => Promise<Made>,
): Promise<Made[]> {
  const made: Made[] = []
  while (made.length < count)
    made.push(
      ...(await Promise.all(range(Math.min(25, count - made.length)).map((at) => make(made.length + at)))),
    )
  return made
}

/** One server's players and machines, from their arrival to their departure. */
export class BusyGame {
  private readonly random: SeededRandom
  private readonly ending = new AbortController()
  /** The clicks and autosaves that have not ended yet. */
  private readonly underWay = new Set<Promise<unknown>>()
  private played = nothingPlayed()
  private players: Player[] = []
  private hoppers: Hoppers | undefined
  private contender: Contender | undefined
  private ticks = 0

  constructor(
    private readonly server: string,
    private readonly size: Size,
    private readonly load: Load,
    private readonly time = REAL_TIME,
  ) {
    // A row that repeated the moves of the one before it would find their rights in place.
    this.random = new SeededRandom(size.servers.indexOf(server) + 1).fork(Object.values(load).join(' '))
  }

  async begin(contender: Contender): Promise<void> {
    const { load, server, size } = this
    this.contender = contender
    if (load.players !== 'none')
      this.players = await inBatches(size.players, (number) =>
        contender.logIn(`${server}-${number}`, kitOf(number)),
      )
    if (load.hoppers !== 'none') this.hoppers = await contender.loadChunks(HOPPER_RATES[load.hoppers])
    for (const number of range(load.players === 'single' ? Math.ceil(size.players / 10) : 0))
      await this.players[number]!.openWindow(this.storageOf(number, number % 2 === 1), {
        signal: this.ending.signal,
        preloads: false,
      })
  }

  async play(seconds: number): Promise<Played> {
    const { time } = this
    const [played, beganMs, hopperItems] = [nothingPlayed(), time.nowMs(), this.hoppers?.moved() ?? 0]
    this.played = played
    for (let tick = 1; tick <= (seconds * 1_000) / TICK_MS; tick++) {
      await time.sleep(Math.max(0, beganMs + tick * TICK_MS - time.nowMs()))
      this.tick()
    }
    this.played = nothingPlayed()
    return { ...played, hopperItems: (this.hoppers?.moved() ?? 0) - hopperItems }
  }

  async end(): Promise<void> {
    await Promise.all(this.underWay)
    this.ending.abort()
    await inBatches(this.players.length, (number) => this.players[number]!.logOut())
    await this.hoppers?.unload()
  }

  private tick(): void {
    const tick = this.ticks++
    this.tickPlayers(tick)
    if (this.hoppers) this.tickChunks(tick, this.hoppers)
  }

  private tickPlayers(tick: number): void {
    const { load, players } = this
    const everyMs = this.size.moveEveryMs * (load.players === 'bursts' ? BURST.moves : 1)
    for (const number of dueIn(tick, players.length, everyMs)) {
      // Four of five moves use the player's vault, and the fifth a guild's chest that all servers share.
      const storage = this.storageOf(number, this.random.chance(0.2))
      const clicks =
        load.players === 'bursts'
          ? this.burst(players[number]!, storage)
          : this.click(players[number]!, storage)
      this.follow(clicks)
    }
    for (const _ of dueIn(tick, load.dealsASecond ?? 0, 1_000)) this.follow(this.deal())
  }

  private tickChunks(tick: number, hoppers: Hoppers): void {
    const { slots } = hoppers
    const [everyMs, most] =
      this.load.hoppers === 'supply' ? [1_000 / HOPPER_PACE, 1] : [1_000, Number.POSITIVE_INFINITY]
    for (const chunk of dueIn(tick, slots.length, everyMs)) carry(slots[chunk]!, most)
    // The chunks of a real game are loaded at different times, so a measurement of any length has its share of their autosaves.
    for (const chunk of dueIn(tick, slots.length, CHUNK_AUTOSAVE_MS)) this.follow(hoppers.autosave(chunk))
  }

  private follow(work: Promise<unknown>): void {
    this.underWay.add(work)
    void work.then(() => this.underWay.delete(work))
  }

  private storageOf(player: number, isOfGuild: boolean): string {
    return isOfGuild ? `guild:${(player >> 1) % GUILDS}` : vaultOf(this.server, player)
  }

  private async burst(player: Player, storage: string): Promise<void> {
    const [window, beganMs] = [new AbortController(), this.time.nowMs()]
    await player.openWindow(storage, { signal: window.signal, preloads: storage.startsWith('vault:') })
    this.played.openedMs.push(this.time.nowMs() - beganMs)
    for (let click = 0; click < BURST.moves; click++) {
      await this.time.sleep(BURST.pauseMs)
      await this.click(player, storage)
    }
    window.abort()
  }

  private async click(player: Player, storage: string): Promise<void> {
    const { random, time } = this
    const amount = random.integer(1, 8) * (random.chance(0.5) ? 1 : -1)
    const beganMs = time.nowMs()
    const onSaved = () => void this.played.savedMs.push(time.nowMs() - beganMs)
    // Clicks begin in a microtask, so this callback runs only when every promise of this turn has settled.
    let isInTurn = true
    process.nextTick(() => {
      isInTurn = false
    })
    try {
      await player.move({ storage, item: plainItem(random.integer(0, KINDS - 1)), amount }, onSaved)
    } catch (error) {
      return this.refused(error)
    }
    const { played } = this
    played.seenMs.push(time.nowMs() - beganMs)
    if (amount > 0 || !storage.startsWith('vault:')) return
    played.vaultTakes += 1
    if (!isInTurn) played.waitedTakes += 1
  }

  /** Two players each give the other an item. */
  private async deal(): Promise<void> {
    const { players, random } = this
    const first = random.integer(0, players.length - 1)
    const second = (first + random.integer(1, players.length - 1)) % players.length
    const give = (from: Counts, to: Counts) => {
      const item = plainItem(random.integer(0, KINDS - 1))
      if (!from[item]) return
      from[item] -= 1
      to[item] = (to[item] ?? 0) + 1
    }
    try {
      await this.contender!.deal([players[first]!.name, players[second]!.name], ([one, other]) => {
        give(one!, other!)
        give(other!, one!)
      })
      this.played.deals += 1
    } catch (error) {
      this.refused(error)
    }
  }

  private refused(error: unknown): void {
    if (!(error as { retryable?: boolean }).retryable) throw error
    this.played.refused += 1
  }
}

function nothingPlayed(): Played {
  return {
    seenMs: [],
    savedMs: [],
    openedMs: [],
    vaultTakes: 0,
    waitedTakes: 0,
    deals: 0,
    refused: 0,
    hopperItems: 0,
  }
}

/** Those of `count` players or chunks whose turn falls into a tick, if each has one turn in `everyMs` and they are evenly spread. */
function dueIn(tick: number, count: number, everyMs: number): number[] {
  const turnsBefore = (ticks: number) => Math.floor((ticks * TICK_MS * count) / everyMs)
  const due: number[] = []
  for (let turn = turnsBefore(tick); turn < turnsBefore(tick + 1); turn++) due.push(turn % count)
  return due
}

/** The game's machines carry up to `most` of what each output has received to the input beside it. */
function carry(hoppers: readonly Counts[], most: number): void {
  for (let input = 0; input < hoppers.length; input += 4) {
    const [to, from] = [hoppers[input]!, hoppers[input + 1]!]
    for (const item in from) {
      const amount = Math.min(most, from[item]!)
      to[item] = (to[item] ?? 0) + amount
      if (amount === from[item]) delete from[item]
      else from[item]! -= amount
    }
  }
}
