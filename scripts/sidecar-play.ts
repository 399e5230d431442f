/**
 * Two games in another language share a storage through the game API, each with a node beside it. They move items while
 * the links are cut and a game and a node are killed, and in the end every item is counted. scripts/play.mjs runs it.
 */
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { holdsWithin } from '../src/base/util/deadline.js'
import { freePort } from '../src/platform/free-port.js'
import { Lane, LinkProxy } from '../src/platform/link-proxy.js'
import { createRealEnvironment } from '../src/platform/real-environment.js'
import type { Extra, Game, GameMessage, MeshAddresses } from './play/game.js'
import { java } from './play/java.js'
import { luanti } from './play/luanti.js'
import { Program } from './play/program.js'
import { type Counts, Sidecar } from './play/sidecar.js'

export interface SidecarPlayOptions {
  readonly game: 'java' | 'luanti'
  /** How many moves the games make at least. */
  readonly clicks: number
  readonly checkpoints: boolean
  readonly json: boolean
}

const CUT_MS = 3_000
const PATIENCE_MS = 120_000
const environment = createRealEnvironment()

/** Returns whether every item was found exactly once. */
export async function play(options: SidecarPlayOptions): Promise<boolean> {
  const directory = await mkdtemp(join(tmpdir(), 'silo-mesh-play-'))
  const stage = new Stage(options, directory)
  try {
    const passed = await stage
      .run(options.game === 'java' ? java(directory) : luanti())
      .finally(() => stage.close())
    if (passed) await rm(directory, { recursive: true, maxRetries: 5 })
    else console.error(`the logs are in ${directory}`)
    return passed
  } catch (error) {
    if ((await readdir(directory)).length > 0)
      throw new Error(`${(error as Error).message}; the logs are in ${directory}`, { cause: error })
    await rm(directory, { recursive: true })
    throw error
  }
}

/** A game with its node. */
class Server {
  readonly game: Program<GameMessage>
  command: readonly string[] = []
  variables: Readonly<Record<string, string>> = {}
  /** The latest value of each field that the game has reported since it started. */
  state: GameMessage = {}
  taken = 0
  fed = 0
  switches = 0
  pushes = 0

  constructor(
    readonly node: Sidecar,
    readonly meshPort: number,
    readonly proxy: LinkProxy,
  ) {
    this.game = new Program(`the game of ${node.name}`, join(node.directory, 'game.log'), (message) => {
      this.state = { ...this.state, ...message }
      if (message.node) node.startedByGame(message.node)
      this.taken += message.moved ?? 0
      this.fed += message.fed ?? 0
      this.pushes += message.pushed ?? 0
      this.switches += message.switched ?? 0
    })
  }

  /** Other nodes reach this one only through the proxy, which the play can cut. */
  get addresses(): MeshAddresses {
    return { listen: `127.0.0.1:${this.meshPort}`, advertise: this.proxy.address }
  }

  get meshFlags(): string[] {
    const { advertise, listen } = this.addresses
    return ['--server', this.node.name, '--listen', listen, '--advertise', advertise]
  }

  startGame(): void {
    this.state = {}
    this.game.start(this.command, '', this.variables)
  }
}

class Stage {
  private readonly startedMs = performance.now()
  private readonly link = new Lane()
  private readonly servers: Server[] = []
  private extra: Extra | undefined

  constructor(
    private readonly options: SidecarPlayOptions,
    private readonly directory: string,
  ) {}

  async run(game: Game): Promise<boolean> {
    this.say(`starting two ${game.title}${this.options.checkpoints ? '' : ' that ignore their checkpoints'}`)
    const [lobby, mine] = await this.start(game)
    await this.moves(0.25)

    this.say('the links between the nodes are cut')
    const heal = this.link.cut()
    await sleep(CUT_MS)
    heal()
    this.say('the links are back')
    await this.moves(0.25)

    await mine.game.kill()
    mine.node.lostItsGame()
    this.say('the game of mine is killed with SIGKILL')
    mine.startGame()
    await this.moves(0.25)

    await lobby.node.kill()
    this.say('the node of lobby is killed with SIGKILL')
    if (!game.bringsNode) lobby.node.start()
    await this.until('the node to start again', () => lobby.node.isUp)
    await this.moves(0.25)
    await this.until(
      'players to change servers, and chests to move',
      () =>
        lobby.switches + mine.switches >= game.least.switches &&
        lobby.pushes + mine.pushes >= game.least.pushes,
    )
    return this.judge(game, lobby, mine)
  }

  async close(): Promise<void> {
    await Promise.all(this.servers.map(({ game }) => game.kill()))
    await this.extra?.close()
    await Promise.all(this.servers.map(({ node }) => node.kill()))
    for (const { proxy } of this.servers) proxy.close()
  }

  private async start(game: Game): Promise<[Server, Server]> {
    const [lobby, mine] = [await this.addServer('lobby', game), await this.addServer('mine', game)]
    for (const server of this.servers) {
      const { directory, url } = server.node
      server.command = await game.install({ directory, url, ...server.addresses }, this.options.checkpoints)
    }
    await this.startNode(lobby, game)
    const { token } = await lobby.node.command('invite', '--timeout-ms', '60000')
    await this.startNode(mine, game, token)
    this.extra = await game.extra?.(lobby.node, lobby.proxy.address)
    if (!game.bringsNode) for (const server of this.servers) server.startGame()
    return [lobby, mine]
  }

  /** Without a token the node founds the mesh. */
  private async startNode(server: Server, game: Game, token?: string): Promise<void> {
    const { meshFlags, node } = server
    if (game.bringsNode) {
      server.variables = { PATH: '', INVITE: token ?? 'found' }
      server.startGame()
    } else if (token === undefined) {
      await node.command('init', '--cluster', 'play', ...meshFlags)
      node.start()
    } else node.start(['join', '-', ...meshFlags], token)
    await this.until(`the node of ${node.name} to start`, () => node.isUp)
  }

  private async addServer(name: string, game: Game): Promise<Server> {
    const home = join(this.directory, name)
    await mkdir(home)
    const port = await freePort()
    const proxy = await LinkProxy.open(this.link, this.link, () => port)
    this.servers.push(new Server(await Sidecar.create(name, home, game.bringsNode), port, proxy))
    return this.servers.at(-1)!
  }

  /** Waits until each game has made its part of this share of the moves, some of them out of the storage. */
  private async moves(share: number): Promise<void> {
    const extraGoal = this.extra?.nextGoal()
    const goals = this.servers.map((server) => {
      const { fed, taken } = server
      const goal = fed + taken + (share * this.options.clicks) / this.servers.length
      return () => server.taken > taken && server.fed + server.taken >= goal
    })
    const patienceMs = PATIENCE_MS + this.options.clicks * 1_000
    await this.until('the games to move items', () => goals.every((isReached) => isReached()), patienceMs)
    if (extraGoal) await this.until(extraGoal.what, extraGoal.isReached)
  }

  private async judge(game: Game, lobby: Server, mine: Server): Promise<boolean> {
    this.say('counting the inventories and the storage')
    const { servers } = this
    const signal = (name: string) =>
      Promise.all(servers.map(({ node }) => writeFile(join(node.directory, name), '')))
    await signal('finish')
    const extra = await this.extra?.finish()
    let stored: Counts = {}
    const isSettled = async () => {
      if (!servers.every(({ state }) => state.idle)) return false
      stored = await lobby.node.content('vault')
      if (game.emptiesStorage && Object.keys(stored).length > 0) return false
      return isDeepStrictEqual(stored, await mine.node.content('vault'))
    }
    await this.until('the games to rest and the nodes to agree', isSettled)
    await signal('report')
    await this.until('the games to report', () => servers.every(({ state }) => state.debts !== undefined))
    await this.until('the nodes to agree', isSettled)

    const expected = sum([...servers.map(({ state }) => state.kit), extra?.kit])
    const held = sum([...servers.map(({ state }) => state.held), extra?.held])
    const { lost, duplicated } = this.compare(expected, sum([held, stored]))
    const isFromJar = servers.every(({ state }) => state.node?.isFromJar === true)
    const passed = lost === 0 && duplicated === 0 && (extra?.passed ?? true) && isFromJar === game.bringsNode
    const items = { expected: total(expected), players: total(held), storage: total(stored) }
    const [fed, taken] = [lobby.fed + mine.fed, lobby.taken + mine.taken]
    const debts = lobby.state.debts! + mine.state.debts!
    this.say(`${items.players} items in the games and ${items.storage} in the storage, of ${items.expected}`)
    if (debts > 0) this.say(`the count includes a debt of ${debts} items, which others took before the crash`)
    if (extra) this.say(JSON.stringify(extra.facts))
    this.say(
      `${passed ? 'PASSED' : 'FAILED'}: ${lost} items lost, ${duplicated} duplicated (1 link cut, 1 game and 1 node killed)`,
    )
    const verdict = {
      passed,
      lost,
      duplicated,
      converged: true,
      kills: 2,
      cuts: 1,
      moves: fed + taken,
      fed,
      debts,
      switches: lobby.switches + mine.switches,
      pushes: lobby.pushes + mine.pushes,
      from_jar: isFromJar,
    }
    if (this.options.json)
      console.log(JSON.stringify({ ...verdict, ...extra?.facts, items, seconds: this.seconds() }))
    return passed
  }

  private compare(expected: Counts, found: Counts): { lost: number; duplicated: number } {
    let [lost, duplicated] = [0, 0]
    for (const kind of Object.keys({ ...expected, ...found })) {
      const surplus = (found[kind] ?? 0) - (expected[kind] ?? 0)
      if (surplus !== 0) this.say(`  ${found[kind] ?? 0} instead of ${expected[kind] ?? 0}: ${kind}`)
      lost += Math.max(0, -surplus)
      duplicated += Math.max(0, surplus)
    }
    return { lost, duplicated }
  }

  private async until(
    what: string,
    holds: () => boolean | Promise<boolean>,
    patienceMs = PATIENCE_MS,
  ): Promise<void> {
    const look = async () => {
      if (await holds()) return true
      for (const { game, node } of this.servers) {
        const failure = game.failure ?? node.program.failure
        if (failure) throw failure
      }
      return false
    }
    if (!(await holdsWithin(environment, look, patienceMs)))
      throw new Error(`waited ${patienceMs / 1_000} s for ${what}`)
  }

  private seconds(): number {
    return Math.round((performance.now() - this.startedMs) / 100) / 10
  }

  private say(text: string): void {
    const line = `${this.seconds().toFixed(1).padStart(6)} s  ${text}`
    if (this.options.json) console.error(line)
    else console.log(line)
  }
}

function sum(all: readonly (Counts | undefined)[]): Counts {
  const sums: Record<string, number> = {}
  for (const [kind, count] of all.flatMap((counts) => Object.entries(counts ?? {})))
    sums[kind] = (sums[kind] ?? 0) + count
  return sums
}

function total(counts: Counts): number {
  return Object.values(counts).reduce((all, count) => all + count, 0)
}
