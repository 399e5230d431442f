import t, { type Test } from 'tap'
import { adviseProtections, protectionsOf } from '../../../src/node/health/protections.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { withoutRationing } from '../unprotected-peer.js'
import { areNear, byExtract, byRecipe, byTake, COAL, Factory, Furnace, inBatchesOf, ORE } from './factory.js'

const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

function near(t: Test, amounts: readonly number[], expected: readonly number[], part?: number): void {
  t.ok(areNear(amounts, expected, part), `got ${amounts}, and fair is ${expected}`)
}

t.test('equal machines get equal shares, wherever they run and however they take', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 60)
  const machines = [
    await factory.hopper(0),
    await factory.hopper(1),
    await factory.transfer(),
    factory.loop(0, byExtract),
    factory.loop(1, byTake),
    factory.loop(2, inBatchesOf(5)),
  ]
  await factory.run(10)
  near(t, await factory.gains(machines, 40), Array(6).fill(400))
})

t.test('a slow machine gets all that it can use, and its neighbour inherits nothing', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 22)
  const machines = [await factory.hopper(1, new Furnace(2)), await factory.hopper(1), await factory.hopper(2)]
  await factory.run(20)
  near(t, await factory.gains(machines, 40), [80, 400, 400])
})

t.test('one machine gets as much as each of ten on another server, from two producers', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 33)
  factory.mine(1, 22)
  const machines = [
    factory.loop(1, byExtract),
    ...Array.from({ length: 10 }, () => factory.loop(2, byExtract)),
  ]
  await factory.run(10)
  near(t, await factory.gains(machines, 40), Array(11).fill(200))
})

t.test('an item that is produced once in half a minute is shared too', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  const machines = [await factory.hopper(0), await factory.hopper(1), await factory.hopper(2)]
  factory.mine(0, 12, 30)
  await factory.run(50)
  near(t, await factory.gains(machines, 120), [16, 16, 16], 0.25)
})

for (const [way, fill] of Object.entries({
  tryWithdraw: inBatchesOf(64),
  'a transaction': byRecipe({ [ORE]: 64 }),
}))
  t.test(`machines that need 64 at once get whole batches in turn, by ${way}`, async (t) => {
    await using mesh = new TestMesh()
    const factory = await Factory.of(mesh, 3)
    factory.mine(0, 32)
    const machines = [1, 1, 1, 1, 2, 2, 2, 0].map((server) => factory.loop(server, fill))
    await factory.run(32)
    near(t, await factory.gains(machines, 64), Array(8).fill(256), 0.25)
    t.ok(factory.pool(0).quantity(ORE) <= 128n, `${factory.pool(0).quantity(ORE)} lie idle`)
  })

t.test('a batch that can never be completed takes no more than its share', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 30)
  factory.every(1, () => factory.pool(2).tryWithdraw(ORE, 1_000_000, { machine: 'absurd' }))
  const machines = [factory.loop(1, byExtract), factory.loop(1, inBatchesOf(10))]
  await factory.run(10)
  const gains = await factory.gains(machines, 30)
  t.ok(Math.min(...gains) >= 270, `got ${gains}`)
})

t.test('recipes with several scarce ingredients keep working, whichever they ask for first', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 15)
  factory.mine(1, 150, 10, COAL)
  const machines = [
    factory.loop(0, byRecipe({ [ORE]: 5, [COAL]: 5 })),
    factory.loop(1, byRecipe({ [COAL]: 5, [ORE]: 5 })),
    factory.loop(2, byRecipe({ [ORE]: 5, [COAL]: 5 })),
  ]
  await factory.run(30)
  near(t, await factory.gains(machines, 60), [300, 300, 300], 0.15)
})

t.test('when production ends, the remainders of batches come together', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 4)
  const stops = [factory.mine(0, 9), factory.mine(1, 7)]
  const machines = [2, 3].map((server) => factory.loop(server, inBatchesOf(64)))
  await factory.run(20)
  for (const stop of stops) stop()
  await factory.run(20)
  t.equal(machines[0]!.got + machines[1]!.got, 320)
})

t.test('a machine that asks only every ten seconds is served', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 10)
  await factory.hopper(1)
  const slow = new Furnace()
  factory.every(10, () => factory.pool(2).tryWithdraw(ORE, 8, { machine: 'slow' }) && slow.add(8))
  await factory.run(35)
  t.strictSame(await factory.gains([slow], 40), [32])
})

t.test('so is one that asks twice in each of its long cycles', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 10)
  await factory.hopper(1)
  const slow = new Furnace()
  const ask = () => factory.pool(2).tryWithdraw(ORE, 5, { machine: 'slow' }) && slow.add(5)
  factory.every(15, () => [ask(), mesh.after(250).then(ask)])
  await factory.run(50)
  t.strictSame(await factory.gains([slow], 45), [30])
})

t.test('a transaction collects a recipe of a thousand beside a hungry machine', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 2)
  factory.mine(0, 100)
  factory.loop(0, byExtract, new Furnace(200))
  const recipe = factory.loop(1, byRecipe({ [ORE]: 1_000 }), new Furnace(500))
  await factory.run(60)
  t.equal(recipe.got, 2_000)
})

t.test('a game that makes up a name for each call is warned, once', async (t) => {
  await using mesh = new TestMesh()
  const warnings: string[] = []
  const logger = { ...SILENT, warn: (_: object, message: string) => void warnings.push(message) }
  const factory = await Factory.of(mesh, 1, [{ logger }])
  factory.mine(0, 40)
  factory.loop(0, byExtract, new Furnace(100))
  let calls = 0
  factory.every(0.25, () =>
    [1, 2, 3].map(() => factory.pool(0).tryWithdraw(ORE, 1, { machine: `call ${calls++}` })),
  )
  await factory.run(25)
  t.equal(warnings.filter((message) => /same name at each call/.test(message)).length, 1)
})

t.test('a hopper may name a large item that no storage has', async (t) => {
  await using mesh = new TestMesh()
  const [node] = (await Factory.of(mesh, 1)).nodes
  const place = { world: 'w', position: { x: 0, y: 0, z: 0 } }
  const anchor = await mesh.passUntil(node!.anchors.create({ storage: 'pool', ...place }))
  const items = [node!.item(`book{text:"${'a'.repeat(5_000)}"}`).key]
  await mesh.passUntil(
    node!.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'output', items }),
  )
  const hopper = node!.containers.attach(
    { contents: () => [], insert: () => 0, extract: () => 0 },
    { ...place, scope: null },
  )
  await mesh.pass(600)
  t.match(hopper.progress(), [{ state: 'idle' }])
})

const OBSTACLES: Record<string, (factory: Factory, furnace: Furnace) => unknown> = {
  full: (_, furnace) => Object.assign(furnace, { isBlocked: true }),
  dead: ({ mesh }) => mesh.crash('s3'),
  'cut off': ({ mesh }) => ['s0', 's1', 's2'].map((other) => mesh.cut('s3', other)),
}

for (const [name, obstruct] of Object.entries(OBSTACLES))
  t.test(`a consumer that is ${name} holds back a few seconds of production at most`, async (t) => {
    await using mesh = new TestMesh()
    const factory = await Factory.of(mesh, 4)
    factory.mine(0, 30)
    const machines = [await factory.hopper(1), await factory.hopper(2)]
    const obstructed = await factory.hopper(3)
    await factory.run(15)
    obstruct(factory, obstructed)
    const [first, second] = await factory.gains(machines, 30)
    t.ok(first! + second! >= (30 - 5) * 30, `got ${first} and ${second}`)
  })

t.test(
  'a machine that keeps asking and never takes holds back a few seconds of production at most',
  async (t) => {
    await using mesh = new TestMesh()
    const factory = await Factory.of(mesh, 3)
    factory.mine(0, 10)
    factory.every(0.25, () => factory.pool(2).transaction({ machine: 'jammed' }).extract(ORE, 1_000_000))
    const hopper = await factory.hopper(1)
    await factory.run(20)
    const [gain] = await factory.gains([hopper], 60)
    t.ok(gain! >= (60 - 8) * 10, `got ${gain}`)
  },
)

for (const [shape, pauses] of Object.entries({
  'for some seconds in each cycle': [2, 2, 26],
  'after uneven pauses': [5, 20],
}))
  t.test(`a slow machine that asks ${shape} gets all that it wants`, async (t) => {
    await using mesh = new TestMesh()
    const factory = await Factory.of(mesh, 2)
    factory.mine(0, 100, 10)
    await factory.hopper(0)
    const slow = new Furnace()
    let [second, next, calls] = [0, 0, 0]
    factory.every(1, () => {
      if (second++ < next) return
      next += pauses[calls++ % pauses.length]!
      if (factory.pool(1).tryWithdraw(ORE, 5, { machine: 'slow' })) slow.add(5)
    })
    const cycle = pauses.reduce((sum, pause) => sum + pause)
    await factory.run(3 * cycle)
    t.strictSame(await factory.gains([slow], 2 * cycle), [2 * 5 * pauses.length])
  })

t.test('machines that come back once after a long pause, and leave again, hold back little', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 2)
  factory.mine(0, 20)
  const steady = factory.loop(0, byExtract)
  const visitors = Array.from({ length: 10 }, () => new Furnace())
  const visit = () => visitors.map((furnace, name) => byExtract(factory.pool(1), furnace, `visitor ${name}`))
  for (const pause of [60, 0]) {
    visit()
    await factory.run(pause)
  }
  const [gain] = await factory.gains([steady], 40)
  t.ok(gain! >= (40 - 5) * 20, `got ${gain}`)
})

t.test('a stock that lies idle elsewhere is dealt beside the production', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 10)
  const hopper = await factory.hopper(1)
  await factory.run(10)
  const { got } = hopper
  factory.pool(2).deposit(ORE, 100)
  await factory.run(20)
  t.ok(hopper.got - got >= 280, `got ${hopper.got - got}`)
})

t.test('machines with a stock level share the surplus, and leave the rest', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.pool(0).deposit(ORE, 1_000)
  factory.mine(0, 30)
  const machines = []
  for (const server of [0, 1, 2]) machines.push(await factory.hopper(server, new Furnace(), 1_000))
  await factory.run(20)
  near(t, await factory.gains(machines, 30), [300, 300, 300])
  t.ok(factory.pool(0).quantity(ORE) >= 1_000n)
})

t.test("slow machines' dues do not fill a small storage and so hold up the others", async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  await mesh.passUntil(factory.nodes[0]!.storages.create({ id: 'pool', capacity: { perKind: 64 } }))
  factory.every(0.25, () => factory.pool(0).insert(ORE, 10))
  const machines = []
  for (const perSecond of [4, 4, 4, 4]) machines.push(await factory.hopper(1, new Furnace(perSecond)))
  machines.push(await factory.hopper(2, new Furnace(40)))
  await factory.run(20)
  near(t, await factory.gains(machines, 30), [120, 120, 120, 120, 720])
})

t.test('the parts of batches come together in a storage that they have filled', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 4, Array(4).fill({ keeper: false }))
  await mesh.passUntil(factory.nodes[0]!.storages.create({ id: 'pool', capacity: { perKind: 64 } }))
  for (const server of [0, 1]) factory.every(1, () => factory.pool(server).insert(ORE, 7 + server))
  const machines = [2, 3].map((server) => factory.loop(server, inBatchesOf(64)))
  await factory.run(10)
  const gains = await factory.gains(machines, 40)
  t.ok(Math.min(...gains) >= 128 && gains[0]! + gains[1]! >= 448, `got ${gains}`)
})

t.test('a lone machine keeps its rate when a shortage ends', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const factory = await Factory.of(mesh, 2)
  factory.mine(0, 5)
  const hopper = await factory.hopper(1)
  await factory.run(10)
  factory.pool(0).deposit(ORE, 100_000)
  await factory.run(5)
  near(t, await factory.gains([hopper], 40), [800], 0.03)
})

t.test('machines that ask in turn get all that they want as soon as plenty has come', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 2)
  factory.mine(0, 1)
  const furnace = new Furnace()
  let calls = 0
  factory.every(
    0.25,
    () => factory.pool(1).tryWithdraw(ORE, 1, { machine: `m${calls++ % 120}` }) && furnace.add(1),
  )
  await factory.run(10)
  factory.pool(0).deposit(ORE, 1_000_000)
  await factory.run(3)
  t.strictSame(await factory.gains([furnace], 15), [60])
})

t.test("a player's take goes before all machines, here and elsewhere", async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 20)
  for (const server of [0, 1, 2]) factory.loop(server, inBatchesOf(100))
  await factory.run(12)
  for (const server of [0, 1, 2]) {
    const seen = factory.pool(server).quantity(ORE)
    t.ok(seen > 0n)
    t.equal((await mesh.passUntil(factory.pool(server).take(ORE, seen))).amount, seen)
    await factory.run(2)
  }
})

t.test('a consumer without rationing neither starves nor takes everything', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 4)
  withoutRationing(factory.nodes[3]!)
  factory.mine(0, 21)
  const machines = [await factory.hopper(1), await factory.hopper(2), await factory.hopper(3)]
  await factory.run(10)
  near(t, await factory.gains(machines, 40), [280, 280, 280], 0.6)
})

t.test('a trickle from a server without rationing leaves the shares even', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 4)
  withoutRationing(factory.nodes[3]!)
  factory.mine(0, 21)
  factory.mine(3, 1, 10)
  const machines = [await factory.hopper(0), await factory.hopper(1), await factory.hopper(2)]
  await factory.run(15)
  near(t, await factory.gains(machines, 30), [210, 210, 210], 0.15)
})

t.test('a large stock on a server that is away is no plenty', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 5)
  factory.pool(4).deposit(ORE, 1_000_000)
  await factory.run(1)
  mesh.crash('s4')
  factory.mine(0, 20)
  const machines = [0, 1, 2, 3].map((server) => factory.loop(server, byExtract))
  await factory.run(15)
  near(t, await factory.gains(machines, 30), [150, 150, 150, 150], 0.15)
})

t.test('the items of a producer without rationing are all delivered', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  withoutRationing(factory.nodes[0]!)
  factory.mine(0, 20)
  const machines = [await factory.hopper(1), await factory.hopper(2)]
  await factory.run(10)
  const [first, second] = await factory.gains(machines, 30)
  near(t, [first! + second!], [600], 0.05)
})

t.test('shares are even again after a restart of the producer, and after a rename', async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  const stop = factory.mine(2, 20)
  const machines = [factory.loop(0, byExtract), factory.loop(1, byExtract)]
  await factory.run(10)
  stop()
  mesh.crash('s2')
  const restarted = await mesh.start('s2')
  factory.every(1, () => restarted.storage('pool').deposit(ORE, 20))
  await factory.run(10)
  near(t, await factory.gains(machines, 20), [200, 200], 0.15)
  await mesh.passUntil(restarted.renames.create(ORE, 'minecraft:raw_iron'))
  await factory.run(8)
  near(t, await factory.gains(machines, 20), [200, 200], 0.15)
})

t.test("a machine's short take says that the rest is for others", async (t) => {
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 2)
  factory.mine(0, 10)
  factory.loop(0, inBatchesOf(100))
  await factory.run(5)
  const { amount, shortfall } = await mesh.passUntil(factory.pool(0).take(ORE, 64, { machine: 'late' }))
  t.ok(amount > 0n && amount <= 15n, `its share of three seconds is at most 15, and it got ${amount}`)
  t.match(shortfall, { reason: 'storage-lacks', rationed: true })
})

t.test('the name of a machine is checked, and has no effect where nothing is scarce', async (t) => {
  await using mesh = new TestMesh()
  const pool = (await Factory.of(mesh, 1)).pool(0)
  pool.deposit(ORE, 10)
  for (const machine of ['', 7, 'x'.repeat(257)] as string[]) {
    const refusal = { code: 'INVALID_ARGUMENT', message: /machine: a name of 1 to 256 characters/ }
    t.throws(() => pool.tryWithdraw(ORE, 1, { machine }), refusal)
    t.throws(() => pool.transaction({ machine }), refusal)
    await t.rejects(pool.take(ORE, 1, { machine }), refusal)
  }
  t.equal(pool.tryWithdraw(ORE, 3, { machine: 'a' })?.amount, 3n)
  t.equal((await mesh.passUntil(pool.take(ORE, 64, { machine: 'b' }))).amount, 7n)
})

t.test('the advice names a server that lacks rationing while others have it', async (t) => {
  await using mesh = new TestMesh()
  const { nodes } = await Factory.of(mesh, 3)
  const protections = new Map(nodes.map((node, server) => [`s${server}`, protectionsOf(coreOf(node))]))
  // A server of 0.10.0 may report this.
  protections.set('s1', { ...protections.get('s1'), rationing: false })
  t.match(adviseProtections(protections), [
    { message: /s1 runs without rationing/, remedy: /ration_scarce_items/ },
  ])
})
