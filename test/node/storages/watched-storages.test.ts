import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { MAX_HELD_HANDLES } from '../../../src/node/storage-handles.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { collectGarbage } from '../../base/util/collect-garbage.js'

/** Afterwards the node no longer keeps any earlier handle alive for being new. */
function openManyOthers(node: MeshNode): void {
  for (let at = 0; at < MAX_HELD_HANDLES; at++) node.storage(`other-${at}`)
}

t.test('a watcher gets changes although the application holds no storage', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  const watch = () => b.storage('chest').changes()
  const [first, second] = [watch(), watch()]
  await first.return!()
  openManyOthers(b)
  for (const [node, quantity] of [
    [a, 1n],
    [b, 2n],
  ] as const) {
    await collectGarbage()
    node.storage('chest').deposit('minecraft:stone', 1)
    t.match(await mesh.passUntil(second.next()), { value: { quantity } })
  }
  await collectGarbage()
  await mesh.passUntil(b.stop())
  t.match(await mesh.passUntil(second.next()), { done: true }, 'and ends with the node')
  t.match(await mesh.passUntil(watch().next()), { done: true }, 'also one that begins later')
})

t.test('a storage is freed when its last watcher has ended', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const watchedOnce = (id: string, ended: AbortController) => {
    const storage = node.storage(id)
    storage.changes({ signal: ended.signal })
    ended.abort()
    return new WeakRef(storage)
  }
  const endedBefore = new AbortController()
  endedBefore.abort()
  const references = Array.from({ length: 1_000 }, (_, at) =>
    watchedOnce(`chest-${at}`, new AbortController()),
  )
  references.push(watchedOnce('before', endedBefore))
  const kept = node.storage('kept')
  openManyOthers(node)
  const held = () => references.flatMap((reference) => reference.deref()?.id ?? [])
  for (let round = 0; round < 50 && held().length > 0; round++) await collectGarbage()
  t.same(held(), [])
  t.equal(node.storage('kept'), kept, 'a handle that the application holds stays the same')
})
