import t from 'tap'
import { Dealer } from '../../../src/items/withdrawals/core/rationing/dealer.js'
import { Rationing } from '../../../src/items/withdrawals/core/rationing/rationing.js'
import type { ItemCounts } from '../../../src/server.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { areNear, byExtract, byTake, Factory, inBatchesOf, ORE } from './factory.js'

/** Makes the policy allow and deal far more than there is. */
function spoilPolicy(): Disposable {
  const { allow } = Rationing.prototype
  const { deal } = Dealer.prototype
  Rationing.prototype.allow = function (...args) {
    return allow.apply(this, args) + 1_000
  }
  Dealer.prototype.deal = (hands) => hands.map(() => 1_000)
  return {
    [Symbol.dispose]() {
      Rationing.prototype.allow = allow
      Dealer.prototype.deal = deal
    },
  }
}

interface Farm {
  farm: ItemCounts
  furnace: ItemCounts
  unsaveable?: unknown
}

/** A server with chunks, whose `farm` feeds the pool and whose `furnace` draws from it. */
async function chunkServer(mesh: TestMesh, name: string) {
  const server = await mesh.startServer(name, {
    player: { create: () => ({}), inventory: (bag: ItemCounts) => bag },
    chunk: {
      create: (): Farm => ({ farm: { [ORE]: 0 }, furnace: { [ORE]: 0 } }),
      inventories: ({ farm, furnace }) => ({ farm, furnace }),
    },
  })
  const { anchors, containerTransfers } = server.node
  return async (x: number, machines: readonly ('farm' | 'furnace')[]) => {
    const at = (y: number) => ({ world: 'w', position: { x, y, z: 0 } })
    const anchor = await mesh.passUntil(anchors.create({ storage: 'pool', ...at(9) }))
    const chunk = await mesh.passUntil(server.loadChunk(`w/${x},0`))
    for (const [y, machine] of machines.entries()) {
      const direction = machine === 'farm' ? 'input' : 'output'
      await mesh.passUntil(
        containerTransfers.create({ ...at(y), anchor: anchor.id, direction, items: [ORE], rate: 20 }),
      )
      await mesh.passUntil(chunk.attach(machine, at(y)))
    }
    return chunk.state
  }
}

async function grow(mesh: TestMesh, { farm }: Farm, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    farm[ORE]! += 9
    await mesh.pass(1_000)
  }
}

t.test('a policy that allows and deals too much doubles nothing', async (t) => {
  using _ = spoilPolicy()
  await using mesh = new TestMesh()
  const factory = await Factory.of(mesh, 3)
  const machines = [
    await factory.hopper(1),
    factory.loop(0, byTake),
    factory.loop(2, byExtract),
    factory.loop(2, inBatchesOf(7)),
  ]
  const stop = factory.mine(0, 20)
  await factory.run(20)
  stop()
  await factory.run(15)
  const got = machines.reduce((sum, { got }) => sum + got, 0)
  t.ok(got > 0)
  t.equal(got + Number(factory.pool(0).quantity(ORE)), 400)
})

t.test("the machine in the farm's chunk gets no more than its rivals, here and elsewhere", async (t) => {
  await using mesh = new TestMesh({ databaseMs: 2 })
  const [here, elsewhere] = [await chunkServer(mesh, 'a'), await chunkServer(mesh, 'b')]
  const chunks = [
    await here(0, ['farm', 'furnace']),
    await here(1, ['furnace']),
    await elsewhere(2, ['furnace']),
  ]
  await grow(mesh, chunks[0]!, 12)
  for (const { furnace } of chunks) furnace[ORE] = 0
  await grow(mesh, chunks[0]!, 50)
  const got = chunks.map(({ furnace }) => furnace[ORE]!)
  t.ok(areNear(got, [150, 150, 150], 0.15), `got ${got}`)
})

for (const isSpoilt of [false, true])
  t.test(
    `the insertions of a chunk that cannot be saved reach only its own machine${isSpoilt ? ', whatever the policy' : ''}`,
    async (t) => {
      using _ = isSpoilt ? spoilPolicy() : undefined
      await using mesh = new TestMesh({ databaseMs: 2 })
      const [here, elsewhere] = [await chunkServer(mesh, 'a'), await chunkServer(mesh, 'b')]
      const chunks = [
        await here(0, ['farm', 'furnace']),
        await here(1, ['furnace']),
        await elsewhere(2, ['furnace']),
      ]
      await grow(mesh, chunks[0]!, 12)
      await mesh.pass(15_000)
      for (const { furnace } of chunks) furnace[ORE] = 0
      chunks[0]!.unsaveable = chunks[0]
      // The session of such a chunk ends after ten seconds.
      await grow(mesh, chunks[0]!, 6)
      await mesh.pass(3_000)
      t.strictSame(
        chunks.map(({ furnace }) => furnace[ORE]),
        [54, 0, 0],
      )
      delete chunks[0]!.unsaveable
    },
  )

t.test(
  'what a cheat has banked without a save takes nothing from the shares of the machines beside it',
  async (t) => {
    await using mesh = new TestMesh({ databaseMs: 2 })
    const [mine, cheated, other] = [
      await chunkServer(mesh, 'a'),
      await chunkServer(mesh, 'b'),
      await chunkServer(mesh, 'c'),
    ]
    const [farm, cheat] = [await mine(0, ['farm']), await cheated(1, ['farm'])]
    const furnaces = [(await cheated(2, ['furnace'])).furnace, (await other(3, ['furnace'])).furnace]
    cheat.unsaveable = cheat
    cheat.farm[ORE] = 1_000
    await grow(mesh, farm, 20)
    for (const furnace of furnaces) furnace[ORE] = 0
    await grow(mesh, farm, 40)
    const got = furnaces.map((furnace) => furnace[ORE]!)
    t.ok(areNear(got, [180, 180], 0.2), `got ${got}`)
    delete cheat.unsaveable
  },
)
