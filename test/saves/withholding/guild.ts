import type { Test } from 'tap'
import { memorySaves, type SaveSession } from '../../../src/index.js'
import { judge } from '../../../src/node/health/verdict.js'
import { coreOf } from '../../../src/node/internals.js'
import { Monitor } from '../../../src/node/status/monitor.js'
import type { GameServer, LoadOptions, LoggedIn } from '../../../src/server.js'
import { TestMesh, type TestServerOptions } from '../../../src/testing.js'
import { warningsOf } from '../carrier.js'

export const COIN = 'game:coin'
type State = { bag: Record<string, number>; yaw: number }
type Server = GameServer<State, State>
type Options = Partial<TestServerOptions<State, State>>

export const guildOf = ({ session }: { session: SaveSession }) => session.storage('guild')

/** Banks coins that the stored save lacks, as after unpacking a purse. */
export function bankNew(party: LoggedIn<State>, amount: number): void {
  party.state.bag[COIN] = amount
  guildOf(party).insert(COIN, amount)
}

export function cheat(party: LoggedIn<State>, amount: number): void {
  party.state.yaw = Number.POSITIVE_INFINITY
  bankNew(party, amount)
}

/** Servers with the storage `guild`, and a database that can fail for single saves. The first server is the keeper. */
export function network(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const until = <Value>(promise: Promise<Value>) => mesh.passUntil(promise, { timeoutMs: 120_000 })
  const database = {
    writes: new Map<string, number>(),
    writeErrors: new Map<string, Error>(),
    /** Their writes are stored, and never answered. */
    unanswered: new Set<string>(),
    beforeWrite: undefined as (() => Promise<void>) | undefined,
  }

  function describe() {
    const table = memorySaves()
    const of = (id: string) => {
      const save = table.of(id)
      const write: typeof save.write = async (written, context) => {
        database.writes.set(id, (database.writes.get(id) ?? 0) + 1)
        if (database.writeErrors.has(id)) throw database.writeErrors.get(id)
        if (database.beforeWrite) await database.beforeWrite()
        await save.write(written, context)
        if (database.unanswered.has(id)) await new Promise(() => {})
      }
      return { ...save, write }
    }
    return {
      create: (): State => ({ bag: {}, yaw: 0 }),
      inventory: ({ bag }: State) => bag,
      store: { ...table, of },
    }
  }
  const game = {
    player: describe(),
    chunk: describe(),
    logger: warningsOf().logger,
  } as const
  const launch = (name: string, options: Options = {}) => mesh.startServer(name, { ...game, ...options })

  async function start(name: string, options?: Options): Promise<Server> {
    const server = await launch(name, options)
    await until(server.node.ready)
    await mesh.pass(3_000)
    return server
  }

  let machines = 0
  async function hopper(server: Server, direction: 'input' | 'output', rate: number) {
    const x = machines++
    const placeAt = (y: number) => ({ world: 'spawn', position: { x, y, z: 0 } })
    const anchor = await until(server.node.anchors.create({ storage: 'guild', ...placeAt(64) }))
    await until(server.node.containerTransfers.create({ anchor: anchor.id, ...placeAt(65), direction, rate }))
    const chunk = await until(server.loadChunk(`${direction}/${x}`))
    await until(chunk.attach(undefined, placeAt(65)))
    return chunk
  }

  /** Fails unless the take ends long before its timeout, in the mesh's virtual time. */
  const take = (party: LoggedIn<State>, most: number) =>
    mesh.passUntil(guildOf(party).take(COIN, most, { timeoutMs: 60_000 }), { timeoutMs: 1_500 })
  const logIn = (server: Server, id: string, options?: LoadOptions) => until(server.logIn(id, options))
  return { database, hopper, launch, logIn, mesh, players: game.player.store, start, take, until }
}

/** `mule` and `near` play on `zone`, and `far` on `town`. */
export async function guild(t: Test, ofZone?: Options, ofTown?: Options) {
  const tools = network(t)
  const { logIn, start } = tools
  const town = await start('town', ofTown)
  const zone = await start('zone', ofZone)
  const mule = await logIn(zone, 'mule', { onSaveFailed: () => {} })
  const [near, far] = [await logIn(zone, 'near'), await logIn(town, 'far')]
  return { ...tools, banked: () => town.node.storage('guild').quantity(COIN), far, mule, near, town, zone }
}

export const logOf = ({ node }: Server) => coreOf(node).durableState.checkpoints

export async function gapsOfBackup({ node }: Server, beforeHold?: () => Promise<void>) {
  const { meshHold } = coreOf(node)
  for await (const _ of meshHold.reconcile());
  await beforeHold?.()
  return (await meshHold.release(await meshHold.begin(10_000))).gaps
}

/** What `doctor` would find about the saves of a server. */
export function findingsOf({ node }: Server) {
  const monitor = new Monitor(coreOf(node))
  const { findings } = judge(monitor.facts())
  monitor.stop()
  return findings.filter(({ check }) => check === 'saves')
}
