import t, { type Test } from 'tap'
import type { Cluster } from '../../../simulation/cluster/cluster.js'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { MessageType } from '../../../src/base/codec/message-type.js'
import { openJournal } from '../../../src/durable/journal/open-journal.js'
import type { MeshNode, MeshNodeOptions } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { encodeDelta } from '../../../src/state/codec/delta-encoder.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { EventKind } from '../../../src/virtual/kernel/event.js'
import { calmCluster } from '../../simulation/calm-cluster.js'

const DIAMOND = 'minecraft:diamond'
const HOUR_MS = 60 * 60 * 1000
const DAY_MS = 24 * HOUR_MS
/** What lies between two passes over the cells. */
const PASS_MS = 61_000

/** Servers that know each other. */
function mesh(t: Test, names: readonly string[], options: Partial<MeshNodeOptions> = {}): Cluster<MeshNode> {
  return calmCluster(t, names, (server) => ({
    dataDir: '/data',
    // In a Raft group, a departure would pass the cells to an heir.
    found: false,
    listen: { host: names[server]!, port: 7000 },
    peers: names.filter((_, other) => other !== server).map((name) => `ws://${name}:7000`),
    ...options,
  }))
}

/** So much time passes for all, and nothing happens in it. */
async function later(cluster: Cluster<MeshNode>, ms: number): Promise<void> {
  for (const { machine } of cluster.servers) machine.clock.leap(ms)
  await cluster.pass(2 * PASS_MS)
}

function entriesOf(node: MeshNode, kind: number, namespace: string): number {
  return coreOf(node).partition('')!.table.findNamespace(kind, namespace)?.entries.size ?? 0
}

const idsOf = (node: MeshNode) =>
  entriesOf(node, CellKind.operation, 'vault') + coreOf(node).partition('')!.table.operationCount
const eventsOf = (node: MeshNode) => entriesOf(node, CellKind.event, '')

const CLOCKS = [
  ['is right', 0],
  ['is a day behind', -DAY_MS],
  ['is a day ahead', DAY_MS],
  ['began in 1970', -56 * 365 * DAY_MS],
] as const

t.test('whatever the wall clocks say, an operation id takes effect once and events reach all', async (t) => {
  const names = CLOCKS.map((_, number) => `s${number}`)
  const cluster = mesh(t, names)
  for (const [number, [, offsetMs]] of CLOCKS.entries()) cluster.servers[number]!.machine.clock.jump(offsetMs)
  for (const server of cluster.servers) server.start()
  await cluster.pass(3_000)
  const nodes = cluster.servers.map(({ node }) => node!)
  const heard = nodes.map(() => new Set<string>())
  for (const [number, node] of nodes.entries())
    node.on('event', ({ entityId }) => heard[number]!.add(entityId))
  for (const [number, [name]] of CLOCKS.entries()) {
    const server = cluster.servers[number]!
    const deposit = (node: MeshNode) => node.storage('vault').deposit(DIAMOND, 5, { operationId: name })
    cluster.within(server, (node) => {
      deposit(node)
      node.events.publish({ type: 'custom:test', entityType: 'test', entityId: name })
    })
    await cluster.pass(500)
    for (const other of cluster.servers) cluster.within(other, deposit)
    await cluster.pass(500)
    const quantities = nodes.map((node) => node.storage('vault').quantity(DIAMOND))
    t.same(
      quantities,
      Array(nodes.length).fill(5n * BigInt(number + 1)),
      `a retry anywhere, when the first clock ${name}`,
    )
    t.ok(
      heard.every((events) => events.has(name)),
      `an event from where the clock ${name}`,
    )
  }
})

t.test('one wrong wall clock neither drops values with a time to live nor keeps them', async (t) => {
  for (const [how, offsetMs] of CLOCKS) {
    const cluster = mesh(t, ['a', 'b', 'c'])
    const [a, b, strange] = cluster.servers
    strange!.machine.clock.jump(offsetMs)
    strange!.start()
    await cluster.pass(1_000)
    const set = (key: string) => (node: MeshNode) =>
      void node.state.set(key, Uint8Array.of(1), { timeToLiveMs: 20_000 })
    const shows = (key: string) => cluster.servers.map(({ node }) => node!.state.get(key) !== undefined)
    cluster.within(strange!, set('alone'))
    await cluster.pass(1_000)
    for (const server of [a!, b!]) server.start()
    await cluster.pass(5_000)
    t.same(shows('alone'), [true, true, true], `set before the others came, by a clock that ${how}`)
    for (const server of cluster.servers) cluster.within(server, set(server.name))
    strange!.machine.clock.jump(3 * DAY_MS)
    await cluster.pass(10_000)
    for (const { name } of cluster.servers) t.same(shows(name), [true, true, true], `${name}: ${how}`)
    await cluster.pass(16_000)
    for (const key of ['alone', 'a', 'b', 'c']) t.same(shows(key), [false, false, false], `${key} has gone`)
  }
})

t.test('what a server leaves behind is forgotten when its time has passed for others', async (t) => {
  for (const [how, retentions] of [
    ['departs', 1],
    ['never returns', 30],
  ] as const) {
    const cluster = mesh(t, ['a', 'b', 'c'])
    for (const server of cluster.servers) server.start()
    await cluster.pass(3_000)
    cluster.within(cluster.servers[1]!, (node) => {
      node.storage('vault').deposit(DIAMOND, 5, { operationId: 'op-1' })
      node.events.publish({ type: 'custom:test', entityType: 'test', entityId: 'e' })
    })
    await cluster.pass(1_000)
    if (how === 'departs') cluster.within(cluster.servers[1]!, (node) => void node.stop({ depart: true }))
    else cluster.servers[1]!.kill()
    await cluster.pass(60_000)
    const kept = () =>
      [cluster.servers[0]!, cluster.servers[2]!].map(({ node }) => [idsOf(node!), eventsOf(node!)])
    t.same(
      kept(),
      [
        [1, 1],
        [1, 1],
      ],
      `a server that ${how}`,
    )
    // In steps, with a restart of the server that counts: it continues from what it has reported.
    for (let step = 0; step < 3; step++) {
      await later(cluster, (retentions * DAY_MS) / 4)
      cluster.servers[0]!.kill()
      cluster.servers[0]!.start()
      await cluster.pass(2 * PASS_MS)
    }
    t.same(
      kept(),
      [
        [1, 0],
        [1, 0],
      ],
      'events are kept for an hour, operation ids for a day',
    )
    await later(cluster, retentions * DAY_MS * 0.3)
    t.same(
      kept(),
      [
        [0, 0],
        [0, 0],
      ],
      `${retentions} retentions after it ${how}`,
    )
  }
})

t.test(
  'a journal of the version that counted in wall time: its ids are remembered, then forgotten',
  async (t) => {
    const cluster = mesh(t, ['a'])
    const [server] = cluster.servers
    const replica = `a@${'0'.repeat(31)}1` as const
    const { process, environment } = server!.machine.start()
    const expiresMs = environment.clock.wallMs() + DAY_MS
    process.schedule(0, EventKind.harness, () => {
      const events = { onDurable: () => undefined, onStatus: () => undefined }
      void openJournal({ environment, directory: '/data', replay: () => undefined, ...events }).then(
        ({ journal }) => {
          const value = { deposited: 5, withdrawn: 0, compensated: 0, granted: [] }
          const cells = [
            { kind: CellKind.counter, number: 1, namespace: 'vault', key: DIAMOND, value },
            {
              kind: CellKind.operation,
              number: 2,
              namespace: 'vault',
              key: 'op-1',
              value: [expiresMs, `deposit 5 ${DIAMOND}`, ''],
            },
          ] as const
          journal.append([
            encodeMessage([MessageType.incarnation, replica, 1]),
            encodeDelta({ partition: '', replica, from: 0, to: 2, horizon: 2, repair: false, cells }),
          ])
        },
      )
    })
    await cluster.pass(1_000)
    server!.machine.kill()
    server!.start()
    await cluster.pass(3_000)
    const deposit = async () => {
      cluster.within(server!, (node) => node.storage('vault').deposit(DIAMOND, 5, { operationId: 'op-1' }))
      await cluster.pass(1_000)
      return server!.node!.storage('vault').quantity(DIAMOND)
    }
    t.equal(await deposit(), 5n, 'the retry is recognised')
    await later(cluster, DAY_MS - HOUR_MS)
    t.equal(await deposit(), 5n, 'for the whole retention')
    await later(cluster, 31 * DAY_MS)
    t.equal(idsOf(server!.node!), 0, 'and not for ever')
  },
)

t.test(
  'a server that keeps nothing and restarts often: its ids go, with one clock cell for each start',
  async (t) => {
    const retentionMs = 160_000
    const lifeMs = 30_000
    const names = ['a', 'm']
    const cluster = calmCluster(t, names, (server) => ({
      ...(server === 0 && { dataDir: '/data' }),
      listen: { host: names[server]!, port: 7000 },
      peers: [`ws://${names[1 - server]}:7000`],
      operationRetentionMs: retentionMs,
    }))
    const [a, m] = cluster.servers
    a!.start()
    let ranMs = 0
    for (let isKept = true; isKept && ranMs < 3 * retentionMs; ranMs += lifeMs) {
      m!.start()
      await cluster.pass(2_000)
      cluster.within(m!, (node) => {
        node.storage('vault').deposit(DIAMOND, 5, { operationId: `op-${ranMs}` })
      })
      await cluster.pass(lifeMs - 2_000)
      const { table } = coreOf(a!.node!).partition('')!
      isKept = table.operations.find('vault', 'op-0').length > 0
      // One for each start, and that of the other server.
      t.ok(entriesOf(a!.node!, CellKind.clock, '') <= ranMs / lifeMs + 2)
      m!.kill()
    }
    t.ok(ranMs >= retentionMs && ranMs <= 2 * retentionMs, `forgotten after ${ranMs} ms of running time`)
  },
)

t.test('operation ids of a retired server are kept by a successor that has run for days', async (t) => {
  const names = ['a', 'b', 'c']
  const cluster = calmCluster(t, names, (server) => ({
    dataDir: '/data',
    listen: { host: names[server]!, port: 7000 },
    peers: server === 0 ? [] : ['ws://a:7000'],
    found: server === 0,
  }))
  for (const server of cluster.servers) server.start()
  await cluster.pass(5_000)
  await later(cluster, 3 * DAY_MS)
  const [a, , c] = cluster.servers.map(({ node }) => node!) as [MeshNode, MeshNode, MeshNode]
  const deposit = (node: MeshNode) => node.storage('vault').deposit(DIAMOND, 5, { operationId: 'once' })
  deposit(c)
  // A server publishes its running time in its next pass over the cells. Without it the id would be kept for longer.
  await cluster.pass(PASS_MS)
  cluster.servers[2]!.kill()
  await cluster.pass(30_000)
  const retired = a.members.retire(['c'])
  await cluster.pass(2 * PASS_MS)
  await retired
  t.same(a.status().retiring, [])
  deposit(a)
  t.equal(a.storage('vault').quantity(DIAMOND), 5n)
  await later(cluster, DAY_MS + HOUR_MS)
  t.equal(idsOf(a), 0, 'and forgotten in time')
})
