// The recovery from a lost disk names the absent server that it waits for.

import t, { type Test } from 'tap'
import { TestMesh } from '../../src/testing.js'

const GEM = 'minecraft:gem'
type Counts = Record<string, number>

const GAME = {
  player: {
    create: () => ({ bag: { [GEM]: 100 } as Counts }),
    inventory: (hero: { bag: Counts }) => hero.bag,
  },
  chunk: {
    create: () => ({ chest: { [GEM]: 100 } as Counts }),
    inventories: (boxes: { chest: Counts }) => boxes,
  },
}

const NAMED = { message: /The mesh waits for absent\. Start/ }

/** The server `lost` keeps only its key, and `absent` has crashed. */
async function afterLostDisk(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const keeper = await mesh.startServer('keeper', { ...GAME, kind: 'keeper' })
  await mesh.start('absent', { kind: 'game' })
  const startLost = () => mesh.startServer('lost', { ...GAME, kind: 'game' })
  const lost = await startLost()
  await mesh.pass(3_000)
  const { session } = await mesh.passUntil(lost.logIn('ann'))
  session.storage('vault').insert(GEM, 10)
  await mesh.passUntil(lost.loadChunk('farm'))
  await mesh.pass(200)
  for (const server of ['absent', 'lost']) mesh.crash(server)
  const disk = mesh.diskOf('lost')
  disk.restore(new Map([...disk.image()].filter(([path]) => path.endsWith('.key'))))
  await mesh.pass(10_000)
  return { keeper, mesh, startLost }
}

t.test('a login on the replacement names it', async (t) => {
  const { mesh, startLost } = await afterLostDisk(t)
  const replacement = await startLost()
  await mesh.pass(10_000)
  await t.rejects(mesh.passUntil(replacement.logIn('ann')), NAMED)
})

t.test('so do a load and the status after a retirement', async (t) => {
  const { keeper, mesh } = await afterLostDisk(t)
  await mesh.passUntil(keeper.node.members.retire(['lost']))
  t.match(keeper.node.status().retiring, [{ serverId: 'lost', waitsFor: ['absent'] }])
  await t.rejects(mesh.passUntil(keeper.loadChunk('farm')), NAMED)
})
