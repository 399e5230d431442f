import { once } from 'node:events'
import { createServer } from 'node:http'
import t, { type Test } from 'tap'
import type { MemberStatus, MeshNode } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { hasRetired } from '../node/has-retired.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { DIAMOND, Login, SaveFile } from '../saves/player.js'
import { until } from '../until.js'
import { silo } from './harness.js'
import { controlOf, serve, servedThree } from './served.js'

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
  t.same(JSON.parse(saves.stdout), [{ kind: 'player', id: 'steve', is_open: false, has_moves: false }])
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
  t.notMatch(left.stderr, /only this server can reconcile/, 'a save without unsaved moves needs no consent')
  t.same(JSON.parse(left.stdout), { server_id: 'b', left: true, unreconciled_saves: 1 })
  await until(() => a.status().retiring.length === 0 && a.members.list().length === 1)
  t.equal(a.storage('vault').withdrawNow('dirt', 3).kind, 'backed')
  const alone = await silo(['leave', '-d', dirA])
  t.equal(alone.exitCode, 75)
  t.match(alone.stderr, /no other server is linked/)
})

t.test('a script cannot leave with unsaved moves unless it passes --yes', async (t) => {
  const { b } = await servedThree(t)
  const steve = await new Login(b.node, new SaveFile()).open()
  await steve.session.storage('vault').insert(DIAMOND, 64).reached('STRONG')
  Object.defineProperty(steve.file, 'stored', {
    get() {
      throw new Error('the store is down')
    },
  })
  b.node.saves.sessions.endWithoutSaves(new Error('the game has crashed'))
  await until(() => b.node.saves.sessions.all.size, { is: 0 })
  const warning = /only this server can reconcile 1 of the game's saves \(player steve\)/
  const refused = await b.run(['leave'], { stdin: 'y\n' })
  t.match(refused, { exitCode: 77, stderr: warning })
  t.match(refused.stderr, /pass --yes/)
  t.match(await b.run(['leave'], { isTTY: true, isTyped: true, stdin: 'n\n' }), {
    exitCode: 77,
    stderr: /Leave all the same\?/,
  })
  t.match(await b.run(['status']), { exitCode: 0 }, 'it still runs')
  t.match(await b.run(['leave', '--yes']), { exitCode: 0, stdout: 'b has left', stderr: warning })
})

t.test('a script cannot leave a world to a memory-only host unless it passes --yes', async (t) => {
  const { a, b, mesh } = await servedThree(t, (name) => (name === 'b' ? { worlds: ['nether'] } : {}))
  const memoryOnly = { dataDir: undefined as never, durability: 'memory' } as const
  const match = await mesh.start('match', { peers: [a.node.address], worlds: ['nether'], ...memoryOnly })
  await match.ready
  await until(() => b.node.worlds.otherHosts('nether').includes('match'))
  t.match(await b.run(['leave']), { exitCode: 77, stderr: /no other lasting server hosts nether/ })
  t.match(await b.run(['leave', '--yes']), { exitCode: 0 })
})

t.test('a retirement needs --yes only where unsaved moves would not be corrected', async (t) => {
  const mesh = new LoopbackMesh(t)
  const nodes = await mesh.linked({
    a: { found: true, raft: RAFT },
    b: { role: 'member' },
    c: { role: 'member' },
  })
  const a = await serve(nodes.a)
  await until(() => nodes.a.members.list().filter(({ status }) => status === 'alive').length, { is: 3 })
  t.match(await a.run(['members', 'remove', 'c']), {
    exitCode: 77,
    stderr: /a running server loses .* on c\. [\s\S]*pass --yes/,
  })
  await nodes.c.stop()
  await until(() => nodes.a.members.list()[2]?.status, { is: 'left' })
  const listed = nodes.a.members.list()
  const seeAs = (changes: Record<string, Partial<MemberStatus>>) => {
    nodes.a.members.list = () => listed.map((member) => ({ ...member, ...changes[member.serverId] }))
  }
  const [older, crashed] = [{ version: '0.10.0' }, { status: 'dead' }] as const
  for (const command of ['retire', 'remove']) {
    seeAs({ c: older })
    t.match(await a.run(['members', command, 'c']), {
      exitCode: 77,
      stderr: /moves on c stay doubled or lost/,
    })
    seeAs({ b: older, c: crashed })
    t.match(await a.run(['members', command, 'c']), { exitCode: 77, stderr: /Upgrade b first/ })
  }
  t.equal(coreOf(nodes.a).retirements.get('c'), undefined)
  seeAs({ c: crashed })
  coreOf(nodes.a).links.processes.isDown = async () => false
  for (const command of ['retire', 'remove'])
    t.match(await a.run(['members', command, 'c']), {
      exitCode: 77,
      stderr: /nothing shows that the process of c has ended[\s\S]*pass --yes/,
    })
  t.match(await a.run(['members', 'retire', 'c', '--yes']), { exitCode: 0 })
})

t.test('a retirement needs consent while a second disk may be missing', async (t) => {
  const member = { role: 'member' } as const
  const nodes = await new LoopbackMesh(t).linked({ a: { found: true, raft: RAFT }, b: member, c: member })
  const a = await serve(nodes.a)
  const { links, view } = coreOf(nodes.a)
  const listed = nodes.a.members.list()
  const lose = (names: string, status: 'dead' | 'unknown') => {
    nodes.a.members.list = () =>
      listed.map((each) => (names.includes(each.serverId) ? { ...each, status } : each))
    view.isHeard = (server) => !names.includes(server)
  }
  links.processes.isDown = async () => true
  lose('bc', 'dead')
  t.match(await a.run(['members', 'retire', 'b']), { exitCode: 77, stderr: /disks of b.* c may be missing/ })
  lose('b', 'unknown')
  t.match(await a.run(['members', 'retire', 'b']), {
    exitCode: 77,
    stderr: /^[^\n]*nothing shows.*\n.*--yes/,
  })
  lose('b', 'dead')
  t.match(await a.run(['members', 'retire', 'b']), { exitCode: 0 })
})

t.test('a server whose port refuses connections has ended, so its retirement needs no consent', async (t) => {
  const nodes = await new LoopbackMesh(t).linked({ a: { found: true, raft: RAFT }, b: { role: 'member' } })
  const a = await serve(nodes.a)
  const { processes } = coreOf(nodes.a).links
  await until(() => nodes.a.members.list()[1]?.status, { is: 'alive' })
  const [self, other] = nodes.a.members.list()
  nodes.a.members.list = () => [self!, { ...other!, status: 'dead', silentMs: 60_000 }]
  t.match(await a.run(['members', 'retire', 'b']), { exitCode: 77, stderr: /nothing shows/ })
  await nodes.b.stop()
  await until(() => processes.isDown('b', 60_000))
  t.notOk(await processes.isDown('b', -60_000), 'not if it has been heard since')
  const successor = createServer().listen(Number(new URL(other!.address).port), '127.0.0.1')
  await once(successor, 'listening')
  t.match(await a.run(['members', 'retire', 'b']), { exitCode: 77 }, 'nor if its port is open again')
  successor.close().unref()
  t.match(await a.run(['members', 'retire', 'b']), { exitCode: 0 })
})
