import t, { type Test } from 'tap'
import type { Container, ContainerTransferChanges } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const ORE = 'minecraft:iron_ore'
const ROUND_MS = 250
/** An output that has had its due of a scarce item rests for so long at most, even if more arrives. */
const REST_MS = 1_000
const placeOf = (x: number) => ({ world: 'overworld', position: { x, y: 65, z: 0 } })

/** Holds up to `space` ore, and counts the node's calls. */
class Machine implements Container {
  looks = 0
  moves = 0

  constructor(
    public held = 0,
    public space = 10_000,
  ) {}

  contents() {
    this.looks += 1
    return [{ item: ORE, amount: this.held }]
  }

  extract(_: unknown, most: number) {
    return -this.change(-Math.min(most, this.held))
  }

  insert(_: unknown, most: number) {
    return this.change(Math.min(most, this.spaceFor()))
  }

  spaceFor() {
    return this.space - this.held
  }

  private change(amount: number): number {
    this.moves += 1
    this.held += amount
    return amount
  }
}

async function base(t: Test, batchContainers = true) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const node = await mesh.start('a', { batchContainers })
  const { id: anchor } = await mesh.passUntil(node.anchors.create({ storage: 'vault', ...placeOf(-1) }))
  let machines = 0
  const attach = async (container: Container, fields: ContainerTransferChanges, on = node) => {
    const place = placeOf(machines++)
    const { id } = await mesh.passUntil(
      node.containerTransfers.create({ ...place, anchor, direction: 'input', ...fields }),
    )
    return { id, attached: on.containers.attach(container, { ...place, scope: null }) }
  }
  return { mesh, node, attach, vault: node.storage('vault') }
}

for (const direction of ['input', 'output'] as const)
  for (const rate of [1, 3, 64])
    t.test(`an ${direction} at its full rate of ${rate} moves once a second`, async (t) => {
      const { attach, mesh, vault } = await base(t)
      vault.deposit(ORE, 5_000)
      const machine = new Machine(5_000)
      await attach(machine, { direction, rate })
      const leads: number[] = []
      for (let round = 1; round <= 40; round++) {
        await mesh.pass(ROUND_MS)
        leads.push(Math.abs(machine.held - 5_000) - (rate * round) / 4)
      }
      t.ok(Math.min(...leads) >= -rate / 4 - 1, `it is never behind by more than a round: ${leads}`)
      t.ok(Math.max(...leads) <= 0.75 * rate, `nor ahead by more than three: ${leads}`)
      t.ok(machine.moves <= 11, `${machine.moves} moves`)
    })

t.test('neither a stall nor a change of the rate gives a burst or a pause', async (t) => {
  const { attach, mesh, node } = await base(t)
  const machine = new Machine(10_000)
  const { id } = await attach(machine, { rate: 100 })
  await mesh.pass(2_000)
  const beforeStall = machine.held
  await mesh.freeze('a', 30_000)
  await mesh.pass(ROUND_MS)
  t.ok(beforeStall - machine.held <= 126, `${beforeStall - machine.held} after the stall`)
  await mesh.passUntil(node.containerTransfers.update(id, { rate: 2 }))
  const beforeChange = machine.held
  await mesh.pass(5_000)
  const moved = beforeChange - machine.held
  t.ok(moved >= 8 && moved <= 14, `${moved} at the lower rate`)
})

t.test('a quiet container is looked at once a second, unless there is news', async (t) => {
  const { attach, mesh, vault } = await base(t)
  const [input, output, full] = [new Machine(), new Machine(), new Machine(1, 1)]
  const { attached } = await attach(input, {})
  await attach(output, { direction: 'output', items: [ORE] })
  await attach(full, { direction: 'output', items: ['dirt'] })
  vault.deposit('dirt', 1)
  await mesh.pass(2_000)
  for (const machine of [input, full]) machine.looks = 0
  for (let round = 0; round < 40; round++) {
    vault.deposit('dirt', 1)
    await mesh.pass(ROUND_MS)
  }
  t.same([input.looks, full.looks], [10, 10])
  for (let round = 1; round <= 4; round++) {
    input.held += 1
    attached.wake()
    await mesh.pass(ROUND_MS + 10)
    t.equal(output.held, round, 'the game wakes the input, and its deposit wakes the output')
    await mesh.pass(REST_MS)
  }
})

/** The machine turns one item of its supply into one of its product in each cycle, and waits while it cannot. */
async function production(t: Test, isBatched: boolean, space: number, cycleTicks: number, capacity?: number) {
  const { attach, mesh, node, vault } = await base(t, isBatched)
  const [supply, product] = [new Machine(0, space), new Machine(0, space)]
  if (capacity === undefined) vault.deposit(ORE, 1_000)
  await attach(supply, { direction: 'output' })
  await attach(product, {})
  if (capacity !== undefined) {
    product.held = space
    await mesh.passUntil(node.storages.create({ id: 'vault', capacity: { items: capacity } }))
  }
  await mesh.pass(2_000)
  let worked = 0
  const work = async (ticks: number) => {
    const before = worked
    for (let tick = 0; tick < ticks; tick++) {
      await mesh.pass(50)
      if (supply.held === 0 || product.held === space || ++worked % cycleTicks !== 0) continue
      supply.held -= 1
      product.held += 1
    }
    return worked - before
  }
  // The first item may wait, because nothing has shown yet whether the machine has slack.
  await work(80)
  return { worked: await work(300), moves: supply.moves + product.moves }
}

for (const [space, cycleTicks, capacity] of [
  [1, 3],
  [1, 47],
  [8, 2],
  [64, 5],
  [64, 5, 1],
] as const)
  t.test(`a machine with space for ${space} and a cycle of ${cycleTicks} ticks keeps its pace`, async (t) => {
    const plain = await production(t, false, space, cycleTicks, capacity)
    const batched = await production(t, true, space, cycleTicks, capacity)
    t.ok(
      plain.worked > 0 && batched.worked >= 0.95 * plain.worked,
      `${batched.worked} of ${plain.worked} ticks`,
    )
    if (space === 64 && capacity === undefined)
      t.ok(batched.moves <= 0.3 * plain.moves, `with slack it takes ${batched.moves} of ${plain.moves} moves`)
  })

for (const rate of [4, 64])
  t.test(`equal outputs with a rate of ${rate} share a trickle evenly`, async (t) => {
    const { attach, mesh, vault } = await base(t)
    const machines = [new Machine(), new Machine(), new Machine()]
    for (const machine of machines) await attach(machine, { direction: 'output', rate })
    for (let deposit = 0; deposit < 120; deposit++) {
      vault.deposit(ORE, [1, 1, 4][deposit % 3]!)
      await mesh.pass(400)
    }
    const shares = machines.map(({ held }) => held)
    t.ok(Math.min(...shares) >= 0.85 * Math.max(...shares), `${shares}`)
    t.ok(vault.quantity(ORE) <= 4n)
  })

// Each round of a period has a mesh of its own, because a second deposit would be dealt, and then waits for the next period.
for (const round of [0, 1, 2, 3])
  t.test(`an output that waits for rights does not rest, from round ${round} on`, async (t) => {
    const { attach, mesh, vault } = await base(t)
    const machine = new Machine()
    await attach(machine, { direction: 'output' }, await mesh.start('b'))
    await mesh.pass(5_000 + round * ROUND_MS)
    vault.deposit(ORE, 1)
    await mesh.pass(3 * ROUND_MS)
    t.equal(machine.held, 1)
    vault.deposit(ORE, 1)
    await mesh.pass(REST_MS + 3 * ROUND_MS)
    t.equal(machine.held, 2)
  })

t.test('a game server batches its containers unless it says otherwise', async (t) => {
  await using mesh = new TestMesh()
  const player = { create: () => ({}), inventory: (bag: Record<string, number>) => bag }
  const servers = [
    await mesh.startServer('a', { player }),
    await mesh.startServer('b', { player, batchContainers: false }),
  ]
  const machines = [new Machine(), new Machine()]
  const { anchors, containerTransfers } = servers[0]!.node
  const { id: anchor } = await mesh.passUntil(anchors.create({ storage: 'vault', ...placeOf(-1) }))
  for (const [x, { node }] of servers.entries()) {
    await mesh.passUntil(containerTransfers.create({ ...placeOf(x), anchor, direction: 'input' }))
    node.containers.attach(machines[x]!, { ...placeOf(x), scope: null })
  }
  await mesh.pass(3_000)
  for (const machine of machines) machine.looks = 0
  await mesh.pass(5_000)
  t.same(
    machines.map(({ looks }) => looks),
    [5, 20],
  )
})
