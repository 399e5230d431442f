import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { byExtract, Factory, Furnace, ORE } from './factory.js'

/** A furnace that wants more than the mine makes, and leaves each deposit in the pool for three quarters of a second. */
async function scarcePool(mesh: TestMesh): Promise<Factory> {
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 20)
  let tick = 0
  factory.every(0.25, () => tick++ % 4 === 3 && byExtract(factory.pool(1), new Furnace(6), 'furnace'))
  await factory.run(20.25)
  return factory
}

for (const [where, server] of Object.entries({ 'at the mine': 0, 'beside a furnace': 1, alone: 2 }))
  t.test(`a dropper ${where} gets its items at each pulse, however long it has paused`, async (t) => {
    await using mesh = new TestMesh({ roundTripMs: 50 })
    const factory = await scarcePool(mesh)
    const takes = []
    for (const pause of [5, 20, 60, server === 0 ? 1 : 660, 30, 1]) {
      takes.push(factory.pool(server).take(ORE, 8, { machine: 'dropper' }))
      await factory.run(pause)
    }
    t.strictSame(
      (await Promise.all(takes)).map(({ amount }) => amount),
      Array(6).fill(8n),
    )
  })

t.test('a machine that cannot wait finds its share when it returns', async (t) => {
  await using mesh = new TestMesh()
  const factory = await scarcePool(mesh)
  const pulse = () => factory.pool(2).tryWithdraw(ORE, 8, { machine: 'dropper' })?.amount
  t.equal(pulse(), undefined, 'its server has never had any rights')
  for (const pause of [40, 200, 15]) {
    await factory.run(pause)
    t.equal(pulse(), 8n)
  }
})

/** The name under which a machine asks in a tick, if it asks. It acts once in each period, of which there is a short and a long one. */
const TRICKS = {
  pauses: { seconds: [4, 9], nameAt: (tick, period) => (tick % period === 0 ? 'cheat' : undefined) },
  'renames itself': { seconds: [0.25, 4], nameAt: (tick, period) => `cheat ${Math.floor(tick / period)}` },
  'does both': {
    seconds: [2, 9],
    nameAt: (tick, period) => (tick % period === 0 ? `cheat ${tick}` : undefined),
  },
} satisfies Record<
  string,
  { seconds: number[]; nameAt: (tick: number, period: number) => string | undefined }
>

for (const [trick, { nameAt, seconds: periods }] of Object.entries(TRICKS))
  for (const [where, server] of Object.entries({ 'beside another': 1, alone: 2 }))
    t.test(`a machine ${where} that ${trick} gains nothing`, async (t) => {
      for (const seconds of periods) {
        await using mesh = new TestMesh()
        const factory = await Factory.of(mesh, 3)
        factory.mine(0, 30)
        const honest = [factory.loop(0, byExtract), factory.loop(1, byExtract)]
        const cheat = new Furnace(1_000_000)
        let tick = 0
        factory.every(0.25, () => {
          const name = nameAt(tick++, 4 * seconds)
          if (name) byExtract(factory.pool(server), cheat, name)
        })
        await factory.run(27)
        const [got, ...others] = await factory.gains([cheat, ...honest], 108)
        const fair = 10 * 108
        t.ok(
          got! <= 1.05 * fair && others.every((gain) => gain >= 0.95 * fair),
          `every ${seconds} s: it got ${got}, the others ${others}, and fair is ${fair}`,
        )
      }
    })

/** Returns a hopper at 20 a second on the second server, while the rights to a large stock are on the server `holder`. */
async function idleHopper(mesh: TestMesh, holder: number, batchContainers: boolean) {
  const factory = await Factory.of(mesh, 2, [{}, { batchContainers }])
  const [node, host] = factory.nodes as [MeshNode, MeshNode]
  const place = { world: 'w', position: { x: 0, y: 0, z: 0 } }
  const anchor = await mesh.passUntil(node.anchors.create({ storage: 'pool', ...place }))
  const transfer = { ...place, anchor: anchor.id, items: [ORE], rate: 20 }
  await mesh.passUntil(node.containerTransfers.create({ ...transfer, direction: 'output' }))
  factory.pool(holder).deposit(ORE, 5_000)
  await mesh.pass(1_000)
  const box = new Furnace(1_000_000)
  const container = {
    contents: () => [],
    spaceFor: () => box.space,
    insert: (_: unknown, most: number) => box.add(Math.min(most, box.space)),
    extract: () => 0,
  }
  return { box, attach: () => host.containers.attach(container, { ...place, scope: null }) }
}

for (const isBatched of [true, false]) {
  const mode = `${isBatched ? 'with' : 'without'} batchContainers`

  for (const [where, holder] of Object.entries({ here: 1, elsewhere: 0 }))
    t.test(`a tenth of a second moves items whose rights are ${where}, ${mode}`, async (t) => {
      await using mesh = new TestMesh({ roundTripMs: 40 })
      const { attach, box } = await idleHopper(mesh, holder, isBatched)
      for (let pulse = 0; pulse < 3; pulse++) {
        const { got } = box
        const attached = attach()
        await mesh.pass(100)
        attached.detach()
        t.ok(box.got - got >= 5, `pulse ${pulse} moved ${box.got - got}`)
        await mesh.pass(60_000)
      }
    })

  t.test(`a container that is attached again and again keeps its rate, ${mode}`, async (t) => {
    await using mesh = new TestMesh()
    const { attach, box } = await idleHopper(mesh, 1, isBatched)
    for (let pulse = 0; pulse < 200; pulse++) {
      const attached = attach()
      await mesh.pass(50)
      attached.detach()
    }
    t.ok(box.got >= 195 && box.got <= 220, `it moved ${box.got} in ten seconds`)
  })

  t.test(`a container that is woken is served before the next round, ${mode}`, async (t) => {
    await using mesh = new TestMesh()
    const { attach, box } = await idleHopper(mesh, 1, isBatched)
    box.isBlocked = true
    using attached = attach()
    await mesh.pass(2_010)
    box.isBlocked = false
    attached.wake()
    t.equal(box.got, 0, 'not within the call')
    await mesh.pass(30)
    t.ok(box.got > 0)
  })
}

for (const asks of [1, 2])
  t.test(
    `a machine that asks ${asks} times under each name gains nothing beside slow neighbours`,
    async (t) => {
      await using mesh = new TestMesh({ roundTripMs: 20 })
      const factory = await Factory.of(mesh, 3)
      factory.mine(0, 30)
      const [cheat, ...neighbours] = Array.from({ length: 5 }, () => new Furnace(1e6))
      const others = [factory.loop(0, byExtract), ...neighbours]
      for (const [at, furnace] of neighbours.entries())
        factory.every(2, () => byExtract(factory.pool(1), furnace, `slow ${at}`))
      let tick = 0
      factory.every(0.25, () => byExtract(factory.pool(1), cheat!, `cheat ${Math.floor(tick++ / asks)}`))
      await factory.run(30)
      const [got, ...ofOthers] = await factory.gains([cheat!, ...others], 90)
      t.ok(got! <= 1.05 * 450, `it got ${got}, and fair is 450`)
      const skewed = ofOthers.filter((each) => Math.abs(each - 450) > 0.05 * 450)
      t.strictSame(skewed, [], 'and no neighbour bears more of its advances than another')
    },
  )

t.test('a new machine gets its items although another has asked on its server before', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 20 })
  const factory = await scarcePool(mesh)
  const takes = []
  for (const [machine, amount] of Object.entries({ lamp: 1, dropper: 8 })) {
    takes.push(factory.pool(2).take(ORE, amount, { machine }))
    await factory.run(21)
  }
  t.equal((await takes[1]!).amount, 8n)
})

t.test('two droppers that ask several times in a pulse do not take each other for renamed', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 20 })
  const factory = await Factory.of(mesh, 3)
  factory.mine(0, 30)
  factory.loop(0, byExtract, new Furnace(1e6))
  const droppers = [new Furnace(1e6), new Furnace(1e6)]
  let tick = 0
  factory.every(0.25, () => {
    for (const [at, dropper] of droppers.entries()) {
      const ownTick = tick - 4 * at
      if (ownTick < 0 || ownTick % 40 >= 3) continue
      const transaction = factory.pool(2).transaction({ machine: `dropper ${at}` })
      dropper.add(transaction.extract(ORE, 4))
      transaction.commit()
    }
    tick += 1
  })
  await factory.run(40)
  t.strictSame(await factory.gains(droppers, 60), [72, 72], 'six pulses of three times four items')
})
