import { inspect } from 'node:util'
import t from 'tap'
import { redeemInvite } from '../../../src/index.js'
import { decodeToken, encodeToken } from '../../../src/node/api/token.js'
import { coreOf } from '../../../src/node/internals.js'
import { LoggedMesh, linksOf } from './mesh.js'

t.test('a token lets one server join, and holds no secret', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a, b] = await mesh.three()
  const invite = await mesh.passUntil(b.invites.create())
  const { token } = invite
  t.equal(decodeToken(token).secret, undefined)
  t.notMatch(inspect(invite) + JSON.stringify(invite), token)
  await mesh.redeem(token, 'd')
  const d = await mesh.join(token, 'd')
  t.same(linksOf(d), ['a', 'b', 'c'], 'also at the second attempt, as after a lost answer')
  t.match(a.invites.list(), [{ id: invite.id, state: 'used-up', usesLeft: 0, by: 'b' }])
  await t.rejects(mesh.redeem(token, 'e'), { code: 'JOIN_REFUSED', reason: 'used-up', retryable: false })
  t.ok(mesh.hasLogged(/token refused.*"serverId":"e".*used-up/))
})

t.test('every server refuses a token that is expired, revoked or altered', async (t) => {
  const mesh = new LoggedMesh(t)
  const nodes = await mesh.three()
  const [a] = nodes
  const expired = await mesh.passUntil(a.invites.create({ ttlMs: 1_000 }))
  const revoked = await mesh.passUntil(a.invites.create())
  await mesh.passUntil(a.invites.revoke(revoked.id))
  await mesh.pass(1_000)
  const good = decodeToken((await mesh.passUntil(a.invites.create())).token)
  const tokens = {
    expired: decodeToken(expired.token),
    revoked: decodeToken(revoked.token),
    unknown: { ...good, proof: good.proof!.map((byte) => byte ^ 1) },
  }
  for (const { address, identity } of nodes)
    for (const [reason, content] of Object.entries(tokens)) {
      await t.rejects(mesh.redeem(encodeToken({ ...content, addresses: [address] }), 'x'), {
        code: 'JOIN_REFUSED',
        reason,
      })
      t.ok(mesh.hasLogged(new RegExp(`^${identity.serverId}: token refused.*${reason}`)))
    }
  await t.rejects(mesh.redeem(encodeToken(good), 'b', 'x'), {
    code: 'JOIN_REFUSED',
    reason: 'name-in-use',
    message: /lost its disk, run `silo-mesh members retire .* Otherwise take another name/,
  })
  await t.rejects(mesh.redeem(encodeToken({ ...good, server_keys: [new Uint8Array(32)] }), 'x'), {
    code: 'JOIN_REFUSED',
    reason: 'other-mesh',
  })
  t.same(
    a.invites.list().map(({ state }) => state),
    ['expired', 'revoked', 'open'],
    'no refusal spends a token',
  )
  t.same(linksOf(a), ['b', 'c'])
})

t.test(
  'of servers that bring one token to different members at once, as many join as it allows',
  async (t) => {
    const mesh = new LoggedMesh(t)
    const nodes = await mesh.three()
    const content = decodeToken((await mesh.passUntil(nodes[0].invites.create({ uses: 2 }))).token)
    const { environment } = coreOf(await mesh.start('x', { peers: [] }))
    const attempts = Array.from({ length: 60 }, (_, number) => {
      const token = encodeToken({ ...content, addresses: [nodes[number % 3]!.address] })
      return redeemInvite({ token, serverId: `n${number}`, directory: `/n${number}`, environment })
    })
    const outcomes = await mesh.passUntil(Promise.allSettled(attempts))
    t.equal(outcomes.filter(({ status }) => status === 'fulfilled').length, 2)
    t.same(linksOf(nodes[0]), ['b', 'c'])
  },
)

t.test('without a quorum nobody joins, and the token works later', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a] = await mesh.three()
  const { token } = await mesh.passUntil(a.invites.create())
  for (const server of ['b', 'c']) mesh.crash(server)
  await t.rejects(mesh.redeem(token, 'd'), { code: 'JOIN_REFUSED', reason: 'no-quorum', retryable: true })
  await t.rejects(mesh.passUntil(a.invites.create()), { code: 'NO_QUORUM' })
  await mesh.start('b')
  await mesh.pass(10_000)
  t.same(linksOf(await mesh.join(token, 'd')), ['a', 'b'])
})

t.test('a name is bound before its server has linked, and a member never votes', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a] = await mesh.three()
  const { token } = await mesh.passUntil(a.invites.create({ role: 'member', uses: 2 }))
  await mesh.redeem(token, 'd')
  const impostor = await mesh.start('d', { dataDir: '/other' })
  await t.rejects(mesh.passUntil(impostor.ready), { code: 'LINK_REFUSED', reason: 'name-in-use' })
  mesh.crash('d')
  for (const server of ['d', 'e']) await mesh.join(token, server)
  const learners = a.raft.view()!.peers.flatMap(({ serverId, voter }) => (voter ? [] : [serverId]))
  t.same(learners, ['d', 'e'])
})

t.test('invites are bounded, and bad terms change nothing', async (t) => {
  const mesh = new LoggedMesh(t)
  const [a] = await mesh.three()
  for (const bad of [
    { uses: 0 },
    { uses: 1.5 },
    { ttlMs: -1 },
    { ttlMs: Number.NaN },
    { role: 'king' },
    { use: 1 },
  ])
    await t.rejects(a.invites.create(bad as never), { code: 'INVALID_ARGUMENT' })
  await t.rejects(a.invites.create({ role: 'observer' }), {
    code: 'TRUST_CHANGE_REFUSED',
    message: /key rotate/,
  })
  await t.rejects(mesh.passUntil(a.invites.revoke('0'.repeat(12))), { code: 'NOT_FOUND' })
  for (let count = 0; count < 100; count++) await mesh.passUntil(a.invites.create({ ttlMs: 30_000 }))
  await t.rejects(mesh.passUntil(a.invites.create()), { code: 'OVERLOADED' })
  await mesh.pass(30_000)
  await mesh.passUntil(a.invites.create())
  t.equal(a.invites.list().length, 1)
})
