import t from 'tap'
import { until } from '../../until.js'
import { LoopbackMesh, RAFT } from '../loopback-mesh.js'

const PURSE = `purse of ${'世'.repeat(80)}/.st`

t.test('names of players and worlds reach other servers, the disk and anchors', async (t) => {
  const mesh = new LoopbackMesh(t)
  const worlds = ['New World', "Bob's world", 'Cafe\u0301', 'w'.repeat(128)]
  const { a, b } = await mesh.linked({ a: { worlds, found: true, raft: RAFT }, b: { worlds, raft: RAFT } })
  for (const world of worlds) a.storage(PURSE, { world }).deposit('stone', 5)
  a.storage(PURSE).deposit('stone', 5)
  await until(() => b.storage(PURSE).quantity('stone'), { is: 5n })
  for (const world of worlds) await until(() => b.storage(PURSE, { world }).quantity('stone'), { is: 5n })
  t.equal(b.storage(PURSE, { world: 'Caf\u00e9' }).quantity('stone'), 5n, 'one normal form')
  t.equal(a.storage('Cafe\u0301'), a.storage('Caf\u00e9'))

  const position = { x: 1, y: 2, z: 3 }
  const anchor = await a.anchors.create({ storage: PURSE, world: 'Cafe\u0301', position })
  t.equal((await a.anchors.list({ world: 'Cafe\u0301', position })).entries[0]?.id, anchor.id)
  t.equal((await a.anchors.list({ storage: PURSE })).entries.length, 1)
  await t.rejects(a.anchors.create({ storage: '/'.repeat(250), world: 'w', position }), {
    message: /too long for an anchor/,
  })

  await a.stop()
  const again = await mesh.start('a', { worlds })
  t.equal(again.storage(PURSE, { world: 'New World' }).quantity('stone'), 5n)
})
