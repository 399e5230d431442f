import t from 'tap'
import type {
  Container,
  ContainerTransferChanges,
  MeshNode,
  PreparedItem,
  StoredSave,
} from '../../../src/index.js'
import { MAX_REMEMBERED } from '../../../src/items/transfers/core/candidates.js'
import { MAX_ATTACHED_CONTAINERS } from '../../../src/node/api/containers.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const PLACE = { world: 'overworld', position: { x: 1, y: 64, z: -3 } }
const ORE = 'minecraft:iron_ore'
const DIRT = 'minecraft:dirt'
const BOOK = `minecraft:written_book{pages:["${'x'.repeat(5_000)}"]}`

/** Holds up to `space` items, by their text. */
class Chest implements Container {
  constructor(
    public items: Record<string, number> = {},
    readonly space = Number.POSITIVE_INFINITY,
  ) {}

  contents() {
    return Object.entries(this.items).map(([item, amount]) => ({ item, amount }))
  }

  extract({ text }: PreparedItem, most: number) {
    const amount = Math.min(most, this.items[text] ?? 0)
    this.items[text]! -= amount
    return amount
  }

  insert({ text }: PreparedItem, most: number) {
    const amount = Math.min(most, this.space - Object.values(this.items).reduce((sum, each) => sum + each, 0))
    this.items[text] = (this.items[text] ?? 0) + amount
    return amount
  }
}

async function link(mesh: TestMesh, node: MeshNode, fields: ContainerTransferChanges = {}) {
  const anchor = await mesh.passUntil(
    node.anchors.create({ storage: 'vault', world: 'overworld', position: { x: 0, y: 64, z: 0 } }),
  )
  return mesh.passUntil(
    node.containerTransfers.create({ ...PLACE, anchor: anchor.id, direction: 'input', ...fields }),
  )
}

t.test('an input moves what its filter admits, at its rate, while its container is attached', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const vault = node.storage('vault')
  const { id } = await link(mesh, node, { filter: 'blacklist', items: ['dirt'], rate: 10 })
  const chest = new Chest({ [DIRT]: 5, [ORE]: 100 })
  const attached = node.containers.attach(chest, { ...PLACE, scope: null })
  await mesh.pass(5_000)
  t.ok(vault.quantity(ORE) >= 40n && vault.quantity(ORE) <= 56n, `${vault.quantity(ORE)} in five seconds`)
  t.match(attached.progress(), [{ transferId: id, state: 'moving', moved: vault.quantity(ORE) }])
  attached.detach()
  const paused = chest.items[ORE]
  await mesh.pass(5_000)
  t.equal(chest.items[ORE], paused, 'an unloaded chunk pauses it')

  using again = node.containers.attach(chest, { ...PLACE, scope: null })
  await mesh.pass(10_000)
  t.same([chest.items, vault.quantity(ORE)], [{ [DIRT]: 5, [ORE]: 0 }, 100n])
  t.match(again.progress(), [{ state: 'idle' }])
  await mesh.passUntil(node.containerTransfers.update(id, { filter: 'whitelist', enabled: false }))
  await mesh.pass(2_000)
  t.match(again.progress(), [{ state: 'disabled' }])
  await mesh.passUntil(node.containerTransfers.update(id, { enabled: true }))
  await mesh.pass(2_000)
  t.equal(vault.quantity(DIRT), 5n)
  await mesh.passUntil(node.containerTransfers.delete(id))
  await mesh.pass(1_000)
  t.same(again.progress(), [])
})

t.test(
  'an output on another server borrows rights, hands over large items, and stops when full',
  async (t) => {
    await using mesh = new TestMesh()
    const a = await mesh.start('a')
    const b = await mesh.start('b')
    await link(mesh, a, { direction: 'output', items: ['*_ore', '*_book'] })
    const chest = new Chest({}, 30)
    const attached = b.containers.attach(chest, { ...PLACE, scope: null })
    await mesh.pass(3_000)
    const vault = a.storage('vault')
    for (const item of [BOOK, DIRT]) vault.deposit(item, 2)
    await mesh.pass(2_000)
    vault.deposit(ORE, 100)
    await mesh.pass(5_000)
    t.same(chest.items, { [BOOK]: 2, [ORE]: 28 })
    t.same(
      [ORE, DIRT, BOOK].map((item) => vault.quantity(item)),
      [72n, 2n, 0n],
    )
    t.match(attached.progress(), [{ state: 'target-full' }])
  },
)

t.test('an input respects the capacity of the storage', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  await mesh.passUntil(node.storages.create({ id: 'vault', capacity: { items: 25 } }))
  await link(mesh, node)
  const chest = new Chest({ [ORE]: 100 })
  const attached = node.containers.attach(chest, { ...PLACE, scope: null })
  await mesh.pass(5_000)
  t.same([chest.items[ORE], node.storage('vault').quantity(ORE)], [75, 25n])
  t.match(attached.progress(), [{ state: 'target-full' }])
})

for (const direction of ['input', 'output'] as const) {
  t.test(`a crash of the game neither doubles nor loses what an ${direction} has moved`, async (t) => {
    await using mesh = new TestMesh()
    const chest = new Chest()
    let stored: StoredSave<Chest['items']> | undefined
    const load = async (node: MeshNode) => {
      const opening = node.saves.open<Chest['items']>(
        { world: PLACE.world },
        {
          read: () => stored,
          apply: (state) => (chest.items = { ...(state ?? { [ORE]: 500 }) }),
          inventory: chest,
          comparesAndSwaps: true,
          snapshot: () => ({ ...chest.items }),
          write: (save) => (stored = save),
        },
      )
      return mesh.passUntil(opening)
    }
    const node = await mesh.start('a')
    await link(mesh, node, { direction })
    node.storage('vault').deposit(ORE, 500)
    const session = await load(node)
    node.containers.attach(chest, { ...PLACE, session })
    await mesh.pass(2_000)
    await mesh.passUntil(session.save())
    await mesh.pass(2_000)
    t.not(chest.items[ORE], (stored!.state.state as never)[ORE], 'items have moved since the save')
    mesh.crash('a')
    const restarted = await mesh.start('a')
    await load(restarted)
    t.not(chest.items[ORE], 500)
    t.equal(BigInt(chest.items[ORE]!) + restarted.storage('vault').quantity(ORE), 1_000n)
  })

  const method = direction === 'input' ? 'extract' : 'insert'
  const FAULTS: Record<string, (move: () => number, node: MeshNode) => unknown> = {
    'throws before it changes anything': () => {
      throw new Error('a bug in the game')
    },
    'throws after its change': (move) => {
      move()
      throw new Error('a bug in the game')
    },
    'returns nothing': (move) => void move(),
    'returns too much': (move) => move() + 1_000,
    'is asynchronous': async (move) => move(),
  }
  for (const [name, fault] of Object.entries(FAULTS)) {
    t.test(`items count once when ${method} ${name}`, async (t) => {
      await using mesh = new TestMesh()
      const node = await mesh.start('a')
      await link(mesh, node, { direction })
      node.storage('vault').deposit(ORE, 500)
      const chest = new Chest({ [ORE]: 500 })
      const sound = chest[method].bind(chest)
      chest[method] = (item, most) => fault(() => sound(item, most), node) as number
      const attached = node.containers.attach(chest, { ...PLACE, scope: null })
      await mesh.pass(3_000)
      t.match(attached.progress(), [{ state: 'failed', error: Error }])
      t.equal(BigInt(chest.items[ORE]!) + node.storage('vault').quantity(ORE), 1_000n)
      chest[method] = sound
      await mesh.pass(2_000)
      t.match(attached.progress(), [{ state: 'moving', error: undefined }], 'it recovers with the game')
    })
  }

  t.test(`a move is taken back when ${method} makes the storage refuse it`, async (t) => {
    await using mesh = new TestMesh()
    const node = await mesh.start('a')
    await link(mesh, node, { direction })
    const vault = node.storage('vault')
    vault.deposit(ORE, 500)
    const chest = new Chest({ [ORE]: 500 })
    const sound = chest[method].bind(chest)
    chest[method] = (item, most) => {
      void node.stop()
      return sound(item, most)
    }
    node.containers.attach(chest, { ...PLACE, scope: null })
    await mesh.pass(3_000)
    t.same([chest.items[ORE], vault.quantity(ORE)], [500, 500n])
  })
}

t.test('a stack that is no item stays in the container, and the others move', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  await link(mesh, node)
  const attached = node.containers.attach(new Chest({ 'no item{': 1, [ORE]: 3 }), { ...PLACE, scope: null })
  await mesh.pass(3_000)
  t.equal(node.storage('vault').quantity(ORE), 3n)
  t.match(attached.progress(), [{ state: 'failed', error: { code: 'INVALID_ARGUMENT' } }])
})

t.test('definitions are strong, and hold their anchor', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await mesh.pass(3_000)
  const made = await link(mesh, a, { metadata: { owner: 'steve' } })
  const { id, anchor } = made
  const transfers = b.containerTransfers
  t.match(made, { ...PLACE, filter: 'blacklist', items: { length: 0 }, rate: 64, enabled: true })
  t.same(await mesh.passUntil(transfers.get(id, { linearizable: true })), made)
  t.same([transfers.at(PLACE), (await transfers.list({ anchor })).entries], [[made], [made]])
  t.same((await b.transfers.list()).entries, [], 'what an older server lists and runs is untouched')
  const again = { ...PLACE, id, anchor, direction: 'input', metadata: { owner: 'steve' } } as const
  t.same(await mesh.passUntil(transfers.create(again)), made)
  const refusal = (code: string, call: Promise<unknown>) => t.rejects(mesh.passUntil(call), { code })
  await refusal('CONFLICT', transfers.create({ ...again, rate: 1 }))
  await refusal('CONFLICT', transfers.update(id, { rate: 1 }, { expectedVersion: made.version + 1 }))
  await refusal('NOT_FOUND', transfers.create({ ...PLACE, anchor: id, direction: 'input' }))
  for (const bad of [
    { direction: 'in' },
    { filter: 'none' },
    { rate: 0 },
    { items: 'dirt' },
    { position: PLACE.position },
  ])
    await refusal('INVALID_ARGUMENT', transfers.update(id, bad as never))
  await refusal('CONFLICT', b.anchors.delete(anchor))
  await mesh.passUntil(b.anchors.delete(anchor, { cascade: true }))
  t.same([transfers.at(PLACE), (await transfers.list()).entries], [[], []])
})

t.test('attach refuses what cannot work, and ends with its signal or the node', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const options = { ...PLACE, scope: null }
  t.throws(() => node.containers.attach({} as never, options), /has the methods contents, extract, insert/)
  t.throws(() => node.containers.attach(new Chest(), PLACE as never), /scope must name the save/)
  const abort = new AbortController()
  node.containers.attach(new Chest(), { ...options, signal: abort.signal })
  t.throws(() => node.containers.attach(new Chest(), options), { code: 'CONFLICT' })
  abort.abort()
  node.containers.attach(new Chest(), { ...options, signal: abort.signal })
  node.containers.attach(new Chest(), options)
  await mesh.passUntil(node.stop())
  t.throws(() => node.containers.attach(new Chest(), options), { code: 'NOT_RUNNING' })
})

t.test('attached containers are bounded, and detaching one makes room', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const chest = new Chest()
  const attach = (x: number, signal?: AbortSignal) =>
    node.containers.attach(chest, {
      ...PLACE,
      position: { x, y: 0, z: 0 },
      scope: null,
      ...(signal && { signal }),
    })
  const first = new AbortController()
  attach(0, first.signal)
  for (let x = 1; x < MAX_ATTACHED_CONTAINERS; x++) attach(x)
  t.throws(() => attach(-1), { code: 'OVERLOADED' })
  first.abort()
  t.doesNotThrow(() => attach(-1))
})

t.test('an output for named items starts at once in a large storage, also after a rename', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const vault = node.storage('vault')
  for (let damage = 0; damage < 5_000; damage++) vault.deposit(`bow[damage=${damage}]`, 1)
  for (const item of [ORE, 'grass']) vault.deposit(item, 5)
  await link(mesh, node, { direction: 'output', items: [ORE, 'grass', '*_log'] })
  await mesh.passUntil(node.renames.create('grass', 'short_grass'))
  await mesh.pass(5_000)
  const chest = new Chest()
  using _ = node.containers.attach(chest, { ...PLACE, scope: null })
  await mesh.pass(800)
  t.same(chest.items, { [ORE]: 5, 'minecraft:short_grass': 5 })
})

for (const trickle of [[4], [1, 1, 7]])
  t.test(`equal outputs share deposits of ${trickle} evenly`, async (t) => {
    await using mesh = new TestMesh()
    const node = await mesh.start('a')
    const { anchor } = await link(mesh, node)
    const chests = [new Chest(), new Chest(), new Chest()]
    for (const [x, chest] of chests.entries()) {
      const place = { world: 'overworld', position: { x, y: 0, z: 0 } }
      await mesh.passUntil(node.containerTransfers.create({ ...place, anchor, direction: 'output' }))
      node.containers.attach(chest, { ...place, scope: null })
      await mesh.pass(70)
    }
    for (let second = 0; second < 120; second++) {
      node.storage('vault').deposit(ORE, trickle[second % trickle.length]!)
      await mesh.pass(1_000)
    }
    const shares = chests.map(({ items }) => items[ORE] ?? 0)
    t.ok(Math.min(...shares) >= 0.85 * Math.max(...shares), `${shares}`)
  })

t.test('an output fills its container to one level, and leaves another in the storage', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const vault = node.storage('vault')
  vault.deposit(ORE, 100)
  vault.deposit(DIRT, 33)
  const { id } = await link(mesh, node, { direction: 'output', keepInContainer: 8, leaveInStorage: 30 })
  const chest = new Chest({ [ORE]: 2 })
  using attached = node.containers.attach(chest, { ...PLACE, scope: null })
  await mesh.pass(3_000)
  t.same(chest.items, { [ORE]: 8, [DIRT]: 3 })
  t.match(attached.progress(), [{ state: 'target-full' }])
  chest.items[ORE] = 1
  vault.deposit(DIRT, 2)
  await mesh.pass(1_000)
  t.same([chest.items, vault.quantity(ORE), vault.quantity(DIRT)], [{ [ORE]: 8, [DIRT]: 5 }, 87n, 30n])

  const update = (changes: ContainerTransferChanges) =>
    mesh.passUntil(node.containerTransfers.update(id, changes))
  t.has(await update({ rate: 500 }), { keepInContainer: 8, leaveInStorage: 30 }, 'an update keeps them')
  await t.rejects(update({ direction: 'input' }), { message: /leaveInStorage: an input/ })
  await t.rejects(update({ keepInContainer: 1.5 }), { message: /keepInContainer: a whole number/ })
  await update({ direction: 'input', keepInContainer: 6, leaveInStorage: null })
  await mesh.pass(1_000)
  t.same(chest.items, { [ORE]: 6, [DIRT]: 5 }, 'an input leaves its level in the container')
  await update({ keepInContainer: null })
  await mesh.pass(1_000)
  t.same(chest.items, { [ORE]: 0, [DIRT]: 0 })
})

t.test('an output borrows no rights for what its container has no space for', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  a.storage('vault').deposit(ORE, 10)
  await link(mesh, a, { direction: 'output' })
  const full = Object.assign(new Chest({}, 0), { spaceFor: () => 0 })
  using attached = b.containers.attach(full, { ...PLACE, scope: null })
  await mesh.pass(10_000)
  t.match(attached.progress(), [{ state: 'target-full' }])
  t.ok(a.storage('vault').tryWithdraw(ORE, 10), 'the depositor still has all rights')
})

t.test('an output finds its items among more changes than it can note', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const vault = node.storage('vault')
  await link(mesh, node, { direction: 'output', items: ['*_ore'], rate: 1_000 })
  const chest = new Chest()
  using _ = node.containers.attach(chest, { ...PLACE, scope: null })
  await mesh.pass(2_000)
  for (let kind = 0; kind < 4 * MAX_REMEMBERED; kind++) vault.deposit(`junk_${kind}`, 1)
  vault.deposit(ORE, 3)
  await mesh.pass(300)
  t.same(chest.items, { [ORE]: 3 }, 'kinds that it does not want cause no search')
  for (let kind = 0; kind <= MAX_REMEMBERED; kind++) vault.deposit(`x${kind}_ore`, 1)
  await mesh.pass(10_000)
  t.equal(Object.keys(chest.items).length, MAX_REMEMBERED + 2)
})

t.test(
  'an output is idle once the kind that its container refuses has run out among many changes',
  async (t) => {
    await using mesh = new TestMesh()
    const node = await mesh.start('a')
    const vault = node.storage('vault')
    await link(mesh, node, { direction: 'output', items: ['*_ore'] })
    vault.deposit(ORE, 3)
    const full = { contents: () => [], extract: () => 0, insert: () => 0, spaceFor: () => 0 }
    using attached = node.containers.attach(full, { ...PLACE, scope: null })
    await mesh.pass(2_000)
    t.equal(attached.progress()[0]?.state, 'target-full')
    for (let kind = 0; kind <= MAX_REMEMBERED; kind++) vault.deposit(`junk_${kind}`, 1)
    vault.tryWithdraw(ORE, 3)
    await mesh.pass(5_000)
    t.equal(attached.progress()[0]?.state, 'idle')
  },
)

t.test('an idle output notices a kind that a rename brings within its filter', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  node.storage('vault').deposit('grass', 3)
  await link(mesh, node, { direction: 'output', items: ['short_grass'] })
  const chest = new Chest()
  using _ = node.containers.attach(chest, { ...PLACE, scope: null })
  await mesh.pass(2_000)
  await mesh.passUntil(node.renames.create('grass', 'short_grass'))
  await mesh.pass(5_000)
  t.same(chest.items, { 'minecraft:short_grass': 3 })
})
