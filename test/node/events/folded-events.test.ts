import t, { type Test } from 'tap'
import type { SyncEvent } from '../../../src/base/model/event.js'
import { eventIdsOf } from '../../../src/items/shared/event-cells.js'
import { inspect } from '../../../src/node/inspect.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { TestMesh } from '../../../src/testing.js'

const OPTIONS = { formerGraceMs: 0, retentionMs: 90_000 }
const IN_MEMORY = { ...OPTIONS, dataDir: undefined as never, durability: 'memory' } as const
const ROUNDS = ['first', 'second', 'third']

const sharedOf = (node: MeshNode) => inspect(node).partitions.get('')!
const roundsOf = (events: readonly SyncEvent[]) => events.map(({ entityId }) => entityId)

function listen(node: MeshNode, name: string) {
  const heard: SyncEvent[] = []
  const subscriber = {
    name,
    types: ['custom:won' as const],
    onEvent: (event: SyncEvent) => void heard.push(event),
  }
  node.events.listen(subscriber)
  return { heard, unlisten: () => node.events.unlisten(subscriber) }
}

/** Publishes on a server that then loses its state twice, so that its second fold copies the copies of its first. */
async function publishAndFold(t: Test, mesh: TestMesh, hub: MeshNode): Promise<void> {
  let arena = await mesh.start('arena', IN_MEMORY)
  for (const entityId of ROUNDS) arena.events.publish({ type: 'custom:won', entityType: 'round', entityId })
  await mesh.pass(2_000)
  for (let restarts = 0; restarts < 2; restarts++) {
    const { replica } = arena.status()
    t.ok(sharedOf(hub).replica(replica), 'the hub has the replica')
    await mesh.passUntil(arena.stop())
    arena = await mesh.start('arena', IN_MEMORY)
    await mesh.pass(10_000)
    t.notOk(sharedOf(hub).replica(replica), 'the former replica is dropped')
  }
}

t.test('a server that nobody knew at a fold hears its events, which then expire', async (t) => {
  await using mesh = new TestMesh()
  const hub = await mesh.start('hub', OPTIONS)
  const early = listen(hub, 'scores')
  await publishAndFold(t, mesh, hub)
  const stranger = await mesh.start('stranger', OPTIONS)
  const late = listen(stranger, 'scores')
  await mesh.pass(5_000)
  t.strictSame(roundsOf(early.heard), ROUNDS, 'a copy repeats nothing')
  t.same(late.heard, early.heard, 'the order, the ids and the clocks are those of the originals')
  await mesh.pass(120_000)
  for (const node of [hub, stranger]) t.equal(eventIdsOf(sharedOf(node)).size, 0)
})

t.test('named subscribers keep their positions across folds and a restart', async (t) => {
  await using mesh = new TestMesh()
  const hub = await mesh.start('hub', OPTIONS)
  listen(hub, 'prompt')
  listen(hub, 'behind').unlisten()
  await publishAndFold(t, mesh, hub)
  listen(hub, 'new')
  await mesh.passUntil(hub.stop())
  const back = await mesh.start('hub', OPTIONS)
  const subscribers = ['prompt', 'behind', 'new'].map((name) => listen(back, name))
  await mesh.pass(1_000)
  t.strictSame(
    subscribers.map(({ heard }) => roundsOf(heard)),
    [[], ROUNDS, []],
  )
})

t.test('a subscriber that stops with an unhandled event that has expired hears of the gap', async (t) => {
  await using mesh = new TestMesh()
  const hub = await mesh.start('hub', OPTIONS)
  listen(hub, 'behind').unlisten()
  hub.events.publish({ type: 'custom:won', entityType: 'round', entityId: 'first' })
  await mesh.pass(180_000)
  await mesh.passUntil(hub.stop())
  const { heard } = listen(await mesh.start('hub', OPTIONS), 'behind')
  await mesh.pass(1_000)
  t.strictSame(
    heard.map(({ type }) => type),
    ['STORAGE_SYNC_FULL'],
  )
})
