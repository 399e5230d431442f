import t from 'tap'
import { planRotation } from '../../../src/mesh/trust/rotation.js'
import { coreOf } from '../../../src/node/internals.js'
import { generationOf, IN_MEMORY, LoggedMesh, linksOf } from './mesh.js'

t.test('a rotation closes no link, and the former secret lets nobody in', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a, b] = await mesh.three()
  await mesh.start('mini', IN_MEMORY)
  await mesh.pass(2_000)
  mesh.lines.length = 0
  await mesh.passUntil(Promise.all([a.keys.rotate(), b.keys.rotate()]))
  await mesh.pass(1_000)
  t.same(
    a.keys.view(),
    { generation: 2, have: ['a', 'b', 'c', 'mini'], awaited: [] },
    'two operators at once',
  )
  t.notOk(mesh.hasLogged(/link down/))
  const stranger = await mesh.start('x')
  await mesh.pass(2_000)
  t.same(linksOf(stranger), [])
  t.ok(mesh.hasLogged(/^a: link refused.*old-secret/))
  const secret = Buffer.from(coreOf(a).trust.parts.ring.secrets.rotated.at(-1)!.bytes)
  t.notOk(
    coreOf(a)
      .home.store.list('')
      .some(({ value }) => Buffer.from(value).includes(secret)),
  )
})

t.test('servers that were away for many rotations return by their own keys', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a] = await mesh.three()
  const kept = { ...IN_MEMORY, keyFile: '/mini.key' }
  await mesh.start('mini', kept)
  await mesh.pass(3_000)
  await mesh.passUntil(a.keys.rotate())
  await mesh.pass(1_000)
  for (const server of ['c', 'mini']) mesh.crash(server)
  for (let count = 0; count < 10; count++) await mesh.passUntil(a.keys.rotate())
  await mesh.join((await mesh.passUntil(a.invites.create())).token, 'd')
  t.match(a.keys.view(), { awaited: ['c', 'mini'] })
  const back = [await mesh.start('c'), await mesh.start('mini', kept)]
  await mesh.pass(15_000)
  t.same(back.map(generationOf), [11, 11])
  t.same(linksOf(back[0]!), ['a', 'b', 'd', 'mini'])
})

t.test('a memory-only server without a key file starts with the rotated file', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a] = await mesh.three()
  await mesh.passUntil(a.keys.rotate())
  const { secretFile } = await mesh.redeem((await mesh.passUntil(a.invites.create())).token, 'unused', 'mini')
  const mini = await mesh.start('mini', { ...IN_MEMORY, secretFile })
  await mesh.pass(3_000)
  await mesh.passUntil(a.members.remove(['unused']))
  await mesh.pass(1_000)
  t.same([linksOf(mini), generationOf(mini)], [['a', 'b', 'c'], 2])
})

t.test('a rotation goes on when its server crashes before anybody has the secret', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a, b, c] = await mesh.three()
  coreOf(c).trust.parts.exchange.propose = () => undefined
  await mesh.passUntil(c.keys.rotate())
  mesh.crash('c', { losePower: true })
  await mesh.pass(1_000)
  t.match(a.keys.view(), { generation: 1, awaited: ['a', 'b', 'c'] })
  await mesh.pass(30_000)
  t.same(b.keys.view(), { generation: 2, have: ['a', 'b'], awaited: ['c'] })
})

t.test(
  'a removed server loses its links, also in a half that was cut off, and returns only with a token',
  async (t) => {
    const mesh = new LoggedMesh(t)
    const [a] = await mesh.three()
    const [d, e] = [await mesh.start('d'), await mesh.start('e')]
    await mesh.pass(5_000)
    await mesh.passUntil(a.keys.rotate())
    e.storage('vault').deposit('minecraft:diamond', 7)
    const own = await mesh.passUntil(e.invites.create())
    await mesh.pass(1_000)
    for (const one of ['a', 'b', 'c']) for (const other of ['d', 'e']) mesh.cut(one, other)
    await mesh.passUntil(a.members.remove(['e']))
    await mesh.pass(60_000)
    t.same(linksOf(d), ['e'])
    mesh.heal()
    await mesh.pass(60_000)
    t.same([linksOf(d), generationOf(d)], [['a', 'b', 'c'], 2])
    t.same([linksOf(e), generationOf(e)], [[], 1])
    t.equal(
      (await mesh.passUntil(a.storage('vault').withdraw('minecraft:diamond', 7, { mode: 'backed' }))).kind,
      'backed',
    )

    mesh.crash('e')
    const again = await mesh.start('e')
    await mesh.pass(5_000)
    t.same(linksOf(again), [], 'not as a new incarnation')
    t.ok(mesh.hasLogged(/^a: link refused.*"serverId":"e".*old-secret/))
    mesh.crash('e')
    await t.rejects(
      mesh.redeem(own.token, 'e'),
      { code: 'JOIN_REFUSED', reason: 'unknown' },
      'not with a token that it made',
    )
    const invited = await mesh.join((await mesh.passUntil(a.invites.create())).token, 'e')
    t.same(linksOf(invited), ['a', 'b', 'c', 'd'])
  },
)

t.test('the leader can be removed while it runs, but not half of the voters', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a, b] = await mesh.three()
  await t.rejects(mesh.passUntil(b.members.remove(['a', 'c'])), {
    code: 'TRUST_CHANGE_REFUSED',
    message: /majority/,
  })
  await t.rejects(b.members.remove(['b']), { code: 'TRUST_CHANGE_REFUSED', message: /itself/ })
  await t.rejects(mesh.passUntil(b.members.remove(['nobody'])), { code: 'RETIREMENT_REFUSED' })
  t.match([b.keys.view(), b.raft.view()], [{ generation: 0 }, { leader: 'a' }])
  await mesh.passUntil(b.members.remove(['a']))
  await mesh.pass(10_000)
  t.same([linksOf(a), generationOf(a)], [[], 0])
  t.throws(() => a.storage('vault').deposit('minecraft:dirt', 1), { code: 'SERVER_RETIRED' })
  t.same(
    b.raft.view()!.peers.map(({ serverId }) => serverId),
    ['b', 'c'],
  )
})

/** The secret rotates at `d`, which has no member cell of `b` and `c` yet. These vote, and have not bound their keys. */
async function withUnknownVoters(mesh: LoggedMesh) {
  const a = await mesh.start('a', { found: 'without-asking' })
  const [b, c] = [await mesh.start('b'), await mesh.start('c')]
  for (const node of [b, c]) coreOf(node).trust.upkeep.stop()
  await mesh.pass(5_000)
  const d = await mesh.start('d')
  await mesh.pass(5_000)
  const { parts } = coreOf(d).trust
  const { directory } = parts
  const members = () => new Map([...directory.members()].filter(([server]) => 'ad'.includes(server)))
  Object.assign(parts, { directory: { members } })
  return { a, d, cellsArrive: () => void Object.assign(parts, { directory }) }
}

t.test('a rotation waits for the keys of servers that have just joined', async (t) => {
  const mesh = new LoggedMesh(t)
  const { a, cellsArrive, d } = await withUnknownVoters(mesh)
  const rotated = d.keys.rotate()
  await mesh.pass(1_000)
  cellsArrive()
  await mesh.passUntil(rotated)
  await mesh.pass(1_000)
  t.same(a.keys.view(), { generation: 1, have: ['a', 'b', 'c', 'd'], awaited: [] })
})

t.test('a rotation that would lock the majority out is refused', async (t) => {
  const mesh = new LoggedMesh(t)
  const { a, d } = await withUnknownVoters(mesh)
  await t.rejects(mesh.passUntil(d.keys.rotate()), { code: 'TRUST_CHANGE_REFUSED', message: /voters b, c/ })
  await t.resolves(mesh.passUntil(a.anchors.list({ linearizable: true })))
  t.equal(a.keys.view().generation, 0)
})

t.test('the caller can abort the wait for keys', async (t) => {
  const mesh = new LoggedMesh(t)
  const { d } = await withUnknownVoters(mesh)
  const abort = new AbortController()
  const outcome = d.keys.rotate({ signal: abort.signal }).catch((error: unknown) => error)
  await mesh.pass(500)
  abort.abort()
  t.match(await mesh.passUntil(outcome, { timeoutMs: 500 }), { code: 'ABORTED' })
})

t.test('a rotation that was planned before the group grew does not happen', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a] = await mesh.three()
  const { parts } = coreOf(a).trust
  const { comparisons, operations: success } = planRotation(parts)
  await mesh.start('d')
  await mesh.pass(5_000)
  t.match(await mesh.passUntil(parts.store.transact({ comparisons, success })), { succeeded: false })
})
