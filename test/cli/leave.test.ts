import t, { type Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { hasRetired } from '../node/has-retired.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { Login, SaveFile } from '../saves/player.js'
import { until } from '../until.js'
import { silo } from './harness.js'
import { controlOf } from './served.js'

async function served(t: Test, node: MeshNode, dataDir: string): Promise<void> {
  const control = await controlOf(node, dataDir)
  t.teardown(() => control.close())
}

t.test('an operator retires a lost server, and takes another one out', async (t) => {
  const mesh = new LoopbackMesh(t)
  const raft = RAFT
  const { a, b, c } = await mesh.linked({ a: { found: true, raft }, b: { raft }, c: { raft } })
  await until(() => a.raft.view()?.peers.filter(({ voter }) => voter).length, { is: 3 })
  c.storage('vault').deposit('dirt', 3)
  await until(() => a.storage('vault').quantity('dirt'), { is: 3n })
  const [dirA, dirB] = [`${mesh.directory}/a`, `${mesh.directory}/b`]
  await served(t, a, dirA)
  await served(t, b, dirB)
  const alive = await silo(['members', 'retire', 'c', '-d', dirA])
  t.equal(alive.exitCode, 77)
  t.match(alive.stderr, /it is still running/)
  await c.stop()
  await until(() => a.members.list().find(({ serverId }) => serverId === 'c')?.status, { is: 'left' })
  const retired = await silo(['members', 'retire', 'c', '-d', dirA])
  t.equal(retired.exitCode, 0, retired.stderr)
  await until(() => hasRetired(a, 'c'))
  t.match(await silo(['members', 'retire', 'c', '-d', dirA]), { exitCode: 0, stdout: /^c is retired\n$/ })
  const steve = await new Login(b, new SaveFile()).open()
  steve.isFailing = true
  await t.rejects(steve.session.close())
  const saves = await silo(['saves', '-d', dirB, '--json'])
  t.same(JSON.parse(saves.stdout), [{ kind: 'player', id: 'steve', is_open: false }])
  const decide = (...words: string[]) => silo(['saves', ...words, '-d', dirB])
  t.match(await decide('settle', '--player', 'steve'), { exitCode: 0, stdout: /player steve final/ })
  t.match(await decide('settle', '--player', 'alex'), { exitCode: 77, stderr: /no save of player:alex/ })
  t.match(await decide('accept', '--player', 'steve', '--yes'), { exitCode: 0, stderr: /doubled or lost/ })
  t.match(await decide('accept', '--restored-store', '--yes'), {
    exitCode: 0,
    stderr: /since then is doubled/,
  })
  t.match(await decide('accept', '--yes'), { exitCode: 64 })
  const left = await silo(['leave', '-d', dirB, '--json'])
  t.match(left.stderr, /only this server can reconcile 1 of the game's saves \(player steve\)/)
  t.same(JSON.parse(left.stdout), { server_id: 'b', left: true, unreconciled_saves: 1 })
  await until(() => a.status().retiring.length === 0 && a.members.list().length === 1)
  t.equal(a.storage('vault').withdrawNow('dirt', 3).kind, 'backed')
  const alone = await silo(['leave', '-d', dirA])
  t.equal(alone.exitCode, 75)
  t.match(alone.stderr, /no other server is linked/)
})
