import t from 'tap'
import { LOOK_BYTES } from '../../../src/backends/driver/row-check.js'
import {
  type Backend,
  type BackendConnectOptions,
  type BackendSession,
  type CellStore,
  ForeignStoreError,
  MemoryBackend,
} from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'

const ITEM = 'minecraft:diamond'
const OPERATOR = { clusterId: 'test', serverId: 'operator', onNews: () => undefined }

/** A backend in memory from which an operator takes a row: no server is asked. */
class EditedBackend implements Backend {
  readonly name = 'memory'
  deleted: number | undefined
  bytesRead = 0
  private readonly store = new MemoryBackend()

  async connect(options: BackendConnectOptions): Promise<BackendSession> {
    const session = await this.store.connect(options)
    const cells: CellStore = {
      ...session.cells,
      read: async (query) => {
        const pieces = await session.cells.read(query)
        for (const { bytes } of pieces) this.bytesRead += bytes.length
        return pieces.filter(({ from }) => from !== this.deleted)
      },
      forget: async (partition, replica) => {
        this.deleted = undefined
        await session.cells.forget(partition, replica)
      },
    }
    return { ...session, cells }
  }
}

for (const what of ['altered', 'missing'] as const) {
  t.test(`a row that is ${what} is named, and written again`, async (t) => {
    await using mesh = new TestMesh()
    const backend = new EditedBackend()
    const errors: string[] = []
    const log = () => undefined
    const error = (...words: unknown[]) => errors.push(JSON.stringify(words))
    const logger = { debug: log, info: log, warn: log, error }
    const one = await mesh.start('one', { backend, checksumIntervalMs: 5_000, logger })
    await mesh.passUntil(one.ready)
    for (let count = 0; count < 3; count++) {
      await mesh.passUntil(one.storage('vault').deposit(ITEM, 10).durable)
      await mesh.pass(1_000)
    }
    const { cells } = await backend.connect(OPERATOR)
    const { replica } = one.status()
    const rows = await cells.read({ partition: '', replica, after: 0, maxBytes: 1_000_000 })
    t.ok(rows.length > 2, `${rows.length} rows`)
    const row = rows[1]!
    if (what === 'missing') backend.deleted = row.from
    else await cells.offer([{ ...row, bytes: row.bytes.map((byte, at) => (at === 9 ? byte ^ 1 : byte)) }])
    await mesh.pass(12_000)
    const named = `"replica":"${replica}","from":${row.from},"to":${row.to},"what":"${what}"`
    t.equal(errors.filter((line) => line.includes(named)).length, 1, errors.join('\n'))
    const two = await mesh.start('two', { backend })
    await mesh.passUntil(two.ready)
    await mesh.pass(2_000)
    t.equal(two.storage('vault').quantity(ITEM), 30n)
  })
}

t.test('a look at the rows of a large replica is bounded, and the next one goes on there', async (t) => {
  await using mesh = new TestMesh()
  const backend = new EditedBackend()
  const one = await mesh.start('one', { backend, compression: false, checksumIntervalMs: 30_000 })
  await mesh.passUntil(one.ready)
  const value = new Uint8Array(60_000)
  for (let key = 0; key * value.length < 1.5 * LOOK_BYTES; key++) one.state.set(`key-${key}`, value)
  await mesh.pass(5_000)
  const { cells } = await backend.connect(OPERATOR)
  const query = { partition: '', replica: one.status().replica, after: 0, maxBytes: 2 * LOOK_BYTES }
  backend.deleted = (await cells.read(query)).at(-10)!.from
  backend.bytesRead = 0
  await mesh.pass(30_000)
  t.ok(backend.bytesRead >= LOOK_BYTES && backend.bytesRead < 1.2 * LOOK_BYTES, `${backend.bytesRead} bytes`)
  t.not(backend.deleted, undefined, 'the first look ends before the missing row')
  await mesh.pass(30_000)
  t.equal(backend.deleted, undefined, 'the second one finds it')
})

t.test(
  'the store has the size of the state, also when few items change often and the others seldom',
  async (t) => {
    await using mesh = new TestMesh()
    const backend = new MemoryBackend()
    const one = await mesh.start('one', { backend })
    const deposit = (item: number) => one.storage('vault').deposit(`minecraft:item_${item}`, 1)
    for (let item = 0; item < 5_000; item++) deposit(item)
    await mesh.pass(2_000)
    const { cells } = await backend.connect(OPERATOR)
    const query = {
      partition: '',
      replica: one.status().replica,
      after: 0,
      maxBytes: Number.MAX_SAFE_INTEGER,
    }
    const size = async () => (await cells.read(query)).reduce((sum, { bytes }) => sum + bytes.length, 0)
    const state = await size()
    for (let round = 0; round < 600; round++) {
      for (let item = 0; item < 100; item++) deposit(item)
      if (round % 10 === 0) deposit(100 + round)
      await mesh.pass(50)
    }
    t.ok((await size()) < 4 * state, `${await size()} bytes for a state of ${state}`)
  },
)

t.test('the store of another mesh is refused, and nothing is written there', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  await mesh.passUntil(one.storage('vault').deposit(ITEM, 10).durable)
  await mesh.pass(2_000)
  const { cells } = await backend.connect(OPERATOR)
  const before = await cells.positions('')
  await t.rejects(mesh.start('two', { backend, secret: new Uint8Array(32).fill(9) }), ForeignStoreError)
  t.same(await cells.positions(''), before)
})

t.test('the status says which store it is, how long it is there, and its epoch', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one', { backend: new MemoryBackend() })
  await mesh.pass(5_000)
  const { backend } = one.status()
  t.match(backend, {
    name: 'memory',
    connected: true,
    store: { losesOnCrash: 'everything', identity: /^memory-/, strongKeys: { open: true } },
  })
  t.ok(backend!.store!.forMs >= 4_000)
})
