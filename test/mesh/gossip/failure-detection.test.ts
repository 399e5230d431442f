import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { LoggedMesh } from '../trust/mesh.js'

// All times here are virtual, and all options have their defaults.
const seen = (node: MeshNode, server: string) =>
  node.members.list().find(({ serverId }) => serverId === server)!

for (const offsetMs of [0, 250, 500, 750, 990]) {
  t.test(`a killed server is dead for everyone within 5 s (${offsetMs} ms into a second)`, async (t) => {
    const mesh = new LoggedMesh(t)
    const [a, b] = await mesh.three()
    await mesh.pass(offsetMs)
    mesh.crash('c')
    await mesh.pass(5_000)
    for (const node of [a, b])
      t.match(seen(node, 'c'), { status: 'dead', reason: /have stopped; its link closed/ })
  })

  t.test(
    `a link to a machine that has vanished is noticed within 5 s (${offsetMs} ms into a second)`,
    async (t) => {
      const mesh = new LoggedMesh(t)
      const [a, b] = await mesh.three()
      await mesh.pass(70_000 + offsetMs)
      for (const server of ['a', 'b']) mesh.cut(server, 'c')
      await mesh.pass(5_000)
      for (const node of [a, b])
        t.match(seen(node, 'c'), { status: 'dead', linked: false, reason: /link is silent/ })
    },
  )
}

t.test('others forward at once what a silent link does not bring', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a, , c] = await mesh.three()
  mesh.cut('a', 'c')
  await mesh.pass(5_100)
  t.match(seen(a, 'c'), { status: 'alive', linked: false })
  for (let count = 1; count <= 5; count++) {
    a.storage('vault').deposit('minecraft:dirt', 1)
    await mesh.pass(100)
    t.equal(c.storage('vault').quantity('minecraft:dirt'), BigInt(count))
  }
})

t.test('pauses of 2 s are forgiven, and a pause of a minute counts as one flap', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a, , c] = await mesh.three()
  const { replica } = c.status()
  for (let count = 0; count < 20; count++) {
    await mesh.freeze('c', 2_000)
    await mesh.pass(3_130)
  }
  t.notOk(mesh.hasLogged(/"after":"dead"/))
  await mesh.freeze('c', 60_000)
  t.equal(seen(a, 'c').status, 'dead')
  t.ok(seen(a, 'c').forMs > 50_000 && seen(a, 'c').silentMs! > 58_000)
  await mesh.pass(10_000)
  t.match(seen(a, 'c'), { status: 'alive', linked: true, flaps: 1, replica })
  t.notOk(mesh.hasLogged(/^c: .*"after":"dead"/), 'it does not blame the others for its own pause')
})
