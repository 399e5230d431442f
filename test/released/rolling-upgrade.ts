/** A mesh of the latest release is upgraded one server at a time, while players trade through one vault. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { freePort } from '../../src/platform/free-port.js'
import type { ServerOptions } from '../../src/server.js'
import { until } from '../until.js'
import { MARKET, type Market } from './market.js'
import type { Build } from './releases.js'
import { LOOPBACK, PATIENT, Servers } from './servers.js'

const COIN = 'game:coin'
const COINS_EACH = 100
const PLAYERS = ['ann', 'bób', 'cid']
const VISITS_A_STEP = 3
/** All servers share one thread, which more visits would keep from their heartbeats on a busy machine. */
const BETWEEN_VISITS_MS = 1_000

type Roles = Pick<ServerOptions, 'found' | 'kind'>

/** The settings of each server, in the order of their upgrades, which leave them as they are. */
export const PLANS = {
  'with kinds': [{ kind: 'keeper', found: true }, { kind: 'keeper' }, { kind: 'keeper' }, { kind: 'game' }],
  'without kinds, its founder first': [{ found: true }, {}, {}],
  'without kinds, its founder last': [{}, {}, { found: true }],
  'with neither kinds nor a group': [{}, {}, {}],
} satisfies Record<string, Roles[]>

/** Players who keep changing servers. Each visit puts coins into the vault and takes some out. */
class Crowd {
  visits = 0
  readonly open = new Map<string, Market>()
  private readonly underWay = new Map<string, { server: string; done: Promise<void> }>()
  private isOver = false
  private readonly playing = Promise.all(PLAYERS.map((player) => this.play(player)))

  /** Resolves after some further visits, and rejects if one has failed. */
  async goOn(): Promise<void> {
    const goal = this.visits + VISITS_A_STEP
    await Promise.race([this.playing, until(() => this.visits >= goal)])
  }

  /** Sends no more players to a server, as a proxy would, and waits for those who are there. */
  async drain(name: string): Promise<void> {
    this.open.delete(name)
    await Promise.all(
      [...this.underWay.values()].flatMap(({ done, server }) => (server === name ? done : [])),
    )
  }

  async end(): Promise<void> {
    this.isOver = true
    await this.playing
  }

  private async play(player: string): Promise<void> {
    for (let turn = PLAYERS.indexOf(player); !this.isOver; turn++) {
      const [server, game] = [...this.open][turn % this.open.size] ?? []
      if (server && game) {
        const done = this.visit(game, player, turn)
        this.underWay.set(player, { server, done })
        await done
      }
      await sleep(BETWEEN_VISITS_MS)
    }
  }

  private async visit(game: Market, player: string, turn: number): Promise<void> {
    const { session } = await game.logIn(player)
    session.storage('vault').insert(COIN, 1 + (turn % 7))
    await session.save()
    await session.storage('vault').take(COIN, 1 + (turn % 5))
    await session.close()
    this.visits += 1
  }
}

const lockOn = (node: MeshNode) => node.locks.executeAtomic('door', () => true, PATIENT)

export async function checkRollingUpgrade(
  t: Test,
  plan: readonly Roles[],
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const places = await Promise.all(
    plan.map(async (roles, at) => ({ name: `server-${at}`, roles, port: await freePort() })),
  )
  const peers = places.map(({ port }) => `ws://${LOOPBACK.host}:${port}`)
  const saves = join(servers.directory, 'saves')
  const crowd = new Crowd()
  t.teardown(() => crowd.end())
  const start = async (build: Build, { name, port, roles }: (typeof places)[number]) => {
    const options = {
      ...MARKET,
      ...roles,
      keepEarlier: false as const,
      saves,
      peers,
      listen: { ...LOOPBACK, port },
    }
    return [name, await servers.startGame(build, name, options)] as const
  }
  const games = new Map(await Promise.all(places.map((place) => start(release, place))))
  const hadGroup = plan.some(({ found }) => found)
  const groups = () => [...games.values()].map(({ node }) => node.raft.view()?.groupId)
  if (hadGroup) for (const { node } of games.values()) await lockOn(node)
  const [formerGroup] = groups()
  for (const [name, game] of games) crowd.open.set(name, game)
  await crowd.goOn()

  for (const place of places) {
    await crowd.drain(place.name)
    await games.get(place.name)!.stop()
    await crowd.goOn()
    const [name, game] = await start(today, place)
    games.set(name, game)
    crowd.open.set(name, game)
    await crowd.goOn()
    if (hadGroup) for (const { node } of games.values()) t.ok(await lockOn(node), `a lock after ${name}`)
  }
  await crowd.end()

  for (const { node } of games.values()) t.ok(await lockOn(node))
  const [group] = groups()
  t.type(group, 'string')
  t.same(
    groups(),
    plan.map(() => (hadGroup ? formerGroup : group)),
    'there is one group',
  )
  const last = games.get(places.at(-1)!.name)!
  await until(() => last.node.raft.view()?.peers.filter(({ voter }) => voter).length, { is: 3 })
  await checkCount(t, [...games.values()])
}

/** Every coin is in a purse or can be taken from the vault. */
async function checkCount(t: Test, games: readonly Market[]): Promise<void> {
  const game = games[0]!
  await Promise.all(games.map(({ node }) => node.flush('STRONG', PATIENT)))
  let coins = Number((await game.node.storage('vault').take(COIN, 10_000, PATIENT)).amount)
  for (const player of PLAYERS) coins += (await game.logIn(player)).state[COIN]
  t.equal(coins, PLAYERS.length * COINS_EACH)
  for (const { node } of games) await until(() => node.storage('vault').quantity(COIN), { is: 0n })
}
