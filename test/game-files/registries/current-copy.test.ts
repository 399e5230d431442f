/** A copy of the strong keys that has been current fills a table after a restart, also if it was begun anew in between. */
import t from 'tap'
import { type Anchor, MemoryBackend, type MeshNode, SyncAwareAnchorRegistry } from '../../../src/index.js'
import { strongKeysAccess } from '../../../src/node/access/strong-keys.js'
import { TestMesh } from '../../../src/testing.js'
import { delayedBackend, type Way } from '../../backends/memory/delayed-backend.js'

const AT = { storage: 'vault', world: 'overworld', position: { x: 1, y: 64, z: 0 } }

async function rowsOf(mesh: TestMesh, node: MeshNode): Promise<Anchor[]> {
  const rows = new Map<string, Anchor>()
  const registry = new SyncAwareAnchorRegistry(node, {
    ids: () => rows.keys(),
    register: (anchor) => void rows.set(anchor.id, anchor),
    unregister: (id) => void rows.delete(id),
  })
  await mesh.passUntil(registry.caughtUp())
  return [...rows.values()]
}

for (const places of [['memory'], ['memory', 'mesh']])
  for (const server of ['lobby', 'mine'])
    t.test(`after a move to ${places.join(' and ')}, on ${server}`, async (t) => {
      const mesh = new TestMesh()
      t.teardown(() => mesh.stop())
      const memory = new MemoryBackend()
      const way: Way = { roundTripMs: 1 }
      const ids = ['lobby', 'arena', 'mine']
      const nodes: MeshNode[] = []
      const start = (id: string) =>
        mesh.start(id, {
          backend: delayedBackend(mesh, memory, id, way),
          strongKeys: 'mesh',
          listen: { host: id, port: 7_000 },
          peers: id === 'lobby' ? [] : [nodes[0]!.address],
        })
      for (const id of ids) nodes.push(await start(id))
      await mesh.pass(40_000)
      await mesh.passUntil(nodes[0]!.anchors.create(AT))
      for (const place of places) {
        await mesh.passUntil(nodes[0]!.home.move(place))
        await mesh.pass(30_000)
      }
      mesh.crash(server, { losePower: true })
      way.isDown = true
      for (const other of ids) if (other !== server) mesh.cut(server, other)
      t.match(await rowsOf(mesh, await start(server)), [AT])
    })

t.test("after a snapshot from a backend's compacted log", async (t) => {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const memory = new MemoryBackend()
  const way: Way = { roundTripMs: 1 }
  const start = () => mesh.start('mine', { backend: delayedBackend(mesh, memory, 'mine', way) })
  const lobby = await mesh.start('lobby', { backend: memory })
  const mine = await start()
  await mesh.passUntil(mine.anchors.create(AT, { timeoutMs: 60_000 }))
  way.isDown = true
  const { store } = strongKeysAccess(lobby)
  const put = { kind: 'put', key: 'filler', value: Uint8Array.of(1), lease: 0 } as const
  for (let burst = 0; burst < 10; burst++) {
    await mesh.passUntil(Promise.all(Array.from({ length: 500 }, () => store.transact({ success: [put] }))))
    await mesh.pass(6_000)
  }
  way.isDown = false
  await mesh.pass(60_000)
  await mesh.passUntil(mine.stop())
  way.isDown = true
  t.match(await rowsOf(mesh, await start()), [AT])
})
