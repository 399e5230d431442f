import t, { type Test } from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { judge } from '../../../src/node/health/verdict.js'
import { coreOf } from '../../../src/node/internals.js'
import { hubsWithEdges } from '../../../src/node/status/hubs.js'
import { Monitor } from '../../../src/node/status/monitor.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing.js'
import { virtualMesh } from '../virtual-mesh.js'

const SIZE = 10
const inTier = (nodes: readonly MeshNode[], tier: string) =>
  nodes.filter((node) => node.status().tier === tier)
const namesOf = (nodes: readonly MeshNode[]) => nodes.map((node) => node.status().serverId)

async function meshOf(t: Test, options: (number: number) => TestNodeOptions = () => ({}), size = SIZE) {
  const mesh = virtualMesh(t)
  const nodes: MeshNode[] = []
  const start = (number: number) =>
    mesh.start(`s${number}`, { tiersAbove: 5, raft: { maxVoters: 3 }, ...options(number) })
  for (let number = 0; number < size; number++) nodes.push(await start(number))
  await mesh.pass(12_000)
  return { mesh, nodes, start }
}

/** A deposit of the last server reaches the others, and the one before it takes from it for good. */
async function requireWorking(t: Test, mesh: TestMesh, nodes: readonly MeshNode[], item: string) {
  nodes.at(-1)!.storage('vault').deposit(item, 10)
  await mesh.pass(500)
  t.same(
    nodes.map((node) => node.storage('vault').quantity(item)),
    nodes.map(() => 10n),
    `all see ${item} at once`,
  )
  const taken = await mesh.passUntil(nodes.at(-2)!.storage('vault').withdraw(item, 4, { mode: 'backed' }))
  t.equal(taken.kind, 'backed')
}

t.test('the oldest servers become hubs, and edges use everything with two links', async (t) => {
  const { mesh, nodes } = await meshOf(t)
  const edges = inTier(nodes, 'edge')
  const [one, other] = edges as [MeshNode, MeshNode]
  t.same(namesOf(inTier(nodes, 'core')), ['s0', 's1', 's2', 's3'])
  t.same(
    edges.map((node) => node.status().links),
    [2, 2, 2, 2, 2, 2],
  )
  t.same(new Set(one.members.list().map(({ status }) => status)), new Set(['alive']))
  t.same(
    one.raft
      .view()!
      .peers.map(({ serverId }) => serverId)
      .sort(),
    ['s0', 's1', 's2', 's3'],
  )
  await requireWorking(t, mesh, nodes, 'diamond')
  await mesh.passUntil(one.storage('vault').deposit('stone', 1).reached('STRONG'))
  t.equal(await mesh.passUntil(other.storage('vault').read('stone', { level: 'QUORUM' })), 1n)
  t.match(await mesh.passUntil(one.audit.mesh()), { outcome: 'balanced' })
  await mesh.passUntil(one.locks.executeAtomic('lot', () => void one.state.set('sold', new Uint8Array(1))))
  t.ok(await mesh.passUntil(other.locks.executeAtomic('lot', () => other.state.get('sold'))))
})

t.test('a hub and an edge both group each edge under the hub that feeds it', async (t) => {
  const { mesh, nodes } = await meshOf(t)
  await mesh.pass(5_000)
  const edges = inTier(nodes, 'edge')
  const fedBy = (hub: string) => namesOf(edges.filter((edge) => coreOf(edge).gossip.place.feeder === hub))
  const expected = ['s0', 's1', 's2', 's3'].map((serverId) => ({ serverId, edges: fedBy(serverId) }))
  t.equal(expected.flatMap(({ edges }) => edges).length, 6)
  for (const core of [nodes[0]!, edges[0]!].map(coreOf)) {
    const monitor = new Monitor(core)
    t.same(hubsWithEdges(core, monitor.facts()), expected)
    monitor.stop()
  }
})

t.test('an edge is healthy with its two links, and searches the ledgers of other edges', async (t) => {
  const { mesh, nodes } = await meshOf(t, () => ({ ledger: {} }))
  const [one, other] = inTier(nodes, 'edge') as [MeshNode, MeshNode]
  const monitor = new Monitor(coreOf(one))
  other.storage('vault').deposit('diamond', 10, { by: 'steve' })
  one.storage('vault').deposit('stone', 1)
  await mesh.pass(15_000)
  t.same(judge(monitor.facts()).findings, [])
  monitor.stop()
  const { entries, servers } = await mesh.passUntil(one.ledger.search({ by: 'steve' }))
  t.match(entries, { length: 1, 0: { amount: 10n } })
  t.same(new Set(servers.map(({ state }) => state)), new Set(['answered']))
})

t.test('an edge hears of a crash, a clean stop and a return of other edges', async (t) => {
  const { mesh, nodes, start } = await meshOf(t)
  const statusOf = (name: string) =>
    nodes[5]!.members.list().find(({ serverId }) => serverId === name)?.status
  mesh.crash('s8')
  await mesh.passUntil(nodes[9]!.stop())
  await mesh.pass(10_000)
  t.same([statusOf('s8'), statusOf('s9')], ['dead', 'left'])
  for (const number of [8, 9]) await start(number)
  await mesh.pass(5_000)
  t.same([statusOf('s8'), statusOf('s9')], ['alive', 'alive'])
})

t.test('the next servers replace dead hubs, and give way when those return', async (t) => {
  const { mesh, nodes, start } = await meshOf(t)
  for (const name of ['s0', 's3']) mesh.crash(name)
  const left = nodes.filter((_, number) => number !== 0 && number !== 3)
  await mesh.pass(15_000)
  t.same(namesOf(inTier(left, 'core')), ['s1', 's2', 's4', 's5'])
  await requireWorking(t, mesh, left, 'diamond')
  t.equal(await mesh.passUntil(left.at(-1)!.locks.executeAtomic('lot', () => 1)), 1)
  const all = [await start(0), await start(3), ...left]
  await mesh.pass(20_000)
  t.same(namesOf(inTier(all, 'core')).sort(), ['s0', 's1', 's2', 's3'])
  await requireWorking(t, mesh, all, 'stone')
})

t.test('a side without any hub gets its own, and the sides find each other again', async (t) => {
  const { mesh, nodes } = await meshOf(t)
  const [old, young] = [nodes.slice(0, 5), nodes.slice(5)]
  for (const one of namesOf(old)) for (const other of namesOf(young)) mesh.cut(one, other)
  await mesh.pass(40_000)
  await requireWorking(t, mesh, old, 'diamond')
  await requireWorking(t, mesh, young, 'stone')
  mesh.heal()
  await mesh.pass(30_000)
  await requireWorking(t, mesh, nodes, 'coal')
  t.same(
    inTier(nodes, 'edge').map((node) => node.status().links),
    [2, 2, 2, 2, 2, 2],
  )
})

t.test('a world reaches its hosts although no hub hosts it', async (t) => {
  const { mesh, nodes } = await meshOf(t, (number) => ({ worlds: number >= 7 ? ['nether'] : [] }))
  const chestOf = (number: number) => nodes[number]!.storage('chest', { world: 'nether' })
  await mesh.passUntil(chestOf(9).deposit('quartz', 5).reached('STRONG'))
  t.equal(chestOf(8).quantity('quartz'), 5n)
})

t.test('the option hub chooses and excludes hubs', async (t) => {
  const wishes: Record<number, TestNodeOptions> = { 3: { hub: 'never' }, 9: { hub: 'prefer' } }
  const { nodes } = await meshOf(t, (number) => wishes[number] ?? {})
  t.same(namesOf(inTier(nodes, 'core')), ['s0', 's1', 's2', 's9'])
})

t.test('servers for which the mesh has no link left are not ready, and say why', async (t) => {
  const { mesh, nodes } = await meshOf(t, () => ({ tiersAbove: 16 }), 3)
  const limitLinks = (maxLinks: number) => {
    for (const node of nodes)
      Object.assign(Reflect.get(Reflect.get(coreOf(node).links, 'admission'), 'options'), { maxLinks })
  }
  limitLinks(2)
  const late: MeshNode[] = []
  for (const name of ['x', 'y']) {
    late.push(await mesh.start(name))
    await mesh.pass(100)
  }
  const outcomes = await mesh.passUntil(Promise.allSettled(late.map(({ ready }) => ready)))
  for (const outcome of outcomes)
    t.match(outcome, { reason: { code: 'LINK_REFUSED', message: /no link left/ } })
  t.match(late[1]!.status().crowdedOut, /had no link left for this server/)
  limitLinks(256)
  await mesh.pass(15_000)
  await t.resolves(mesh.passUntil(Promise.all(late.map(({ ready }) => ready))))
})

for (const frozen of ['s1', 's2', 's3'])
  t.test(`the frozen hub ${frozen} delays calls that it would only relay by at most 8 s`, async (t) => {
    const { mesh, nodes } = await meshOf(t)
    const edges = inTier(nodes, 'edge')
    const place = { storage: 'vault', world: 'w' }
    const { id } = await mesh.passUntil(
      nodes[0]!.anchors.create({ ...place, position: { x: 0, y: 0, z: 0 } }),
    )
    for (const [index, node] of edges.entries()) node.storage('vault').deposit(`ore_${index}`, 9)
    await mesh.pass(1_000)
    const thawed = mesh.freeze(frozen, 20_000)
    const calls: Record<string, (node: MeshNode, index: number, attempt: number) => Promise<unknown>> = {
      read: (node) => node.anchors.get(id, { linearizable: true }),
      write: (node, x, z) => node.anchors.create({ ...place, position: { x, y: 1, z } }),
      lock: (node, index) => node.locks.executeAtomic(`lot-${index}`, () => undefined),
      quorum: (node) => node.storage('vault').read('ore_0', { level: 'QUORUM' }),
      borrow: (node, index) =>
        node.storage('vault').withdraw(`ore_${(index + 1) % edges.length}`, 1, { mode: 'backed' }),
    }
    const delays = Object.entries(calls).flatMap(([name, call]) =>
      edges.map(async (node, index) => {
        // The clock of a test mesh is virtual.
        const fromMs = node.status().uptimeMs
        const attempt = (count: number): Promise<unknown> =>
          call(node, index, count).catch((error) => (count < 9 ? attempt(count + 1) : Promise.reject(error)))
        await attempt(0)
        return { name, index, ms: node.status().uptimeMs - fromMs }
      }),
    )
    await thawed
    const all = await mesh.passUntil(Promise.all(delays))
    t.same(
      all.filter(({ ms }) => ms > 8_000),
      [],
    )
  })

t.test('a take outlasts the moment in which a frozen hub hides the holder of its rights', async (t) => {
  await using mesh = new TestMesh({ seed: 1 })
  const nodes: MeshNode[] = []
  for (let number = 0; number < 12; number++)
    nodes.push(await mesh.start(`s${number}`, { tiersAbove: 6, raft: { maxVoters: 3 } }))
  await mesh.pass(30_000)
  const edges = nodes.slice(7)
  for (const [index, node] of edges.entries()) node.storage('vault').deposit(`ore_${index}`, 1_000)
  await mesh.pass(3_000)
  const thawed = mesh.freeze('s0', 20_000)
  const takes = edges.map((node, index) =>
    node.storage('vault').take(`ore_${(index + 1) % edges.length}`, 5, { timeoutMs: 8_000 }),
  )
  await thawed
  t.same(
    (await mesh.passUntil(Promise.all(takes))).map(({ amount }) => amount),
    [5n, 5n, 5n, 5n, 5n],
  )
})

t.test(
  "every server's altered copy of an edge's cell is repaired, and no other server takes it",
  async (t) => {
    const { mesh, nodes } = await meshOf(t, () => ({ checksumIntervalMs: 500 }))
    const writer = nodes.at(-1)!
    const { replica } = coreOf(writer).partition('')!.ownReplica
    writer.storage('vault').deposit('diamond', 5)
    await mesh.pass(3_000)
    const cellOf = (node: MeshNode) => {
      const partition = coreOf(node).partition('')!
      const { table } = partition
      const entry = table.findNamespace(CellKind.counter, 'vault')!.entries.get('minecraft:diamond')!
      return { table, state: partition.replica(replica)!, row: table.cellsOf(entry)[0]! }
    }
    const isWrong = (node: MeshNode) => {
      const { row, table } = cellOf(node)
      return table.counterValue(row).deposited !== 5
    }
    for (const node of nodes.slice(0, -1)) {
      const { row, state, table } = cellOf(node)
      const before = table.hashOf(row)
      table.setCounter(row, table.numberOf(row), { ...table.counterValue(row), deposited: 1_005 })
      state.checksum = (state.checksum - before + table.hashOf(row)) | 0
      const wrong = new Set<MeshNode>()
      for (let step = 0; step < 200 && nodes.some(isWrong); step++) {
        for (const each of nodes.filter(isWrong)) wrong.add(each)
        await mesh.pass(100)
      }
      t.same([namesOf([...wrong]), namesOf(nodes.filter(isWrong))], [namesOf([node]), []])
    }
  },
)

t.test('a new edge that leaves while it waits for its best hub follows the log at another', async (t) => {
  const { mesh, start } = await meshOf(t)
  const edge = await start(SIZE)
  await mesh.passUntil(edge.ready)
  const { gossip, overlay, presence } = coreOf(edge)
  await mesh.pass(200)
  mesh.crash(gossip.place.feeder!)
  await mesh.pass(200)
  t.strictSame(overlay.feeders(), [])
  // These are the first steps of a departure, after which the edge must still learn of a new leader.
  overlay.stop()
  await mesh.passUntil(presence.depart(undefined))
  t.not(overlay.feeders().length, 0)
})

t.test("edges keep their locks, and see new anchors, while their feeder's disk hangs", async (t) => {
  const { mesh, nodes } = await meshOf(t)
  const edges = inTier(nodes, 'edge')
  const idle = edges.pop()!
  const hung = coreOf(idle).overlay.feeders()[0]!
  mesh.stallDisk(hung)
  // The leader sends a silent member only a limited number of entries, which these use up.
  for (let y = 0; y < 40; y++) {
    const anchorAt = (x: number) => ({ storage: 'vault', world: 'w', position: { x, y, z: 0 } })
    await mesh.passUntil(Promise.all(edges.map((edge, x) => edge.anchors.create(anchorAt(x)))))
  }
  await mesh.pass(3_000)
  const { entries } = await mesh.passUntil(idle.anchors.list({ limit: 1_000 }))
  t.equal(entries.length, 200, 'an edge that waits for nothing follows too')
  t.equal(await mesh.passUntil(idle.locks.executeAtomic('guild', () => 'done')), 'done')
})

t.test(
  'an edge asks its own hubs for the log, then the voters, and only then the further hubs',
  async (t) => {
    const { nodes } = await meshOf(t, (number) => (number < 3 ? { kind: 'keeper' } : {}))
    const further = coreOf(nodes.at(-1)!).overlay.feeders().slice(2)
    t.same(further, ['s0', 's4', 's5'], 's0 only votes, s4 is a hub that votes, and s5 is only a hub')
  },
)
