import t from 'tap'
import { Metrics } from '../../src/admin/http/metrics.js'
import { ServedNode } from '../../src/admin/served-node.js'
import { notesOnLedgers } from '../../src/admin/supply/notes.js'
import { reportSupply } from '../../src/admin/supply/report.js'
import { shortfallsOf } from '../../src/history/core/shortfalls.js'
import type { MeshNode } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { countSupply, MAX_SUPPLY_ITEMS } from '../../src/node/status/supply-count.js'
import { DAY_MS, HOUR_MS, SupplyHistory } from '../../src/node/status/supply-history.js'
import type { TestMesh } from '../../src/testing.js'
import { virtualMesh } from '../node/virtual-mesh.js'

const DIAMOND = 'minecraft:diamond'
const DEFAULTS = { sort: 'hour', limit: 20, fresh: true, depositors: 'hour', timeout_ms: 2_000 } as const

/** Serves a node, and waits for its first sample. */
async function watch(mesh: TestMesh, node: MeshNode, metricItems: string[] = []) {
  const served = new ServedNode(node, undefined, metricItems)
  await mesh.pass(5_000)
  const ask = async (query: Partial<Parameters<typeof reportSupply>[1]> = {}) => {
    await mesh.pass(200)
    const report = await mesh.passUntil(reportSupply(served, { ...DEFAULTS, ...query }))
    return { ...report, noted: Object.fromEntries(report.notes.map(({ code, message }) => [code, message])) }
  }
  return { ask, served }
}

t.test(
  'an item that one player mints on two servers comes first, with its holders and that player',
  async (t) => {
    const mesh = virtualMesh(t)
    const options = { ledger: {}, itemScales: { 'shop:coins': 2 } }
    const [a, b, c] = [
      await mesh.start('a', options),
      await mesh.start('b', options),
      await mesh.start('c', options),
    ]
    a.storage('quarry').deposit('cobblestone', 1_000_000)
    a.storage('bank').deposit('diamond', 300, { by: 'alex' })
    a.storage('bank').deposit('bread', 5)
    const { ask } = await watch(mesh, a)
    a.storage('quarry').deposit('cobblestone', 5_000, { by: 'alex' })
    a.storage('bank').deposit('shop:coins', '25.00')
    await mesh.passUntil(a.storage('bank').withdraw('bread', 5))
    for (let chest = 1; chest <= 6; chest++)
      b.storage(`chest-${chest}`).deposit('diamond', 100 * chest - 1, { by: 'mallory' })
    c.storage('chest-1').deposit('diamond[custom_name="x"]', 1_000, { by: 'mallory' })
    await mesh.passUntil(a.storage('bank').withdraw('diamond', 50, { by: 'alex' }))

    const { items, matching, noted } = await ask()
    t.same(
      items.map(({ item }) => item),
      [DIAMOND, 'shop:coins', 'minecraft:cobblestone', 'minecraft:bread'],
    )
    t.equal(matching, 4)
    t.match(items[0], { total: 3_344n, hourChange: 3_044n, dayChange: 3_044n, storages: 7 })
    t.same(
      items[0]!.holders.map(({ quantity, storage }) => `${storage} ${quantity}`),
      ['chest-1 1099', 'chest-6 599', 'chest-5 499', 'chest-4 399', 'chest-3 299'],
    )
    t.same(items[0]!.depositors, [
      { by: 'mallory', net: 3_094n },
      { by: 'alex', net: 250n },
    ])
    t.match(items[1], { total: 2_500n, scale: 2 })
    t.match(items[3], { total: 0n, hourChange: -5n })
    t.same(Object.keys(noted), ['short-history'])
    t.same((await ask({ item: 'diamond' })).items, [items[0]])
    t.match(await ask({ sort: 'total', limit: 1 }), {
      matching: 4,
      items: { length: 1, 0: { total: 1_005_000n } },
    })
    t.match(await ask({ search: 'COIN' }), { matching: 1 })
    await t.rejects(ask({ item: 'diamond{' }), { code: 'INVALID_ARGUMENT' })
  },
)

t.test('the hour and the day are each compared with their own sample', async (t) => {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a', { ledger: false })
  const { clock } = coreOf(a).environment
  const { ask, served } = await watch(mesh, a)
  // The node's own timers would make a virtual day slow, so only the clock that the samples read jumps.
  const monotonicMs = clock.monotonicMs.bind(clock)
  for (let hours = 1; hours <= 30; hours++) {
    a.storage('vault').deposit('diamond', 10)
    clock.monotonicMs = () => monotonicMs() + hours * HOUR_MS
    await mesh.passUntil(served.monitor.supply.read(true))
    if (hours === 3) t.match((await ask()).noted['short-history'], /only 3h .* the change of the day covers/)
  }
  const { items, noted } = await ask()
  t.match(items[0], { total: 300n, hourChange: 10n, dayChange: 240n })
  t.same(Object.keys(noted), ['ledgers-off'])
})

t.test('the samples stay few, and always reach back an hour and a day', async (t) => {
  const history = new SupplyHistory()
  const seen = { size: 0, hour: [] as number[], day: [] as number[] }
  for (let atMs = 0; atMs < 4 * DAY_MS; atMs += 61_000) {
    if (history.isDue(atMs)) history.add({ atMs, totals: new Map(), worlds: [] })
    seen.size = Math.max(seen.size, history.size)
    if (atMs < DAY_MS) continue
    seen.hour.push(atMs - history.at(atMs - HOUR_MS)!.atMs)
    seen.day.push(atMs - history.at(atMs - DAY_MS)!.atMs)
  }
  t.ok(seen.size <= 40, `${seen.size} samples`)
  t.ok(seen.hour.every((ms) => ms >= HOUR_MS && ms < 1.1 * HOUR_MS))
  t.ok(seen.day.every((ms) => ms >= DAY_MS && ms < DAY_MS + 1.1 * HOUR_MS))
})

t.test('a rename is no change, and deposits and metrics follow it', async (t) => {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a', { ledger: {}, itemScales: { 'shop:coins': 2 } })
  a.storage('barn').deposit('grass', 70, { by: 'alex' })
  a.storage('bank').deposit('shop:coins', '12.34')
  const { ask, served } = await watch(mesh, a, ['minecraft:grass', 'shop:coins', DIAMOND])
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  a.storage('barn').deposit('short_grass', 5, { by: 'alex' })
  for (const query of [{ search: 'grass' }, { item: 'grass' }, { item: 'short_grass' }]) {
    const { items } = await ask(query)
    t.equal(items.length, 1)
    t.match(items[0], {
      item: 'minecraft:short_grass',
      total: 75n,
      hourChange: 5n,
      depositors: [{ net: 75n }],
    })
  }
  t.same((await new Metrics(served).render()).match(/^silo_mesh_item_supply.*/gm), [
    'silo_mesh_item_supply{item="minecraft:grass"} 75',
    'silo_mesh_item_supply{item="shop:coins"} 12.34',
    'silo_mesh_item_supply{item="minecraft:diamond"} 0',
  ])
})

t.test('items in transit count, and whatever is missing is named', async (t) => {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a', { worlds: ['overworld'], ledger: {} })
  await mesh.start('b', { worlds: ['nether'], ledger: {} })
  await mesh.start('c', { worlds: ['end'], ledger: false })
  const { ask } = await watch(mesh, a)
  const anchor = (world: string) =>
    mesh.passUntil(
      a.anchors.create({ storage: 'chest', world, ownWorld: true, position: { x: 0, y: 0, z: 0 } }),
    )
  const [from, to] = [(await anchor('overworld')).id, (await anchor('nether')).id]
  await mesh.passUntil(a.transfers.create({ from, to, items: ['*'], rate: 1_000 }))
  await mesh.pass(5_000)
  mesh.crash('b')
  a.storage('chest', { world: 'overworld' }).deposit('diamond', 100, { by: 'alex' })
  await mesh.pass(30_000)
  await mesh.passUntil(a.worlds.add('end'))
  const { items, noted } = await ask()
  t.ok(items[0]!.inTransit > 0n)
  t.equal(items[0]!.total, 100n)
  t.same(items[0]!.depositors, [{ by: 'alex', net: 100n }])
  t.match(noted, {
    'servers-away': /: b\.$/,
    'worlds-elsewhere': /: nether\.$/,
    'worlds-changed': /: end\.$/,
    'short-history': /both changes/,
    'ledgers-away': /: b\.$/,
    'ledgers-off': /: c\.$/,
  })
  const servers = [
    { serverId: 'a', state: 'truncated' },
    { serverId: 'b', state: 'answered', keptSinceMs: 5 },
  ] as const
  t.same(
    notesOnLedgers({ servers, shortfalls: servers.flatMap(shortfallsOf), gaps: 2, total: 1, sums: [] }).map(
      ({ code }) => code,
    ),
    ['ledgers-truncated', 'ledgers-short', 'ledger-gaps', 'ledger-sums-cut'],
  )
})

t.test('what a new server loads is no growth', async (t) => {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a')
  a.storage('vault').deposit('diamond', 500)
  await mesh.pass(1_000)
  mesh.crash('a')
  const b = await mesh.start('b', { peers: [a.address!] })
  const { ask, served } = await watch(mesh, b, [DIAMOND])
  await t.rejects(ask(), { code: 'NOT_LOADED' })
  t.same(served.chosenSupply(), [])
  await mesh.start('a')
  await mesh.passUntil(b.ready)
  await mesh.pass(5_000)
  t.match((await ask()).items, [{ total: 500n, hourChange: 0n }])
})

t.test('the count yields to the event loop, and reports the ids beyond its bound', async (t) => {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a')
  for (let index = 0; index < MAX_SUPPLY_ITEMS + 3; index++) a.storage('hoard').deposit(`item_${index}`, 2)
  const core = coreOf(a)
  const { clock, scheduler } = core.environment
  let [turns, nowMs] = [0, clock.monotonicMs()]
  const environment = {
    clock: { monotonicMs: () => nowMs++ },
    scheduler: {
      soon: (run: () => void) => {
        turns += 1
        scheduler.soon(run)
      },
    },
  }
  const slow = Object.create(core, { environment: { value: environment } })
  const { items, uncounted } = await mesh.passUntil(countSupply(slow, new AbortController().signal))
  t.same([items.size, uncounted], [MAX_SUPPLY_ITEMS, 6])
  t.ok(turns > MAX_SUPPLY_ITEMS / 100, 'also within one storage')
  t.match((await (await watch(mesh, a)).ask()).noted['too-many-items'], / 6 items/)
})
