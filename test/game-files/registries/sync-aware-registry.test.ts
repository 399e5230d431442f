import t from 'tap'
import type { RegistryDelegate } from '../../../src/game-files/registries/registry-delegate.js'
import {
  SyncAwareAnchorRegistry,
  SyncAwareStorageRegistry,
  SyncAwareTransferRegistry,
} from '../../../src/game-files/registries/sync-aware-registry.js'
import type { StorageDefinition } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

function table<Entity extends { readonly id: string }>() {
  const entities = new Map<string, Entity>()
  const delegate: RegistryDelegate<Entity> = {
    ids: () => entities.keys(),
    register: (entity) => void entities.set(entity.id, entity),
    unregister: (id) => void entities.delete(id),
  }
  return { entities, delegate }
}

t.test('what one server registers is in the registries of both', async (t) => {
  await using mesh = new TestMesh({ time: 'real' })
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await b.ready
  const [here, there] = [table(), table()]
  const anchors = new SyncAwareAnchorRegistry(a, here.delegate as never)
  const others = new SyncAwareAnchorRegistry(b, there.delegate as never)
  const changes = others.changes()
  const place = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })
  const from = await anchors.register(place(1))
  t.ok(here.entities.has(from.id), 'at once')
  const to = await others.register(place(2))
  for (const id of [from.id, to.id]) {
    const { value } = await changes.next()
    t.match(value, { kind: 'registered', entity: { id } })
  }
  const transfers = table()
  const links = new SyncAwareTransferRegistry(a, transfers.delegate as never)
  const link = await links.register({ from: from.id, to: to.id, items: ['stone'] })
  t.ok(transfers.entities.has(link.id))
  await links.unregister(link.id)
  t.notOk(transfers.entities.has(link.id))
  await anchors.unregister(from.id)
  t.match((await changes.next()).value, { kind: 'unregistered', id: from.id })
  t.notOk(there.entities.has(from.id))

  const storages = table()
  const definitions = new SyncAwareStorageRegistry(a, storages.delegate as never)
  const vault = await definitions.register({ id: 'vault', metadata: { title: 'The vault' } })
  t.match(storages.entities.get('vault'), { metadata: { title: 'The vault' } })
  t.equal((await definitions.register({ id: 'vault', metadata: vault.metadata })).version, vault.version)
  await t.rejects(definitions.register({ id: 'vault' }), { code: 'CONFLICT' })
  const changed = await a.storages.update('vault', { metadata: { title: 'Bank' } })
  t.same((await a.storages.list()).entries, [changed])
  await definitions.unregister('vault')
  t.same([storages.entities.size, await a.storages.get('vault')], [0, undefined])

  const aborted = AbortSignal.abort()
  await t.rejects(anchors.register(place(3), { signal: aborted }), { code: 'ABORTED' })
  await a.stop()
  await t.rejects(anchors.caughtUp(), { code: 'NOT_RUNNING' })
  await others.close()
  t.equal((await changes.next()).done, true)
})

t.test('a registry can be built on a provider, and names what it needs otherwise', async (t) => {
  await using mesh = new TestMesh({ time: 'real' })
  const { provider } = await mesh.start('a')
  const { delegate, entities } = table<StorageDefinition>()
  await using storages = new SyncAwareStorageRegistry(provider, delegate)
  await storages.register({ id: 'vault', capacity: { kinds: 27 } })
  t.match(entities.get('vault'), { capacity: { kinds: 27 } })
  for (const Registry of [SyncAwareAnchorRegistry, SyncAwareTransferRegistry, SyncAwareStorageRegistry])
    t.throws(() => new Registry({} as never, delegate as never), /needs a MeshNode, or a connected provider/)
})
