import type { Test } from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { judge } from '../../../src/node/health/verdict.js'
import { coreOf } from '../../../src/node/internals.js'
import { Monitor } from '../../../src/node/status/monitor.js'
import type { GameServer } from '../../../src/server.js'
import { TestMesh, type TestServerOptions } from '../../../src/testing/test-mesh.js'

export const GEM = 'game:gem'
type Bag = Record<string, number>
type State = { bag: Bag; seconds: number }
export type Server = GameServer<State, State>

export const FAULTS = {
  full: (mesh: TestMesh, server: string) => mesh.fillDisk(server),
  hung: (mesh: TestMesh, server: string) => mesh.stallDisk(server),
}

/** Long enough for either fault to make a server step aside, and to end the sessions that cannot be saved. */
export const SICK_MS = 10_000

/** The first server is a keeper. Every player and chunk begins with 100 gems. */
export async function network(
  t: Test,
  names = ['lobby', 'mine'],
  given: Partial<TestServerOptions<State, State>> = {},
  ofPlayer = {},
) {
  const mesh = new TestMesh({ databaseMs: 4 })
  t.teardown(() => mesh.stop())
  const logs: string[] = []
  const note = (_: object, message: string) => void logs.push(message)
  const logger = { ...silentLogger, info: note, warn: note, error: note, child: () => logger }
  const description = {
    create: () => ({ bag: { [GEM]: 100 }, seconds: 0 }),
    inventory: ({ bag }: State) => bag,
  }
  const servers: Record<string, Server> = {}
  const start = async (name: string, options: typeof given = {}) => {
    servers[name] = await mesh.startServer<State, State>(name, {
      logger,
      chunk: description,
      ...given,
      ...options,
      player: { ...description, ...ofPlayer },
    })
    return servers[name]
  }
  for (const name of names) await start(name)
  await mesh.pass(5_000)
  const logIn = (name: string, player: string) => mesh.passUntil(servers[name]!.logIn(player))
  const healthOf = (name: string) => {
    const core = coreOf(servers[name]!.node)
    core.monitor ??= new Monitor(core)
    return judge(core.monitor.facts())
  }
  /** The gems of these players and of the vault, once every correction has arrived. */
  const count = async (name: string, players: string[]) => {
    const all = []
    for (const player of players) all.push(await logIn(name, player))
    await mesh.pass(10_000)
    const inBags = all.reduce((sum, { state }) => sum + state.bag[GEM]!, 0)
    return inBags + Number(servers[name]!.node.storage('vault').quantity(GEM))
  }
  return { count, healthOf, logIn, logs, mesh, servers, start }
}
