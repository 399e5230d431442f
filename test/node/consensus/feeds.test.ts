import t from 'tap'
import type { EntityChange } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'

const at = (x: number) => ({ storage: `chest-${x}`, world: 'overworld', position: { x, y: 64, z: 0 } })
const listenOn = (host: string) => ({ listen: { host, port: 7_000 } })

function collect(feed: AsyncIterable<EntityChange<{ readonly id: string }>>): string[] {
  const told: string[] = []
  const read = async () => {
    for await (const { entity, kind } of feed) told.push(`${kind} ${entity.id}`)
  }
  void read()
  return told
}

t.test(
  'a server that joins a recovered group reports only the anchors that the recovery has lost',
  async (t) => {
    await using mesh = new TestMesh()
    const a = await mesh.start('a', listenOn('a'))
    const b = await mesh.start('b', listenOn('b'))
    await mesh.start('c', listenOn('c'))
    await mesh.pass(60_000)
    await mesh.passUntil(a.anchors.create(at(1)))
    await mesh.passUntil(a.stop())
    const lost = await mesh.passUntil(b.anchors.create(at(2), { timeoutMs: 30_000 }))
    await mesh.pass(1_000)
    const told = collect(b.anchors.watch())
    const recovered = await mesh.start('a', { ...listenOn('a'), recoverRaft: 'accept-data-loss' })
    await mesh.pass(30_000)
    const added = await mesh.passUntil(recovered.anchors.create(at(3)))
    await mesh.pass(1_000)
    t.same(told, [`deleted ${lost.id}`, `created ${added.id}`])
  },
)
