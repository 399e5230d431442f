import t from 'tap'
import type { Container } from '../../src/index.js'
import type { SaveDescription } from '../../src/server.js'
import { slotContainer } from '../../src/server.js'
import { TestMesh } from '../../src/testing.js'

type Slot = { item: string; amount: number }
interface Chunk {
  hoppers: Record<string, (Slot | null)[]>
}

const COAL = 'game:coal'
const slotsOf = (slots: (Slot | null)[]) =>
  slotContainer<Slot>(slots, {
    size: 5,
    read: (slot) => slot,
    make: ({ text }, amount) => ({ item: text, amount }),
    stackSize: () => 64,
  })
const each = <Result>({ hoppers }: Chunk, make: (slots: (Slot | null)[], name: string) => Result) =>
  Object.fromEntries(Object.entries(hoppers).map(([name, slots]) => [name, make(slots, name)]))

/** Starts a chunk whose hoppers each hold 64 coal, and put 4 a second into one storage. */
async function factory(mesh: TestMesh, count: number, inventories: SaveDescription<Chunk>['inventories']) {
  const names = Array.from({ length: count }, (_, x) => `hopper:${x}`)
  const server = await mesh.startServer('zone', {
    player: { create: () => ({}), inventory: (bag) => bag },
    chunk: {
      create: (): Chunk => ({
        hoppers: Object.fromEntries(names.map((name) => [name, [{ item: COAL, amount: 64 }]])),
      }),
      inventories: inventories!,
    },
  })
  const { anchors, containerTransfers } = server.node
  const placeOf = (x: number) => ({ world: 'w', position: { x, y: 0, z: 0 } })
  const anchor = await mesh.passUntil(anchors.create({ storage: 'base', ...placeOf(-1) }))
  const transfer = { anchor: anchor.id, direction: 'input', rate: 4 } as const
  await mesh.passUntil(
    Promise.all(names.map((_, x) => containerTransfers.create({ ...transfer, ...placeOf(x) }))),
  )
  const chunk = await mesh.passUntil(server.loadChunk('w/0,0'))
  await mesh.passUntil(Promise.all(names.map((name, x) => chunk.attach(name, placeOf(x)))))
  const counts = () => ({
    stored: Number(server.node.storage('base').quantity(COAL)),
    left: Object.values(chunk.state.hoppers)
      .flat()
      .reduce((sum, slot) => sum + (slot?.amount ?? 0), 0),
  })
  return { chunk, counts, node: server.node, state: chunk.state, transfer }
}

t.test('ten times the hoppers in a chunk need no further look-up', async (t) => {
  const lookupsOf = async (count: number) => {
    await using mesh = new TestMesh()
    let lookups = 0
    const { counts } = await factory(mesh, count, (state) => {
      lookups += 1
      return each(state, slotsOf)
    })
    await mesh.pass(1_000)
    lookups = 0
    await mesh.pass(5_000)
    t.ok(counts().stored >= 20 * count)
    return lookups
  }
  t.equal(await lookupsOf(100), await lookupsOf(10))
})

t.test('a game may replace its inventories between any two rounds', async (t) => {
  await using mesh = new TestMesh()
  const { counts, state } = await factory(mesh, 5, (chunk) => each(chunk, slotsOf))
  for (let tick = 0; tick < 200; tick++) {
    state.hoppers = structuredClone(state.hoppers)
    await mesh.pass(100)
  }
  t.same(counts(), { stored: 320, left: 0 })
})

t.test("a game's own container may replace all inventories within a round", async (t) => {
  await using mesh = new TestMesh()
  const replacing = (state: Chunk, name: string): Container => {
    const { contents, extract, insert } = slotsOf(state.hoppers[name]!)
    return {
      contents,
      insert,
      extract(item, most) {
        const moved = extract(item, most)
        state.hoppers = structuredClone(state.hoppers)
        return moved
      },
    }
  }
  const { counts } = await factory(mesh, 5, (state) =>
    each(state, (slots, name) => (name === 'hopper:2' ? replacing(state, name) : slotsOf(slots))),
  )
  await mesh.pass(20_000)
  t.same(counts(), { stored: 320, left: 0 })
})

t.test("a game's own container may also replace all inventories when it is read", async (t) => {
  await using mesh = new TestMesh()
  const replacing = (state: Chunk): Container => ({
    contents() {
      state.hoppers = structuredClone(state.hoppers)
      return []
    },
    insert: () => 0,
    extract: () => 0,
  })
  const { counts } = await factory(mesh, 5, (state) =>
    each(state, (slots, name) => (name === 'hopper:2' ? replacing(state) : slotsOf(slots))),
  )
  await mesh.pass(20_000)
  t.same(counts(), { stored: 256, left: 64 })
})

for (const kind of ['own', 'changed after its attachment'])
  t.test(`so may one that is attached to the node, outside the chunk: ${kind}`, async (t) => {
    await using mesh = new TestMesh()
    const { chunk, counts, node, state, transfer } = await factory(mesh, 2, (state) => each(state, slotsOf))
    const [outside, last] = [7, 8].map((x) => ({ world: 'w', position: { x, y: 0, z: 0 } }))
    for (const place of [outside!, last!])
      await mesh.passUntil(node.containerTransfers.create({ ...transfer, ...place }))
    const contents = () => {
      state.hoppers = structuredClone(state.hoppers)
      return []
    }
    const container = kind === 'own' ? { contents, insert: () => 0, extract: () => 0 } : slotsOf([])
    node.containers.attach(container, { ...outside!, scope: null })
    container.contents = contents
    state.hoppers.last = [{ item: COAL, amount: 64 }]
    await mesh.passUntil(chunk.attach('last', last!))
    await mesh.pass(20_000)
    t.same(counts(), { stored: 192, left: 0 })
  })

t.test('a hopper that the game hands out as a copy doubles nothing', async (t) => {
  await using mesh = new TestMesh()
  const { counts } = await factory(mesh, 5, (state) =>
    each(state, (slots, name) => slotsOf(name === 'hopper:2' ? [...slots] : slots)),
  )
  await mesh.pass(20_000)
  t.same(counts(), { stored: 256, left: 64 })
})

t.test('attaching a machine whose inventory is missing for a moment leaves its position free', async (t) => {
  await using mesh = new TestMesh()
  const { chunk, state } = await factory(mesh, 1, (state) => each(state, (slots) => slots && slotsOf(slots)))
  const place = { world: 'w', position: { x: 9, y: 0, z: 0 } }
  state.hoppers.late = null as never
  const first = chunk.attach('late', place)
  state.hoppers.late = []
  ;(await mesh.passUntil(first)).detach()
  await t.resolves(mesh.passUntil(chunk.attach('late', place)))
})
