import t from 'tap'
import { VirtualFleet } from '../../../scripts/bench/virtual-fleet.js'
import { inspect } from '../../../src/node/inspect.js'
import { CellKind } from '../../../src/state/model/cell.js'

const SIZE = 40
const LOCKS = 10
/** Each server asks two keepers what they hold of its ledger, which would count among the routed messages. */
const WITHOUT_KEEPERS = { keeper: false }

t.test('servers that start together stop their admissions once the mesh turns out to be large', async (t) => {
  using fleet = new VirtualFleet(WITHOUT_KEEPERS)
  await fleet.grow(1)
  await Promise.all(Array.from({ length: SIZE }, () => fleet.start(1)))
  await fleet.passUntil(Promise.all(fleet.servers.map(({ node }) => node.ready)))
  await fleet.pass(3_000)
  const { byType } = fleet.takeTraffic()
  const questions = (byType.get('positionsRequest')?.count ?? 0) + (byType.get('routed')?.count ?? 0)
  t.ok(questions < 10 * SIZE, `${questions} questions and routed messages`)
  t.strictSame(
    fleet.servers[0]!.node.members.list().filter(({ loading }) => loading),
    [],
  )
})

t.test('the traffic of a mesh with tiers', async (t) => {
  using fleet = new VirtualFleet(WITHOUT_KEEPERS)
  await fleet.grow(SIZE)
  // The signatures of the start are repeated once, after twenty seconds.
  await fleet.pass(23_000)
  const trafficOf = async (act: () => Promise<unknown>) => {
    fleet.takeTraffic()
    await Promise.all([act(), fleet.pass(4_000)])
    const { byType } = fleet.takeTraffic()
    return (type: string) => byType.get(type) ?? { count: 0, bytes: 0 }
  }
  const idle = await trafficOf(async () => undefined)

  const join = await trafficOf(() => fleet.start())
  const replicas = inspect(fleet.servers.at(-1)!.node).partitions.get('')!.replicas()
  t.equal(replicas.length, SIZE + 1)
  // A server writes its member cell again at each step of its admission, and a source forwards recent deltas as they came.
  const writes = replicas.reduce((sum, { known }) => sum + known, 0)
  t.ok(writes <= 3 * replicas.length, `a join takes at most three writes: ${writes}`)
  t.ok(
    join('delta').count < writes + 1.5 * SIZE,
    `each write of a member cell travels about once: ${join('delta').count} deltas`,
  )
  t.ok(
    join('digest').bytes < 4 * 50 * SIZE,
    `only the seeds send whole digests: ${join('digest').bytes} bytes`,
  )
  t.ok(join('routed').count < SIZE / 2, `nobody asks for acknowledgements: ${join('routed').count} routed`)
  t.ok(join('signedSum').count < SIZE / 2, `one hub passes the signature on: ${join('signedSum').count}`)

  const { table } = inspect(fleet.servers[0]!.node).partitions.get('')!
  t.equal(table.findNamespace(CellKind.unnumberedRecord, ''), undefined, 'a new server leaves no markers')

  const { locks } = fleet.servers[0]!.node
  const burst = await trafficOf(async () => {
    for (let lock = 0; lock < LOCKS; lock++)
      await fleet.passUntil(locks.executeAtomic('lot', () => undefined))
  })
  const feeds = burst('feed').count - idle('feed').count
  t.ok(feeds < (LOCKS * SIZE) / 2, `followers take ${2 * LOCKS} commits in batches: ${feeds} messages`)
  t.equal(new Set(fleet.servers.map(({ node }) => inspect(node).strongState.revision)).size, 1)
})
