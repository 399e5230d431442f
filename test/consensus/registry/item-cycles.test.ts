import t from 'tap'
import { RegistryMesh } from './mesh.js'

t.test('a cycle is found through any number of storages, for the items that go all the way', async (t) => {
  const mesh = new RegistryMesh()
  const { anchors, cycles, transfers } = mesh.server('a')
  const shared = (storage: string) => ({ storage, world: undefined })
  const leads = (item: string, from: string, to: string) => cycles.leads(item, shared(from), shared(to))
  let x = 0
  const link = async (from: string, to: string, items: string[]) => {
    const ends = [from, to].map((storage) => {
      return mesh.settle(anchors.create({ storage, world: 'w', position: { x: x++, y: 0, z: 0 } }))
    })
    const [begin, end] = await Promise.all(ends)
    return mesh.settle(transfers.create({ from: begin!.id, to: end!.id, items }))
  }
  await link('mine', 'depot', ['*'])
  await link('depot', 'vault', ['ore:*'])
  t.equal(leads('ore:iron', 'mine', 'vault'), true)
  t.equal(leads('dirt', 'mine', 'vault'), false, 'one transfer does not take it')
  t.equal(leads('ore:iron', 'vault', 'mine'), false)
  const { id } = await link('vault', 'mine', ['ore:iron'])
  t.equal(leads('ore:iron', 'vault', 'mine'), true, 'a new transfer closes the cycle')
  t.equal(leads('ore:gold', 'vault', 'mine'), false)
  t.equal(leads('ore:iron', 'depot', 'mine'), true)
  await mesh.settle(transfers.update(id, { enabled: false }))
  t.equal(leads('ore:iron', 'depot', 'mine'), false, 'a disabled one opens it')
})
