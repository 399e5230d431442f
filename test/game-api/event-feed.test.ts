import t from 'tap'
import { EventFeed, type FeedQuery, MAX_FEED_EVENTS } from '../../src/game-api/event-feed.js'
import { describeEvent } from '../../src/game-api/event-json.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { TestMesh } from '../../src/testing/test-mesh.js'

/** A client of one node's feed. `drain` polls until nothing is left, and returns the ids of the entities. */
function pollerOf(mesh: TestMesh, node: MeshNode, filter: FeedQuery['filter'], cursor?: string) {
  const feed = new EventFeed(node, coreOf(node))
  const poller = {
    cursor,
    async poll(waitMs = 100, limit = 3) {
      const query = { cursor: poller.cursor, filter, limit, waitMs }
      const page = await mesh.passUntil(feed.read(query, new AbortController().signal))
      poller.cursor = page.cursor
      return page.events.map((event) => describeEvent(event, node))
    },
    async drain(limit = 3) {
      const seen: string[] = []
      for (let page = await poller.poll(100, limit); page.length > 0; page = await poller.poll(100, limit))
        seen.push(...page.map(({ entityId, type }) => (type === 'STORAGE_SYNC_FULL' ? type : entityId)))
      return seen
    },
  }
  return poller
}

const SALES = { types: ['custom:sale'] }
const sell = (node: MeshNode, ...ids: string[]) =>
  node.events
    .publishAll(ids.map((entityId) => ({ type: 'custom:sale', entityType: 'shop', entityId })))
    .at(-1)!.receipt

t.test('a cursor from the middle of a backlog resumes there after the node has crashed', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  await mesh.passUntil(sell(a, 'old').reached('STRONG'))
  const before = pollerOf(mesh, b, SALES)
  t.same(await before.poll(), [], 'a new cursor begins now')
  await mesh.passUntil(sell(a, ...'12345').reached('STRONG'))
  t.match(await before.poll(), [{ entityId: '1', origin: 'a' }, { entityId: '2' }, { entityId: '3' }])
  mesh.crash('b')
  sell(a, ...'6789')
  const restarted = await mesh.start('b')
  await mesh.passUntil(restarted.ready)
  t.same(await pollerOf(mesh, restarted, SALES, before.cursor).drain(), [...'456789'])
})

t.test('changes carry their item, and a restart is announced as a gap', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const filter = { types: ['STORAGE_DEPOSIT'], entityId: 'vault' }
  const poller = pollerOf(mesh, node, filter)
  await poller.poll()
  node.storage('other').deposit('coal', 1)
  node.storage('vault').deposit('sword{damage:5}', 2)
  const item = { id: 'minecraft:sword', components: { damage: 5 } }
  t.match(await poller.poll(5_000), [{ change: { item, amount: '2', quantity: '2' } }])
  mesh.crash('a')
  t.same(await pollerOf(mesh, await mesh.start('a'), filter, poller.cursor).drain(), ['STORAGE_SYNC_FULL'])
})

t.test('a client that has fallen out of the window misses no published event', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const poller = pollerOf(mesh, node, SALES)
  await poller.poll()
  const ids = Array.from({ length: MAX_FEED_EVENTS + 1_000 }, (_, number) => String(number))
  for (let from = 0; from < ids.length; from += 1_000) {
    await mesh.passUntil(sell(node, ...ids.slice(from, from + 1_000)).durable)
    await mesh.pass(10)
  }
  t.equal((await poller.drain(6_000)).join(), ids.join())
})

t.test('a cursor that is older than the retained events, or damaged, is refused', async (t) => {
  await using mesh = new TestMesh()
  const options = { retentionMs: 10_000 }
  const poller = pollerOf(mesh, await mesh.start('a', options), SALES)
  await poller.poll()
  mesh.crash('a')
  await mesh.pass(11_000)
  const node = await mesh.start('a', options)
  await t.rejects(pollerOf(mesh, node, SALES, poller.cursor).poll(), { code: 'CURSOR_TOO_OLD' })
  await t.rejects(pollerOf(mesh, node, SALES, 'abc').poll(), { code: 'INVALID_ARGUMENT' })
})

t.test(
  'a compensation reaches a waiting client, and every new cursor until it is acknowledged',
  async (t) => {
    await using mesh = new TestMesh()
    const [a, b] = [await mesh.start('a'), await mesh.start('b')]
    await mesh.pass(5_000)
    await mesh.passUntil(a.storage('vault').deposit('coal', 10).reached('STRONG'))
    const filter = { types: ['WITHDRAWAL_COMPENSATED'] }
    const poller = pollerOf(mesh, b, filter)
    await poller.poll()
    mesh.cut('a', 'b')
    a.storage('vault').tryWithdraw('coal', 10)
    const { id } = b.storage('vault').withdrawNow('coal', 10, { by: 'steve', mode: 'optimistic' })
    await mesh.pass(100)
    mesh.heal()
    const expected = [
      { eventId: id, withdrawal: { by: 'steve', amount: '10', item: { id: 'minecraft:coal' } } },
    ]
    t.match(await poller.poll(50_000), expected)
    t.match(await pollerOf(mesh, b, filter).poll(), expected)
    b.withdrawals.acknowledge(id!)
    t.same(await pollerOf(mesh, b, filter).poll(), [])
  },
)

t.test('a restart of the node does not hide that it was cut off for too long', async (t) => {
  await using mesh = new TestMesh()
  const options = { retentionMs: 60_000 }
  await mesh.start('a', options)
  const b = await mesh.start('b', options)
  await mesh.pass(5_000)
  const before = pollerOf(mesh, b, SALES)
  await before.poll()
  mesh.cut('a', 'b')
  await mesh.pass(200_000)
  t.same(await before.drain(), [])
  mesh.crash('b')
  mesh.heal()
  const restarted = await mesh.start('b', options)
  t.same(await pollerOf(mesh, restarted, SALES, before.cursor).drain(), ['STORAGE_SYNC_FULL'])
})

t.test('a cursor of 0.8.0 is accepted', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  await mesh.passUntil(sell(a, 'kept').durable)
  const fields = ['a window', 0, coreOf(a).environment.clock.wallMs(), []]
  const cursor = Buffer.from(JSON.stringify(fields)).toString('base64url')
  t.same(await pollerOf(mesh, a, SALES, cursor).drain(), ['kept'])
})

t.test('what the first load brings is only for clients that ask for the past', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  await mesh.start('b')
  mesh.crash('b')
  mesh.cut('a', 'b')
  await mesh.passUntil(sell(a, 'old').durable)
  const b = await mesh.start('b')
  const [fromNow, fromOldest] = [pollerOf(mesh, b, SALES), pollerOf(mesh, b, SALES, 'oldest')]
  t.same([await fromNow.poll(), await fromOldest.poll()], [[], []])
  sell(a, 'new')
  mesh.heal()
  await mesh.pass(30_000)
  t.same(await fromNow.drain(), ['new'])
  t.same(await fromOldest.drain(), ['old', 'new'])
  t.same(await pollerOf(mesh, b, SALES, 'oldest').drain(), ['old', 'new'], 'also after the load')
})
