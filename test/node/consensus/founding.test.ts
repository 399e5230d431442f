import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { freePort } from '../../../src/platform/free-port.js'
import { until } from '../../until.js'
import { LoopbackMesh, RAFT } from '../loopback-mesh.js'

const raft = RAFT
const at = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })
const groupOf = (node: MeshNode) => node.raft.view()?.groupId
const areOne = (...nodes: MeshNode[]) =>
  nodes.every((node) => groupOf(node) === groupOf(nodes[0]!) && node.raft.view()?.leader !== undefined)

t.test(
  'a founder that has lost its directory, but not its key, joins the group it had founded',
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const founder = { found: true, raft, listen: { host: '127.0.0.1', port: await freePort() } }
    const { a, b, c } = await mesh.linked({ a: founder, b: { raft }, c: { raft } })
    await until(() => a.raft.view()?.peers.filter(({ voter }) => voter).length, { is: 3 })
    const groupId = groupOf(b)
    await b.anchors.create(at(1), { timeoutMs: 20_000 })
    await a.stop()
    const directory = join(mesh.directory, 'a')
    for (const file of readdirSync(directory))
      if (file !== 'server.key') rmSync(join(directory, file), { recursive: true })
    const again = await mesh.start('a', founder)
    await until(() => areOne(again, b, c))
    t.equal(groupOf(again), groupId)
    await t.rejects(again.anchors.create(at(1), { timeoutMs: 20_000 }), { code: 'CONFLICT' })
  },
)

t.test('a founder that keeps nothing asks its peers, and votes in no group that has disks', async (t) => {
  const mesh = new LoopbackMesh(t)
  await t.rejects(mesh.start('a', { found: true, ephemeral: true }), { code: 'CONFIG_INVALID' })
  const founder = { found: true, ephemeral: true, raft }
  const a = await mesh.startInMemory('a', founder)
  await a.anchors.create(at(1), { timeoutMs: 20_000 })
  const b = await mesh.start('b', { raft, peers: [a.address] })
  const voters = () => b.raft.view()?.peers.flatMap(({ serverId, voter }) => (voter ? [serverId] : []))
  await until(() => voters()?.join(), { is: 'b' })
  const groupId = groupOf(b)
  await a.stop()
  const again = await mesh.startInMemory('a', { ...founder, peers: [b.address] })
  await until(() => areOne(again, b))
  t.equal(groupOf(again), groupId)
  t.same(voters(), ['b'])
  await t.rejects(again.anchors.create(at(1), { timeoutMs: 20_000 }), { code: 'CONFLICT' })
  const unheard = { ...founder, peers: [`ws://127.0.0.1:${await freePort()}`] }
  const waiting = await mesh.startInMemory('c', unheard)
  await t.rejects(waiting.anchors.create(at(1), { timeoutMs: 1_500 }), { code: 'NO_QUORUM' })
})

t.test('a founder waits for peers that have not said whether there is a group', async (t) => {
  const mesh = new LoopbackMesh(t)
  const port = await freePort()
  const a = await mesh.start('a', { found: true, raft, peers: [`ws://127.0.0.1:${port}`] })
  await t.rejects(a.anchors.create(at(1), { timeoutMs: 500 }), { code: 'NO_QUORUM' })
  t.match(a.status().strongProblem, new RegExp(`ws://127.0.0.1:${port} must first confirm`))
  const b = await mesh.start('b', {
    found: true,
    raft,
    peers: [a.address],
    listen: { host: '127.0.0.1', port },
  })
  await until(() => areOne(a, b))
  await until(() => a.status().strongProblem === undefined)
  await b.anchors.create(at(1), { timeoutMs: 20_000 })
  await a.stop()
  const again = await mesh.start('a', { found: true, raft, peers: [b.address] })
  t.equal(groupOf(again) ?? groupOf(b), groupOf(b), 'its program says so at every start')
})
