import t from 'tap'
import { inspect } from '../../../src/node/inspect.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const pod = (life: number) =>
  ({ role: 'member', dataDir: `/pod-${life}`, listen: { host: 'arena', port: 7001 } }) as const

t.test('a server that leaves as soon as it is ready frees its name', async (t) => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby')
  await mesh.passUntil(lobby.ready)
  const first = await mesh.start('arena', pod(1))
  await mesh.passUntil(first.ready)
  t.equal(inspect(first).groupId, '', 'it has yet to join the Raft group')
  t.equal((await mesh.passUntil(first.stop({ depart: true }))).notLeft, undefined)
  await t.resolves(mesh.passUntil((await mesh.start('arena', pod(2))).ready))
})

t.test('so does one whose present link has yet to advertise the group', async (t) => {
  await using mesh = new TestMesh()
  await mesh.passUntil((await mesh.start('lobby')).ready)
  const first = await mesh.start('arena', pod(1))
  await mesh.passUntil(first.ready)
  const { groups } = coreOf(first)
  Reflect.get(groups, 'advertisements').clear()
  t.notOk(groups.knowsOfGroup)
  t.equal((await mesh.passUntil(first.stop({ depart: true }))).notLeft, undefined)
  await t.resolves(mesh.passUntil((await mesh.start('arena', pod(2))).ready))
})

t.test('so does one that leaves as soon as it has a link', async (t) => {
  await using mesh = new TestMesh()
  await mesh.passUntil((await mesh.start('lobby')).ready)
  const first = await mesh.start('arena', pod(1))
  while (inspect(first).links.size === 0) await mesh.pass(0.2)
  t.notOk(coreOf(first).groups.hasHeardOfGroup)
  t.equal((await mesh.passUntil(first.stop({ depart: true }))).notLeft, undefined)
  await t.resolves(mesh.passUntil((await mesh.start('arena', pod(2))).ready))
})

t.test('one whose only link is silent from its beginning stays, and frees its name later', async (t) => {
  await using mesh = new TestMesh()
  await mesh.passUntil((await mesh.start('lobby')).ready)
  const first = await mesh.start('arena', pod(1))
  while (inspect(first).links.size === 0) await mesh.pass(0.2)
  const refused = t.rejects(first.stop({ depart: true }), { code: 'DEPARTURE_REFUSED', reason: 'no-peer' })
  await mesh.freeze('lobby', 6_000)
  await refused
  await mesh.passUntil(first.ready)
  t.equal((await mesh.passUntil(first.stop({ depart: true }))).notLeft, undefined)
  await t.resolves(mesh.passUntil((await mesh.start('arena', pod(2))).ready))
})

t.test('a member that has missed a departure accepts the next server of that name', async (t) => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby')
  const event = await mesh.start('event', { role: 'member', listen: { host: 'event', port: 7001 } })
  const first = await mesh.start('arena', pod(1))
  await mesh.pass(3_000)
  mesh.cut('event', 'lobby')
  await mesh.passUntil(first.stop({ depart: true }))
  const second = await mesh.start('arena', { ...pod(2), peers: [event.address, lobby.address] })
  const refusals: string[] = []
  second.on('linkRefused', ({ reason }) => refusals.push(reason))
  await mesh.pass(200)
  mesh.heal()
  await mesh.pass(3_000)
  t.notOk(refusals.includes('name-in-use'))
  t.ok(inspect(second).links.has('event'))
})

t.test('a server can leave a mesh whose group has ended', async (t) => {
  await using mesh = new TestMesh()
  const inMemory = { dataDir: undefined as never, ephemeral: true }
  await mesh.start('hub', { ...inMemory, found: 'without-asking' })
  const leaving = await mesh.start('one', { role: 'member' })
  await mesh.start('two', { role: 'member' })
  await mesh.pass(5_000)
  mesh.crash('hub')
  await mesh.start('hub', { ...inMemory, found: false })
  await mesh.pass(90_000)
  t.equal(inspect(leaving).groupId, '')
  t.equal((await mesh.passUntil(leaving.stop({ depart: true }))).notLeft, undefined)
})
