import t, { type Test } from 'tap'
import { inspect } from '../../../src/node/inspect.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const ITEMS = Array.from({ length: 20 }, (_, number) => `minecraft:unique_${number}`)

function cellsOf(node: MeshNode): number {
  const { table } = inspect(node).partitions.get('')!
  const entries = [...(table.findNamespace(CellKind.counter, 'vault')?.entries.values() ?? [])]
  return entries.reduce((sum, entry) => sum + [...table.cellsOf(entry)].length, 0)
}

function entriesOf(node: MeshNode): string[] {
  const { table } = inspect(node).partitions.get('')!
  return [...(table.findNamespace(CellKind.counter, 'vault')?.entries ?? [])].map(([item]) => item)
}

/** Three servers that go over their cells all the time. */
async function three(t: Test) {
  const mesh = new TestMesh()
  mesh.tuning = { cellFreeingMs: 500 }
  t.teardown(() => mesh.stop())
  const [a, b, c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
  await mesh.passUntil(Promise.all([a.ready, b.ready, c.ready]))
  await mesh.pass(5_000)
  return { mesh, a, b, c }
}

t.test('unique items that come on one server and go on another leave no cells', async (t) => {
  const { mesh, a, b, c } = await three(t)
  const changes = a.storage('vault').changes()
  mesh.cut('a', 'c')
  mesh.cut('b', 'c')
  a.storage('vault').deposit('minecraft:dirt', 5)
  for (const item of ITEMS) a.storage('vault').deposit(item, 1)
  await mesh.pass(1_000)
  const vault = b.storage('vault')
  await mesh.passUntil(Promise.all(ITEMS.map((item) => vault.withdraw(item, 1, { mode: 'backed' }))))
  await mesh.pass(20_000)
  t.ok(cellsOf(a) >= ITEMS.length, 'a server that is away delays it')
  t.same(a.status().freeingWaitsFor, ['c'])

  mesh.heal()
  await mesh.pass(60_000)
  for (const node of [a, b, c]) {
    t.equal(cellsOf(node), 1, 'only dirt has a cell')
    t.same(entriesOf(node), ['minecraft:dirt'], 'nor is any other name left')
    t.same([...node.storage('vault').items()].length, 1)
    t.same(node.status().freeingWaitsFor, [])
  }
  const reported = new Map<string, bigint>()
  while (reported.size <= ITEMS.length) {
    const { value } = await mesh.passUntil(changes.next())
    reported.set(value.item, value.quantity)
  }
  t.same(reported, new Map([['minecraft:dirt', 5n], ...ITEMS.map((item) => [item, 0n] as const)]))

  b.storage('vault').deposit(ITEMS[0]!, 3)
  await mesh.pass(1_000)
  t.equal(a.storage('vault').quantity(ITEMS[0]!), 3n, 'the same item may come again')
})

t.test('a renamed item leaves no cell under its former name, also where a server was away', async (t) => {
  const { mesh, a, b, c } = await three(t)
  const vaults = [a, b, c].map((node) => node.storage('vault'))
  for (const vault of vaults) vault.deposit('grass', 10)
  await mesh.pass(2_000)
  await mesh.passUntil(vaults[1]!.withdraw('grass', 15, { mode: 'backed' }))
  for (const other of ['a', 'b']) mesh.cut('c', other)
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  vaults[0]!.deposit('grass', 1)
  vaults[2]!.deposit('grass', 2)
  await mesh.pass(20_000)
  t.ok(entriesOf(a).includes('minecraft:grass'), 'a server that is away holds some of it under that name')

  mesh.heal()
  await mesh.pass(60_000)
  for (const [number, node] of [a, b, c].entries()) {
    t.same(entriesOf(node), ['minecraft:short_grass'])
    t.equal(vaults[number]!.quantity('grass'), 18n, 'under the former name, too')
  }
  await mesh.passUntil(vaults[2]!.withdraw('grass', 18, { mode: 'backed' }))
  await mesh.pass(60_000)
  t.same([a, b, c].flatMap(entriesOf), [], 'nothing is left of it')
  vaults[1]!.deposit('grass', 4)
  await mesh.pass(2_000)
  t.equal(vaults[0]!.quantity('short_grass'), 4n, 'and yet it may come again')
})

t.test('the text of a large item goes with its last cell', async (t) => {
  const { mesh, a, b, c } = await three(t)
  const book = `written_book{pages:["${'x'.repeat(5_000)}"]}`
  a.storage('vault').deposit(book, 1)
  await mesh.pass(2_000)
  const definitionsOf = (node: MeshNode) =>
    [...inspect(node).partitions.get('')!.definitions.records()].length
  t.same([a, b, c].map(definitionsOf), [1, 1, 1])
  await mesh.passUntil(b.storage('vault').withdraw(book, 1, { mode: 'backed' }))
  await mesh.pass(60_000)
  t.same([a, b, c].flatMap(entriesOf), [])
  t.same([a, b, c].map(definitionsOf), [0, 0, 0])
  c.storage('vault').deposit(book, 2)
  await mesh.pass(2_000)
  t.equal(a.storage('vault').quantity(book), 2n)
  t.same([a, b, c].map(definitionsOf), [1, 1, 1])
})
