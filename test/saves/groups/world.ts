import type { Test } from 'tap'
import { memorySaves, type SaveEnvelope, type SaveFailure } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { type JointStore, jointSaveOf, withJointSave } from '../../../src/saves/groups/joint-store.js'
import type { GameServer } from '../../../src/server.js'
import { TestMesh } from '../../../src/testing.js'
import { warningsOf } from '../carrier.js'

export const GEM = 'minecraft:gem'
export type Counts = Record<string, number>
export type State = { bag: Counts; gear: Counts; luck?: number; padding?: string }
export type Server = GameServer<State, State>

export const gems = ({ bag }: State) => bag[GEM] ?? 0

/** How one server reaches the database. */
class Line {
  isDown = false
  rejectsCuts = false
  /** What the database answers to every write, while reads go on working. */
  writeError: Error | undefined
  losesAnswersOfCuts = false
  roundTripMs = 0
  /** The number of rows in each cut that has arrived. */
  readonly cuts: number[] = []
  singleWrites = 0
}

/** The keeper `hub` and the server `zone`, whose players and chunks begin with 100 gems. */
export async function world(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const { logger, warnings } = warningsOf()
  const tables = { player: memorySaves({ keepEarlier: {} }), chunk: memorySaves() }
  const until = <Value>(promise: Promise<Value>) => mesh.passUntil(promise, { timeoutMs: 200_000 })

  async function start(name: string, traits: Partial<JointStore> = {}) {
    const line = new Line()
    const travel = () =>
      new Promise<void>((resolve) =>
        coreOf(server.node).environment.scheduler.after(line.roundTripMs / 2, resolve),
      )
    async function over<Result>(call: () => Promise<Result>) {
      await travel()
      if (line.isDown) throw new Error('the database is down')
      return call().finally(travel)
    }
    const memory = jointSaveOf(tables.player.of('any').write)!.store
    const joint: JointStore = {
      name: `the line of ${name}`,
      swapAll: (swaps, signal) =>
        over(async () => {
          if (line.rejectsCuts) throw new Error('a constraint is violated')
          if (line.writeError) throw line.writeError
          line.cuts.push(swaps.length)
          const isStored = await memory.swapAll(swaps, signal)
          if (!line.losesAnswersOfCuts) return isStored
          line.isDown = true
          throw new Error('the connection was reset')
        }),
      ...traits,
    }
    const describe = (table: typeof tables.player) => ({
      create: (): State => ({ bag: { [GEM]: 100 }, gear: {} }),
      inventories: ({ bag, gear }: State) => ({ bag, gear }),
      store: {
        ...table,
        of(id: string) {
          const save = table.of(id)
          const write: typeof save.write = (written, context) => {
            line.singleWrites += 1
            return over(() =>
              line.writeError ? Promise.reject(line.writeError) : save.write(written, context),
            )
          }
          return {
            ...save,
            read: ((context) => over(() => save.read(context))) as typeof save.read,
            write: withJointSave(write, { ...jointSaveOf(save.write)!, store: joint }),
          }
        },
      },
    })
    const server: Server = await mesh.startServer(name, {
      logger,
      player: describe(tables.player),
      chunk: describe(tables.chunk),
    })
    await until(server.node.ready)
    return { line, server }
  }

  const { server: hub } = await start('hub')
  const { line, server: zone } = await start('zone')
  await mesh.pass(2_000)

  async function logIn(id: string, server = zone) {
    const failures: SaveFailure[] = []
    return {
      ...(await until(server.logIn(id, { onSaveFailed: (failure) => failures.push(failure) }))),
      failures,
    }
  }
  type Party = Awaited<ReturnType<Server['logIn']>>
  const give = (from: Party, to: Party, amount: number, server = zone) =>
    server.together([from.session, to.session], () => {
      from.state.bag[GEM] = gems(from.state) - amount
      to.state.bag[GEM] = gems(to.state) + amount
    })
  const read = async (id: string) =>
    (await tables[id === 'chunk' ? 'chunk' : 'player'].of(id).read<SaveEnvelope<State>>())!
  const stored = (...ids: string[]) => Promise.all(ids.map(async (id) => gems((await read(id)).state.state)))

  /** Loads the chunk, whose bag a hopper empties into the storage `bank`. */
  async function loadHopper() {
    const place = { world: 'overworld', position: { x: 0, y: 65, z: 0 } }
    const anchor = await until(
      zone.node.anchors.create({ storage: 'bank', world: 'overworld', position: { x: 0, y: 64, z: 0 } }),
    )
    await until(zone.node.containerTransfers.create({ anchor: anchor.id, ...place, direction: 'input' }))
    const chunk = await until(zone.loadChunk('chunk'))
    await until(chunk.attach('bag', place))
    return chunk
  }
  const banked = () => Number(zone.node.storage('bank').quantity(GEM))
  const [ann, bob] = [await logIn('ann'), await logIn('bob')]
  return {
    ann,
    banked,
    bob,
    give,
    hub,
    line,
    loadHopper,
    logIn,
    mesh,
    read,
    start,
    stored,
    tables,
    until,
    warnings,
    zone,
  }
}
