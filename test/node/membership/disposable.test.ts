import t, { type Test } from 'tap'
import { recoveryOf } from '../../../src/chaos/servers/recovery.js'
import { serveGameApi } from '../../../src/game-api.js'
import { memorySaves, PLAYER_OPTIONS, plainInventory } from '../../../src/index.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { answerDoctor } from '../../../src/node/health/mesh-health.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { ChangingMesh, DIRT, MEMBER } from '../changing-mesh.js'

const DISPOSABLE = { disposable: true, retireAfterMs: 20_000 } as const
const REFUSED = { code: 'DISPOSABLE' }

async function network(t: Test, options = {}) {
  const { keeper, mesh } = await ChangingMesh.found(t, options)
  const saves = memorySaves()
  const logIn = async (node: MeshNode, player: string, items: Record<string, number> = {}) => {
    const opening = node.saves.open(
      { player },
      { ...saves.of(player), ...PLAYER_OPTIONS, ...plainInventory(items) },
    )
    return { items, session: await mesh.passUntil(opening) }
  }
  /** What the player has after a login at the keeper. */
  const dirtOf = async (player: string) => (await logIn(keeper, player)).items[DIRT] ?? 0
  return { dirtOf, keeper, logIn, mesh }
}

/** A new server with peers admits nobody until it has met them. */
const WITHOUT_PEERS = { ...MEMBER, peers: [] }

const membersOf = (node: MeshNode) => [...coreOf(node).directory.members().keys()].sort()

t.test('a lost disposable server is retired without an operator, and no other kind is', async (t) => {
  const { dirtOf, keeper, logIn, mesh } = await network(t)
  await mesh.passUntil((await mesh.ready('weekend', { ...MEMBER, standingReport: true })).stop())
  const { session } = await logIn(await mesh.ready('match', DISPOSABLE), 'ann', { [DIRT]: 64 })
  session.storage('vault').insert(DIRT, 60)
  await mesh.passUntil(session.save())
  mesh.crash('match')
  await mesh.pass(15_000)
  t.strictSame(membersOf(keeper), ['keeper', 'match', 'weekend'])
  const locked = async () => (await mesh.passUntil(recoveryOf(keeper))).locked
  t.equal(await locked(), 60, 'the chaos judge sees what is out of reach')
  await mesh.pass(25_000)
  t.strictSame(membersOf(keeper), ['keeper', 'weekend'])
  t.equal(await locked(), 0)
  t.equal(await mesh.takeAll(keeper), 60n)
  t.equal(await dirtOf('ann'), 4)
  t.notOk(mesh.hasLogged(/cannot reconcile the save/))
})

t.test(
  'a server that is cut off saves nothing, and ends its sessions when it finds itself retired',
  async (t) => {
    const { dirtOf, keeper, logIn, mesh } = await network(t)
    const match = await mesh.ready('match', DISPOSABLE)
    const { session } = await logIn(match, 'ann')
    match.storage('vault').deposit(DIRT, 64)
    await mesh.passUntil(session.storage('vault').take(DIRT, 4))
    await mesh.passUntil(session.save())
    mesh.cut('match', 'keeper')
    t.equal((await mesh.passUntil(session.storage('vault').take(DIRT, 60))).amount > 0n, true)
    await t.rejects(mesh.passUntil(session.save()), { code: 'NO_LASTING_SERVER' })
    t.throws(() => session.storage('vault').insert(DIRT, 1), { code: 'SAVE_OVERDUE' })
    await t.rejects(logIn(match, 'bob'), { code: 'NO_LASTING_SERVER' })
    await mesh.pass(40_000)
    t.equal(await mesh.takeAll(keeper), 60n)
    t.equal(adminAccess(match).isDisposed(), false)
    mesh.heal()
    await mesh.pass(40_000)
    t.match(session.signal.reason, { code: 'SERVER_RETIRED' })
    t.ok(mesh.hasLogged(/^match: this disposable server was retired.*player:ann/))
    t.equal(await dirtOf('ann'), 4)
    t.equal(adminAccess(match).isDisposed(), true, 'so /livez has it restarted')
  },
)

t.test('players log in and are saved although every answer of a lasting server is slow', async (t) => {
  const { dirtOf, keeper, logIn, mesh } = await network(t)
  const match = await mesh.ready('match', DISPOSABLE)
  const { environment, gossip } = coreOf(keeper)
  const answer = gossip.reads.onRequest.bind(gossip.reads)
  gossip.reads.onRequest = (...request) => void environment.scheduler.after(900, () => answer(...request))
  const { session } = await logIn(match, 'ann', { [DIRT]: 64 })
  session.storage('vault').insert(DIRT, 60)
  await mesh.passUntil(session.close())
  t.equal(await dirtOf('ann'), 4)
})

t.test('a lasting server whose answer lacks the partition is asked again', async (t) => {
  const { keeper, logIn, mesh } = await network(t)
  const match = await mesh.ready('match', DISPOSABLE)
  const { reads } = coreOf(keeper).gossip
  const answer = reads.onRequest.bind(reads)
  let asked = 0
  reads.onRequest = (peer, request) => answer(peer, asked++ === 0 ? { ...request, partitions: [] } : request)
  await logIn(match, 'ann', { [DIRT]: 64 })
  t.ok(asked > 1)
})

t.test('a logout during a short cut is stored afterwards', async (t) => {
  const { dirtOf, logIn, mesh } = await network(t)
  const { session } = await logIn(await mesh.ready('match', { disposable: true }), 'ann', { [DIRT]: 64 })
  mesh.cut('match', 'keeper')
  session.storage('vault').insert(DIRT, 60)
  await t.rejects(mesh.passUntil(session.close()), { code: 'NO_LASTING_SERVER' })
  mesh.heal()
  await mesh.pass(40_000)
  mesh.crash('match')
  t.equal(await dirtOf('ann'), 4)
})

t.test('a save waits for the deposit on another server that its take came from', async (t) => {
  const { keeper, logIn, mesh } = await network(t)
  const one = await mesh.ready('one', DISPOSABLE)
  const bob = await logIn(await mesh.ready('two', DISPOSABLE), 'bob')
  const { gone } = coreOf(keeper).durableState.partitions
  const { takes } = gone
  gone.takes = (partition, replica, to) => !replica.startsWith('one@') && takes(partition, replica, to)
  one.storage('vault').deposit(DIRT, 64)
  await mesh.pass(200)
  t.equal((await mesh.passUntil(bob.session.storage('vault').take(DIRT, 64))).amount, 64n)
  await t.rejects(mesh.passUntil(bob.session.save()), { code: 'NO_LASTING_SERVER' })
  gone.takes = takes
  await t.resolves(mesh.passUntil(bob.session.save()))
})

t.test('what could carry items past a save is refused with the remedy', async (t) => {
  const { logIn, mesh } = await network(t)
  const match = await mesh.ready('match', { ...DISPOSABLE, worlds: ['arena'] })
  const vault = match.storage('vault')
  // The second deposit puts the item on the fast path.
  vault.deposit(DIRT, 32)
  vault.deposit(DIRT, 32)
  t.throws(() => vault.tryWithdraw(DIRT, 1), {
    ...REFUSED,
    message: /outside a save session.*session's storage/,
  })
  t.throws(() => vault.tryWithdraw(DIRT, 1, { scope: { world: 'lobby' } }), REFUSED)
  t.throws(() => vault.withdrawNow(DIRT, 1), REFUSED)
  t.throws(() => vault.batch([{ item: DIRT, withdraw: 1 }]), REFUSED)
  for (const call of [vault.take(DIRT, 1), vault.withdraw(DIRT, 1), vault.drain()])
    await t.rejects(call as Promise<unknown>, REFUSED)
  vault.batch([
    { item: DIRT, withdraw: 4 },
    { item: DIRT, deposit: 4, storage: 'other' },
  ])
  t.equal(vault.quantity(DIRT), 60n, 'a move between storages is one write')
  t.throws(() => match.containers.attach({} as never, {} as never), REFUSED)
  await t.rejects(serveGameApi(match, { port: 0 }), REFUSED)
  const withoutTakeOver = { ...memorySaves().of('ann'), ...plainInventory({}), takeOverAfterMs: undefined }
  await t.rejects(mesh.passUntil(match.saves.open({ player: 'ann' }, withoutTakeOver)), {
    ...REFUSED,
    message: /take-over/,
  })
  t.throws(() => match.storage('chest', { world: 'arena' }).deposit(DIRT, 1), REFUSED)
  await t.rejects(match.worlds.add('nether'), REFUSED)
  await t.resolves(logIn(match, 'ann'), 'an unused world holds up no save')
})

t.test("its invitations hand out the mesh's setting for transfers", async (t) => {
  for (const runTransfers of [true, false]) {
    const { mesh } = await network(t, { runTransfers })
    const match = await mesh.ready('match', { ...DISPOSABLE, runTransfers })
    const { token } = await mesh.passUntil(match.invites.create())
    t.equal((await mesh.redeem(token, 'late')).runTransfers ?? true, runTransfers)
  }
})

t.test('the last lasting host of a world cannot leave it to disposable servers', async (t) => {
  const { keeper, mesh } = await network(t, { worlds: ['arena'] })
  const match = await mesh.ready('match', { ...DISPOSABLE, worlds: ['arena'] })
  match.storage('chest', { world: 'arena' }).deposit(DIRT, 1)
  await t.rejects(mesh.passUntil(keeper.worlds.drop('arena')), { code: 'CONFLICT' })
})

t.test('a disposable server never votes, and its directory stays disposable', async (t) => {
  const { keeper, mesh } = await network(t)
  await mesh.ready('first', DISPOSABLE)
  const match = await mesh.ready('match', DISPOSABLE)
  await mesh.pass(10_000)
  t.equal(coreOf(keeper).strong.voters.length, 1)
  await mesh.passUntil(match.stop())
  await t.rejects(mesh.start('match', MEMBER), {
    code: 'CONFIG_INVALID',
    message: /belongs to a disposable server/,
  })
  await mesh.depart(await mesh.ready('match', DISPOSABLE))
  await t.resolves(mesh.ready('match', MEMBER))
  await t.rejects(mesh.start('other', { ...DISPOSABLE, keeper: true }), { code: 'CONFIG_INVALID' })
})

t.test('disposable servers alone make no QUORUM, since they can all be retired at once', async (t) => {
  const { mesh } = await network(t)
  const names = ['one', 'two', 'three']
  const servers = []
  for (const name of names) servers.push(await mesh.ready(name, DISPOSABLE))
  const vault = servers[0]!.storage('vault')
  await mesh.passUntil(vault.deposit(DIRT, 1).reached('QUORUM'))
  for (const name of names) mesh.cut(name, 'keeper')
  await t.rejects(mesh.passUntil(vault.deposit(DIRT, 64).reached('QUORUM')), {
    code: 'LEVEL_NOT_REACHED',
    message: /majority of the lasting servers/,
  })
  await t.rejects(mesh.passUntil(vault.read(DIRT, { level: 'QUORUM' })), { code: 'LEVEL_NOT_REACHED' })
  await mesh.pass(5_000)
  for (const name of ['late', 'later']) {
    await mesh.start(name, { ...MEMBER, peers: [servers[0]!.address] })
    mesh.cut(name, 'keeper')
  }
  await mesh.pass(8_000)
  await t.rejects(
    mesh.passUntil(vault.deposit(DIRT, 64).reached('QUORUM')),
    { code: 'LEVEL_NOT_REACHED' },
    'nor with lasting servers that have joined on their side',
  )
})

t.test('an idle server that is cut off logs nobody in', async (t) => {
  const { logIn, mesh } = await network(t)
  const match = await mesh.ready('match', DISPOSABLE)
  await logIn(match, 'ann')
  mesh.cut('match', 'keeper')
  await t.rejects(logIn(match, 'bob'), { code: 'NO_LASTING_SERVER' })
})

for (const means of ['the secret', 'an invitation'])
  t.test(
    `a lasting server that joins with ${means} on the same side of a split confirms no save`,
    async (t) => {
      const { dirtOf, keeper, logIn, mesh } = await network(t)
      const { token } = await mesh.passUntil(keeper.invites.create({ role: 'member' }))
      const invited = means === 'an invitation' ? await mesh.redeem(token, 'late') : {}
      const match = await mesh.ready('match', DISPOSABLE)
      const { session } = await logIn(match, 'ann')
      match.storage('vault').deposit(DIRT, 64)
      await mesh.passUntil(session.storage('vault').take(DIRT, 4))
      await mesh.passUntil(session.save())
      mesh.cut('match', 'keeper')
      await mesh.passUntil(session.storage('vault').take(DIRT, 60))
      await mesh.pass(12_000)
      await mesh.start('late', { ...invited, ...MEMBER, peers: [match.address] })
      mesh.cut('late', 'keeper')
      await mesh.pass(8_000)
      await t.rejects(mesh.passUntil(session.save()), { code: 'NO_LASTING_SERVER' })
      await mesh.pass(60_000)
      mesh.heal()
      await mesh.pass(60_000)
      t.strictSame([await mesh.takeAll(keeper), await dirtOf('ann')], [60n, 4])
      t.ok(coreOf(keeper).view.isBound('late'), 'it counts once it has reached the leader')
    },
  )

for (const ending of ['stops', 'crashes'])
  t.test(
    `the only lasting host of a world ${ending}, which stops saves only once that world changes`,
    async (t) => {
      const { logIn, mesh } = await network(t)
      const worlds = ['arena']
      const weekend = await mesh.ready('weekend', { ...MEMBER, standingReport: true, worlds })
      weekend.storage('chest', { world: 'arena' }).deposit(DIRT, 1)
      const match = await mesh.ready('match', { ...DISPOSABLE, worlds })
      match.storage('chest', { world: 'arena' }).deposit(DIRT, 1)
      await mesh.pass(3_000)
      if (ending === 'stops') await mesh.passUntil(weekend.stop())
      else {
        await logIn(match, 'ann')
        mesh.crash('weekend')
      }
      await mesh.pass(600_000)
      await t.resolves(logIn(match, 'bob'))
      match.storage('chest', { world: 'arena' }).deposit(DIRT, 1)
      await t.rejects(logIn(match, 'cy'), { code: 'NO_LASTING_SERVER', message: /host of the world arena/ })
    },
  )

t.test('doctor accepts a disposable server, and names a world that no lasting one hosts', async (t) => {
  const { keeper, mesh } = await network(t)
  const findings = async (node: MeshNode) =>
    JSON.stringify(await mesh.passUntil(answerDoctor(coreOf(node), false)))
  const typo = await mesh.ready('typo', { ...DISPOSABLE, worlds: ['arnea'] })
  t.notMatch(await findings(typo), /run_transfers/)
  t.match(await findings(typo), /only disposable servers host arnea/)
  await mesh.depart(typo)
  await mesh.ready('match', DISPOSABLE)
  mesh.crash('match')
  await mesh.pass(12_000)
  t.match(await findings(keeper), /match is disposable, so the mesh retires it/)
})

t.test('a server that has never linked logs nobody in', async (t) => {
  const { logIn, mesh } = await network(t)
  const match = await mesh.start('match', DISPOSABLE)
  mesh.cut('match', 'keeper')
  await t.rejects(logIn(match, 'ann'), { code: 'NOT_RUNNING', message: /until it has met its mesh/ })
  mesh.heal()
  await mesh.passUntil(match.ready)
  await t.resolves(logIn(match, 'ann'))
})

t.test('a world in which only lasting servers have written holds up no save', async (t) => {
  const { logIn, mesh } = await network(t)
  const worlds = ['arena']
  ;(await mesh.ready('host', { ...MEMBER, worlds })).storage('chest', { world: 'arena' }).deposit(DIRT, 1)
  const match = await mesh.ready('match', { ...DISPOSABLE, worlds })
  mesh.crash('host')
  await t.resolves(logIn(match, 'ann'))
})

t.test('a running server that nobody has heard of keeps its saves as long as a silent one', async (t) => {
  const { keeper, logIn, mesh } = await network(t)
  await mesh.pass(120_000)
  const unheard = await mesh.start('unheard', WITHOUT_PEERS)
  mesh.cut('unheard', 'keeper')
  await logIn(unheard, 'ann')
  await t.rejects(logIn(keeper, 'ann'), { code: 'SAVE_OWNER_UNAVAILABLE' })
  await mesh.pass(180_000)
  await t.resolves(logIn(keeper, 'ann'), 'and no longer, however rarely the player tries')
})

t.test('a save waits for a deposit in a world that its server has only recognised as a retry', async (t) => {
  const { logIn, mesh } = await network(t)
  const worlds = ['arena']
  await mesh.ready('host', { ...MEMBER, worlds })
  const one = await mesh.ready('one', { ...DISPOSABLE, worlds })
  const two = await mesh.ready('two', { ...DISPOSABLE, worlds })
  const { session } = await logIn(two, 'bob')
  mesh.crash('host')
  for (const node of [one, two]) {
    node.storage('chest', { world: 'arena' }).deposit(DIRT, 10, { operationId: 'voucher' })
    await mesh.pass(300)
  }
  await t.rejects(mesh.passUntil(session.save()), { code: 'NO_LASTING_SERVER' })
})

t.test('an unknown server that has just stored a save keeps its other saves too', async (t) => {
  const { keeper, logIn, mesh } = await network(t)
  const unheard = await mesh.start('unheard', WITHOUT_PEERS)
  mesh.cut('unheard', 'keeper')
  await logIn(unheard, 'ann')
  const { session } = await logIn(unheard, 'bob', { [DIRT]: 1 })
  for (const player of ['ann', 'bob']) await t.rejects(logIn(keeper, player))
  await mesh.pass(60_000)
  session.storage('vault').insert(DIRT, 1)
  await mesh.passUntil(session.save())
  for (const player of ['bob', 'ann'])
    await t.rejects(logIn(keeper, player), { code: 'SAVE_OWNER_UNAVAILABLE' })
})
