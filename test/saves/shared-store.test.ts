import { join } from 'node:path'
import t from 'tap'
import { type CheckpointScope, folderSaves, plainInventory } from '../../src/index.js'
import { temporaryDirectory } from '../cli/harness.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'

t.test('players and chunks may share one store, which another mesh of that name may not use', async (t) => {
  const folder = join(await temporaryDirectory(t), 'saves')
  async function visit(scopes: CheckpointScope[]) {
    const node = await new LoopbackMesh(t).start('zone', { found: true })
    const store = folderSaves(folder)
    await node.ready
    for (const scope of scopes) {
      const options = { ...store.of(Object.values(scope).join()), ...plainInventory({}) }
      await (await node.saves.open(scope, options)).close()
    }
  }
  await t.resolves(visit([{ player: 'ann' }, { world: 'nether' }, { player: 'bob' }]))
  await t.rejects(visit([{ world: 'end' }]), { code: 'SAVE_STORE_FOREIGN' })
})
