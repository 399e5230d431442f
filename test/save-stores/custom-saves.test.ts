import t, { type Test } from 'tap'
import {
  customSaves,
  InvalidArgumentError,
  type SaveDriver,
  type SaveRecord,
  type SaveSwap,
} from '../../src/index.js'
import { saveStoreConformance, TestMesh } from '../../src/testing.js'
import { defineIn } from '../define-in.js'

function newDriver(): SaveDriver {
  const tables: Record<string, Map<string, SaveRecord>> = { players: new Map(), chunks: new Map() }
  const markOf = ({ id, table }: Pick<SaveSwap, 'id' | 'table'>) => tables[table]!.get(id)?.mark ?? null
  const store = ({ id, json, mark, table }: SaveSwap) => tables[table]!.set(id, { json, mark }).has(id)
  return {
    read: async ({ id, table }) => tables[table]!.get(id),
    swap: async (swap) => markOf(swap) === swap.expected && store(swap),
    swapAll: async (swaps) =>
      swaps.every((swap) => [swap.expected, swap.mark].includes(markOf(swap))) && swaps.every(store),
    remove: async (key) => markOf(key) === key.expected && tables[key.table]!.delete(key.id),
    async *list(table) {
      yield* [...tables[table]!.keys()]
    },
  }
}

const playersIn = (driver: SaveDriver) => ({
  create: () => ({ gold: 100 }),
  inventory: (bag: { gold: number }) => bag,
  store: customSaves(driver, 'players'),
})

async function serverOn(t: Test, driver: SaveDriver) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const player = playersIn(driver)
  const chunk = { ...player, store: customSaves(driver, 'chunks') }
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const server = await mesh.startServer('hub', { player, chunk, logger })
  return { mesh, server, logIn: (id: string) => mesh.passUntil(server.logIn(id)) }
}

t.test('the stores of a driver conform', async (t) =>
  saveStoreConformance(defineIn(t), () => customSaves(newDriver(), 'players'), { manage: (saves) => saves }),
)

t.test('a game stores a deal between a player and a chunk through its own driver', async (t) => {
  const { logIn, mesh, server } = await serverOn(t, newDriver())
  const [ann, chest] = [await logIn('ann'), await mesh.passUntil(server.loadChunk('ann'))]
  server.together([ann.session, chest.session], () => {
    ann.state.gold -= 30
    chest.state.gold += 30
  })
  await mesh.passUntil(ann.session.save())
  t.match(
    [await server.players.of('ann').read(), await server.chunks!.of('ann').read()],
    [{ state: { state: { gold: 70 } } }, { state: { state: { gold: 130 } } }],
  )
})

t.test('a deal is refused without swapAll', async (t) => {
  const { swapAll: _, ...driver } = newDriver()
  const { logIn, server } = await serverOn(t, driver)
  const sessions = [(await logIn('ann')).session, (await logIn('bob')).session]
  t.throws(() => server.together(sessions, () => t.fail('called')), /has no swapAll/)
})

for (const [error, ends] of [
  [new Error('connection refused'), false],
  [new InvalidArgumentError('the state is too large'), true],
] as const)
  t.test(`a driver's ${error.name} ends ${ends ? 'the' : 'no'} session`, async (t) => {
    const driver = newDriver()
    const { logIn, mesh } = await serverOn(t, driver)
    const { session } = await logIn('ann')
    driver.swap = () => Promise.reject(error)
    session.storage('bank').insert('gold', 1)
    await mesh.pass(60_000)
    t.equal(session.signal.aborted, ends)
  })

t.test('a driver that breaks its contract is named', async (t) => {
  t.throws(
    () => customSaves({ ...newDriver(), list: undefined as never }, 'players'),
    /lacks the method list/,
  )
  t.throws(() => customSaves(newDriver(), ''), /name of a table/)
  const broken = (methods: object) => customSaves({ ...newDriver(), ...methods }, 'players').of('ann')
  await t.rejects(broken({ read: async () => ({ json: {}, mark: null }) }).read(), /read\(\).*JSON as text/)
  await t.rejects(broken({ read: async () => ({ json: '{', mark: null }) }).read(), { code: 'SAVE_DAMAGED' })
  await t.rejects(
    broken({ swap: async () => {} }).write({ state: 1, mark: 'a' }, { replaces: null }),
    /swap\(\).*true or false/,
  )
  await t.rejects(
    new TestMesh().startServer('hub', { player: { ...playersIn(newDriver()), store: newDriver() as never } }),
    /customSaves\(\)/,
  )
})
