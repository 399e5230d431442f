import t from 'tap'
import { NoQuorumError } from '../../../src/base/model/errors.js'
import {
  HOLDING_PREFIX,
  RECORD_PART_PREFIX,
  RETIREMENT_PREFIX,
} from '../../../src/consensus/kv/group-keys.js'
import { put } from '../../../src/consensus/registry/values.js'
import {
  decodeRetirement,
  encodeHolding,
  type Retirement,
} from '../../../src/mesh/membership/core/retirement.js'
import { planFences } from '../../../src/mesh/membership/retire.js'
import { changeRecords, readRecord, writeRecords } from '../../../src/mesh/membership/retirement-parts.js'
import { deleteReports, putEntry } from '../../../src/mesh/membership/retirement-records.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { ChangingMesh, DIRT, keysOf, MEMBER } from '../changing-mesh.js'

const worldsOf = (count: number) => Array.from({ length: count }, (_, at) => `island-${at}-`.padEnd(128, 'x'))

function writerOf(node: MeshNode) {
  const { environment, registry, view } = coreOf(node)
  return { environment, store: registry.parts.store, view }
}

function reportOf(worlds: number, number: number): Uint8Array {
  const rows = [{ replica: 'lost@1', number }]
  const portions = worldsOf(worlds).map((world) => ({ partition: `world:${world}`, rows }))
  return encodeHolding({ replica: 'other@1', knows: [], portions })
}

function entryOf(server: string, worlds: number): Retirement {
  const last = `${server}@1`
  const rest = { successor: 'absent', rows: [{ replica: last, number: 1 }], isDone: false }
  const portions = worldsOf(worlds).map((world) => ({ partition: `world:${world}`, ...rest }))
  return { last, by: 'keeper', phase: 'taken', before: '', portions }
}

t.test(
  'a retirement that exceeds a value waits for an upgrade, survives a crash halfway, and ends',
  async (t) => {
    const worlds = worldsOf(190)
    const [heirName, lostName] = ['heir'.padEnd(64, 'x'), 'lost'.padEnd(64, 'x')]
    const mesh = new ChangingMesh(t, 1)
    const first = await mesh.ready(heirName, { keeper: true, worlds })
    const lost = await mesh.ready(lostName, { ...MEMBER, worlds })
    await mesh.ready('other')
    lost.storage('vault').deposit(DIRT, 64)
    for (const world of worlds) lost.storage('chest', { world }).deposit(DIRT, 1)
    await mesh.pass(3_000)
    const { directory } = coreOf(first)
    const upgraded = directory.get('other')!
    directory.announced('other', { ...upgraded, version: '0.10.0' })
    await mesh.lose(lostName, first)
    t.match(first.status().retiring, [{ phase: 'fenced', problem: /too large .* Upgrade other,/ }])
    t.strictSame(keysOf(first, RECORD_PART_PREFIX), [])

    const { store } = writerOf(first)
    const transact = store.transact.bind(store)
    store.transact = (transaction, options) =>
      keysOf(first, RECORD_PART_PREFIX).length > 0
        ? Promise.reject(new NoQuorumError('the test holds it back'))
        : transact(transaction, options)
    directory.announced('other', upgraded)
    await mesh.pass(3_000)
    t.equal(keysOf(first, RECORD_PART_PREFIX).length, 1)
    t.match(first.status().retiring, [{ phase: 'fenced' }])
    mesh.crash(heirName)

    const heir = await mesh.ready(heirName, { keeper: true, worlds })
    for (let seconds = 0; seconds < 600 && heir.status().retiring.length > 0; seconds++)
      await mesh.pass(1_000)
    t.strictSame(heir.status().retiring, [])
    t.equal(await mesh.takeAll(heir), 64n)
    t.strictSame(
      worlds.filter((world) => heir.storage('chest', { world }).tryWithdraw(DIRT, 1) === undefined),
      [],
    )
    t.strictSame(keysOf(heir, RECORD_PART_PREFIX), [])
  },
)

t.test('a report in parts is replaced as a whole or not at all, and leaves no part behind', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const writer = writerOf(keeper)
  const { store } = writer
  const key = `${HOLDING_PREFIX}lost/other`
  const write = async (value: Uint8Array) =>
    (await mesh.passUntil(writeRecords(writer, { success: [put(key, value)] }))).succeeded
  const isStored = (value: Uint8Array) => Buffer.from(value).equals(readRecord(store, key)!)
  const [one, two, three] = [reportOf(1_100, 1), reportOf(1_100, 2), reportOf(1_100, 3)]
  t.equal(await write(one), true)
  t.equal(isStored(one), true)
  t.equal(keysOf(keeper, RECORD_PART_PREFIX).length, 3)

  // Another step gets through after the first part, and removes it.
  const overtaken = Object.assign(Object.create(null), {
    get: store.get.bind(store),
    list: store.list.bind(store),
    transact: async (...given: Parameters<typeof store.transact>) => {
      const result = await store.transact(...given)
      if (!isStored(three)) await writeRecords(writer, { success: [put(key, three)] })
      return result
    },
  })
  const late = writeRecords({ ...writer, store: overtaken }, { success: [put(key, two)] })
  t.equal((await mesh.passUntil(late)).succeeded, false)
  t.equal(isStored(three), true)
  t.equal(keysOf(keeper, RECORD_PART_PREFIX).length, 3)

  t.equal(await write(reportOf(1, 1)), true)
  t.strictSame(keysOf(keeper, RECORD_PART_PREFIX), [])
  t.equal(await write(two), true)
  await mesh.passUntil(writeRecords(writer, { success: [deleteReports('lost')] }))
  t.strictSame(keysOf(keeper, RECORD_PART_PREFIX), [])
})

t.test(
  'one write fences several names whose large retirements are open, and keeps their successors',
  async (t) => {
    const { keeper, mesh } = await ChangingMesh.found(t)
    const writer = writerOf(keeper)
    const { retirements } = coreOf(keeper)
    retirements.stop()
    const sizes = { a: 350, b: 350, c: 350, d: 1_100 }
    for (const [server, worlds] of Object.entries(sizes))
      await mesh.passUntil(writeRecords(writer, { success: [putEntry(server, entryOf(server, worlds))] }))
    const later = Object.keys(sizes).map((server) => `${server}@2`)
    await mesh.passUntil(changeRecords(writer, 'retirement', {}, () => planFences(writer, 'keeper', later)))
    for (const [server, worlds] of Object.entries(sizes)) {
      const { last, phase, portions } = retirements.get(server)!
      t.strictSame([last, phase, portions], [`${server}@2`, 'fenced', entryOf(server, worlds).portions])
    }
    t.match(
      decodeRetirement(writer.store.get(`${RETIREMENT_PREFIX}d`)!.value),
      {
        last: 'd@2',
        phase: 'taken',
        portions: [{ successor: 'a server of 1.0.0', rows: [], isDone: false }],
      },
      'a release that knows no parts reads a fence, and no step of its own',
    )
  },
)

t.test('a record in parts keeps its keys and bytes', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const writer = writerOf(keeper)
  const entry: Retirement = { ...entryOf('lost', 500), phase: 'over', atMs: 7 }
  await mesh.passUntil(writeRecords(writer, { success: [putEntry('lost', entry)] }))
  t.strictSame(keysOf(keeper, RECORD_PART_PREFIX), [
    'retired/lost/08fb60f5bc3bbfc441e247c1d0658f02/0000',
    'retired/lost/08fb60f5bc3bbfc441e247c1d0658f02/0001',
  ])
  t.equal(
    Buffer.from(writer.store.get(`${RETIREMENT_PREFIX}lost`)!.value).toString('hex'),
    '8702666c6f73744031666b6565706572608007836570617274737820303866623630663562633362626663343431653234376331643036353866303202',
  )
  t.strictSame(coreOf(keeper).retirements.get('lost'), entry)
})
