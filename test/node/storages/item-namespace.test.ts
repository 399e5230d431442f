import t from 'tap'
import { LoopbackMesh } from '../loopback-mesh.js'

t.test('ids without a namespace belong to that of the node, wherever an item is named', async (t) => {
  const mesh = new LoopbackMesh(t)
  const node = await mesh.startInMemory('a', { itemNamespace: 'rust', ledger: {} })
  const vault = node.storage('vault')
  vault.deposit('stone', 5)
  vault.batch([{ item: 'stone', withdraw: 2 }], { by: 'test' })
  t.equal(vault.quantity('rust:stone'), 3n)
  t.equal(vault.quantity('minecraft:stone'), 0n)
  await node.flush()
  const lines = []
  for await (const line of node.ledger.entries({ item: 'stone' })) lines.push(line)
  t.equal(lines.length, 2)
  await t.rejects(mesh.startInMemory('b', { itemNamespace: 'Rust' }), { message: /itemNamespace/ })
})
