import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { virtualMesh } from '../virtual-mesh.js'

const MEMBER = { role: 'member' } as const
const voters = (node: MeshNode) =>
  node.raft
    .view()!
    .peers.flatMap(({ serverId, voter }) => (voter ? [serverId] : []))
    .sort()

t.test('members never keep a vote, so the group outlives their stops', async (t) => {
  const mesh = virtualMesh(t)
  const founder = await mesh.start('founder', MEMBER)
  const lobby = await mesh.start('lobby')
  await mesh.pass(15_000)
  t.same(voters(lobby), ['lobby'], 'a member that leads finds an heir')

  const others = [await mesh.start('mine'), await mesh.start('farm')]
  await mesh.pass(15_000)
  t.same(voters(lobby), ['farm', 'lobby', 'mine'])
  const members = [founder]
  for (const other of others) {
    await mesh.passUntil(other.stop())
    members.push(await mesh.start(other.identity.serverId, MEMBER))
    await mesh.pass(15_000)
  }
  t.same(voters(lobby), ['lobby'], 'voters that return as members are demoted')

  await mesh.passUntil(Promise.all(members.map((member) => member.stop())))
  await t.resolves(mesh.passUntil(lobby.storages.create({ id: 'guild' })))
  t.match(lobby.members.list()[0], { serverId: 'farm', role: 'member' })
})
