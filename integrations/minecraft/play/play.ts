/**
 * Two Minecraft servers share a chest. Bots move items by clicks while the link between the servers is cut and each
 * server is killed. A killed server stays down until its bots have played on at the other, and in the end every item is
 * counted. `npm run play -- --help` lists the options.
 *
 * The bots click enchanted swords, long books and ordinary stacks in and out of the chest, change servers, and disconnect
 * in the middle of a take. On flying-squid they also hand stacks to each other, and empty a barrel that a transfer fills.
 * The lobby is the keeper. The verdict adds up the inventories as the clients receive them, their
 * debts, the machines' saves and the storage.
 */
import { randomBytes } from 'node:crypto'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Player, Tally } from './bot.js'
import type { GameServer } from './game.js'
import { minestom } from './minestom.js'
import { createRealEnvironment, freePort, holdsWithin, Lane, LinkProxy } from './platform.js'
import { flyingSquid } from './server-process.js'
import type { GameStack, ServerName, ServerSetup } from './stage.js'
import { compare, countItems } from './verdict.js'

export interface PlayOptions {
  /** The command line of a Minestom server. Without it, the servers are flying-squid. */
  readonly minestom?: readonly string[]
  readonly clicks: number
  readonly checkpoints: boolean
  readonly stay: boolean
  readonly json: boolean
}

const PLAYERS = ['Alex', 'Steve', 'Kai']
const LEAST_SWITCHES = 10
/** Long enough for logins and takes to run into their timeouts. */
const CUT_MS = 6_000
const STALL_MS = 10_000
/** The play fails when nobody could click for this long. */
const STALLED_MS = 120_000

/** Returns whether every item was found exactly once. */
export async function play(options: PlayOptions): Promise<boolean> {
  const startedMs = performance.now()
  const seconds = () => Math.round((performance.now() - startedMs) / 100) / 10
  const say = (text: string) =>
    (options.json ? console.error : console.log)(`${seconds().toFixed(1).padStart(6)} s  ${text}`)

  const directory = await mkdtemp(join(tmpdir(), 'silo-mesh-play-'))
  await mkdir(join(directory, 'saves'))
  await writeFile(join(directory, 'secret'), randomBytes(32), { mode: 0o600 })
  const link = new Lane()
  const proxies: { close(): void }[] = []
  const setupOf = async (name: ServerName): Promise<ServerSetup> => {
    const port = await freePort()
    const proxy = await LinkProxy.open(link, link, () => port)
    proxies.push(proxy)
    const mesh = { port, proxy: proxy.address }
    return { name, directory, checkpoints: options.checkpoints, gamePort: await freePort(), mesh }
  }
  const game = options.minestom ? minestom(options.minestom) : flyingSquid
  const servers = game.servers(await setupOf('lobby'), await setupOf('mine'))
  const [lobby, mine] = servers
  const tally = new Tally()
  const players = PLAYERS.map((name) => new Player(name, tally, game))
  const faults = { kills: 0, cuts: 0, stalls: 0 }
  const ground: GameStack[] = []
  let isOver = false

  const environment = createRealEnvironment()
  const until = async (what: string, isSo: () => boolean) => {
    if (!(await holdsWithin(environment, isSo, STALLED_MS)))
      throw new Error(`waited ${STALLED_MS / 1_000} s in vain until ${what}`)
  }

  const clicks = async (share: number) => {
    const goal = tally.clicks + share * options.clicks
    for (let seen = tally.clicks; seen < goal; seen = tally.clicks)
      await until('a player clicks', () => tally.clicks > seen)
  }

  const killAndPlayOn = async (server: GameServer, other: GameServer) => {
    const { name } = server.setup
    const guests = () => players.filter(({ activeOn }) => activeOn === server)
    ground.push(...((await server.sweep?.()) ?? []))
    await until(`somebody plays on ${name}`, () => guests().length > 0)
    const stranded = guests()
    await server.kill()
    faults.kills += 1
    say(`${name} is killed with SIGKILL, after ${tally.clicks} clicks`)
    await Promise.all(
      stranded.map(async (player) => {
        const news = `${player.name} has come from ${name}, and moves items on ${other.setup.name}`
        await until(news, () => player.activeOn === other)
        say(news)
      }),
    )
    await clicks(0.1)
    await server.start()
    say(`${name} runs again`)
  }

  /** The stall begins when a player has just dropped an item that the stored save still has, and goes to the other server. */
  const stall = async () => {
    let stalled: Promise<void> | undefined
    players[0]!.beforeSecondLogin = (server) => {
      say(
        `${server.setup.name} is frozen for ${STALL_MS / 1_000} s, and ${PLAYERS[0]} logs in on the other server`,
      )
      stalled = server.stall!(STALL_MS)
    }
    await until('a player logs in twice', () => stalled !== undefined)
    await stalled
    faults.stalls += 1
  }

  const direct = async () => {
    // Windows has no signal that freezes a process.
    if (game.allowsDrops && process.platform !== 'win32') await stall()
    await clicks(0.2)
    say('the link between the servers is cut')
    const heal = link.cut()
    faults.cuts += 1
    await Promise.all([clicks(0.15), sleep(CUT_MS)])
    heal()
    say('the link is back')
    await clicks(0.15)
    await killAndPlayOn(mine, lobby)
    await clicks(0.15)
    await killAndPlayOn(lobby, mine)
    await clicks(0.15)
    await until('the players have changed servers often enough', () => tally.switches >= LEAST_SWITCHES)
    if (game.allowsDrops) await until('a player has logged in twice', () => tally.secondLogins > 0)
    if (game.allowsDeals) await until('a stack has changed hands', () => tally.deals > 0)
  }

  try {
    say(
      `starting two ${game.title} servers for Minecraft ${game.version}${options.checkpoints ? '' : ' that save without checkpoints'}`,
    )
    for (const server of servers) await server.start()
    const kit = await lobby.ask('kit')
    const { stock } = game
    const expected = [...(await lobby.ask('furnish')), ...stock, ...PLAYERS.flatMap(() => kit)]
    say(`${PLAYERS.join(', ')} begin to play`)
    const playing = players.map((player, number) => player.play(servers, number, () => isOver))
    await Promise.all([direct().finally(() => (isOver = true)), ...playing])

    say('counting the inventories, the machines and the storage')
    for (const server of servers) ground.push(...((await server.sweep?.()) ?? []))
    const carried: GameStack[] = []
    for (const player of players) carried.push(...(await player.inventory(lobby)))
    for (const server of servers) await server.ask('close-saves')
    const inMachines = [...(await lobby.ask('machines')), ...(await mine.ask('machines'))]
    const stored = await lobby.ask('storage')
    const converged = compare(stored, await mine.ask('storage')).differences.length === 0
    const { lost, duplicated, differences } = compare(expected, [
      ...carried,
      ...inMachines,
      ...stored,
      ...ground,
    ])
    const fed = countItems(stock) - countItems(await mine.ask('machines'))
    const hasPlayed =
      (tally.takeOvers > 0 || !options.checkpoints) &&
      tally.takes > 0 &&
      tally.moves > tally.takes &&
      (!game.allowsDrops || (ground.length > 0 && tally.cursors > 0)) &&
      (fed > 0 || stock.length === 0)
    const passed = lost === 0 && duplicated === 0 && converged && hasPlayed
    const items = {
      expected: countItems(expected),
      players: countItems(carried),
      machines: countItems(inMachines),
      storage: countItems(stored),
      ground: countItems(ground),
    }

    for (const { item, expected, found } of differences.slice(0, 10))
      say(`  ${found} instead of ${expected}: ${item}`)
    say(
      `${items.players} items with the players, ${items.machines} in the machines, ${items.ground} on the ground and ${items.storage} in the storage, of ${items.expected}`,
    )
    say(
      `${tally.clicks} clicks, ${tally.moves} of which moved items; ${tally.logins} logins, ${tally.takeOvers} with a save taken over`,
    )
    if (game.allowsDeals) say(`${tally.deals} stacks changed hands outside the storage`)
    if (stock.length > 0) say(`the quarry fed in ${fed} items`)
    if (!converged) say('the servers disagree about the storage')
    say(
      `${passed ? 'PASSED' : 'FAILED'}: ${lost} items lost, ${duplicated} duplicated (${faults.cuts} link cut, ${faults.kills} servers killed)`,
    )
    if (options.json)
      console.log(
        JSON.stringify({
          passed,
          lost,
          duplicated,
          converged,
          ...faults,
          ...tally,
          take_overs: tally.takeOvers,
          second_logins: tally.secondLogins,
          fed,
          items,
          seconds: seconds(),
        }),
      )
    if (options.stay) await stay(servers, game.version, say)
    await Promise.all(servers.map((server) => server.kill()))
    if (passed || !options.checkpoints) await rm(directory, { recursive: true, maxRetries: 5 })
    else console.error(`the servers' logs are in ${directory}`)
    return passed
  } catch (error) {
    throw new Error(`${(error as Error).message}; the servers' logs are in ${directory}`, { cause: error })
  } finally {
    isOver = true
    for (const proxy of proxies) proxy.close()
    await Promise.all(servers.map((server) => server.kill()))
  }
}

/** The count has closed the saves of the machines, so the servers are started anew. */
async function stay(
  servers: readonly GameServer[],
  version: string,
  say: (text: string) => void,
): Promise<void> {
  await Promise.all(servers.map((server) => server.kill()))
  await Promise.all(servers.map((server) => server.start()))
  say(`the servers stay up for Minecraft Java Edition ${version}; press Ctrl-C to end them`)
  for (const { setup } of servers) say(`  ${setup.name}: 127.0.0.1:${setup.gamePort}`)
  await new Promise((resolve) => process.once('SIGINT', resolve).once('SIGTERM', resolve))
}
