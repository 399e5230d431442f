import t from 'tap'
import { WorldNotHostedError } from '../../../src/base/model/errors.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const position = (x: number) => ({ x, y: 64, z: 0 })

t.test('an anchor opens a storage of its own world, where that is hosted', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { worlds: ['nether'] })
  const b = await mesh.start('b')
  await mesh.passUntil(b.ready)
  const chest = { storage: 'chest', ownWorld: true, world: 'nether', position: position(1) }
  const own = await mesh.passUntil(a.anchors.create(chest))
  const shared = await mesh.passUntil(
    b.anchors.create({ storage: 'chest', world: 'nether', position: position(2) }),
  )
  a.storageOf(own).deposit('minecraft:dirt', 3)
  b.storageOf(shared).deposit('minecraft:dirt', 5)
  await mesh.pass(1_000)
  t.equal(a.storage('chest', { world: 'nether' }).quantity('minecraft:dirt'), 3n)
  t.equal(a.storageOf(shared).quantity('minecraft:dirt'), 5n)
  t.throws(() => b.storageOf(own), WorldNotHostedError)
  await mesh.passUntil(b.worlds.add('nether'))
  t.equal(b.storageOf(own).quantity('minecraft:dirt'), 3n)
})
