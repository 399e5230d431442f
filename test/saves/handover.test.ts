import t from 'tap'
import type { MeshNode, WithdrawalCase } from '../../src/index.js'
import { withoutWithholding } from '../node/unprotected-peer.js'
import { withoutTallies } from './carrier.js'
import { DIAMOND, inVault, Login, STEVE, twoServers } from './player.js'

t.test('a first login is saved before the player can act', async (t) => {
  await using world = await twoServers()
  const steve = await world.login(world.game)
  t.equal(world.file.diamonds, 64)
  t.same(steve.session.scope, STEVE)
  t.same(steve.corrections, [])
})

t.test('a clean logout needs no contact with the former server', async (t) => {
  await using world = await twoServers()
  const { game, hub, login, mesh } = world
  const before = await login(game)
  before.deposit(10)
  await mesh.passUntil(before.session.close())
  await mesh.pass(1_000)
  mesh.crash('game')
  const after = await login(hub)
  t.same([after.diamonds, inVault(hub)], [54, 10])
})

t.test(
  'after a crash the player logs in elsewhere, waits for the former server, and has 64 diamonds',
  async (t) => {
    await using world = await twoServers()
    const { file, game, hub, login, mesh } = world
    await mesh.passUntil((await login(game)).deposit(64).reached('STRONG'))
    mesh.crash('game')
    const stale = file.stored!
    const waiting = {
      code: 'SAVE_OWNER_UNAVAILABLE',
      retryable: true,
      serverId: 'game',
      reason: 'unreachable',
    }
    await t.rejects(login(hub), waiting)
    await t.rejects(login(hub, { accept: stale.mark! }), waiting, 'silence is no reason to accept a save')
    t.equal(file.stored, stale)
    await mesh.start('game')
    const after = await login(hub)
    await mesh.pass(1_000)
    t.same([after.diamonds, inVault(hub), after.corrections], [64, 0, []])
    mesh.crash('game')
    const restarted = await mesh.start('game')
    t.throws(() => restarted.storage('vault').deposit(DIAMOND, 1, { scope: STEVE }), { code: 'SCOPE_CLOSED' })
    t.throws(() => restarted.checkpoints.begin(STEVE), { code: 'CONFLICT' })
  },
)

t.test('after a crash the player returns to the same server', async (t) => {
  await using world = await twoServers()
  const { game, login, mesh } = world
  const before = await login(game)
  before.deposit(4)
  await mesh.passUntil(before.session.save())
  await mesh.passUntil(before.deposit(10).durable)
  mesh.crash('game', { losePower: true })
  const restarted = await mesh.start('game')
  const after = await login(restarted)
  t.same([after.diamonds, inVault(restarted)], [60, 4])
})

t.test('a login elsewhere closes a live session with a last save, and fences it', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  const before = await login(game)
  before.deposit(10)
  const after = await login(hub)
  t.match(before.session.signal.reason, { code: 'SCOPE_CLOSED', message: /hub is opening/ })
  const { writes } = file
  t.throws(() => before.deposit(1), { code: 'SCOPE_CLOSED' })
  t.throws(() => game.storage('vault').tryWithdraw(DIAMOND, 1, { scope: STEVE }), { code: 'SCOPE_CLOSED' })
  t.throws(() => game.storage('vault').batch([{ item: DIAMOND, deposit: 1 }], { scope: STEVE }), {
    code: 'SCOPE_CLOSED',
  })
  await t.rejects(before.session.save(), { code: 'SCOPE_CLOSED' })
  await before.session.close()
  await mesh.pass(1_000)
  t.same([after.diamonds, inVault(hub), file.writes], [54, 10, writes])
  await login(game)
  t.throws(() => before.deposit(1), { code: 'SCOPE_CLOSED' }, 'a later session does not revive the old scope')
})

t.test('a write that is in flight lands before the save is handed over', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login } = world
  let isSlow = false
  let land = () => {}
  const before = await login(game, {
    write: async (save) => {
      if (isSlow) await new Promise<void>((resolve) => (land = resolve))
      file.stored = save
    },
  })
  before.deposit(10)
  isSlow = true
  const saving = before.session.save()
  await t.rejects(login(hub), { code: 'SAVE_OWNER_UNAVAILABLE', reason: 'busy' })
  isSlow = false
  land()
  await saving
  t.same([(await login(hub)).diamonds, inVault(hub)], [54, 10])
})

t.test('what cannot be undone is corrected once, however often the handover is interrupted', async (t) => {
  await using world = await twoServers()
  const { game, hub, login, mesh } = world
  withoutWithholding(game)
  await mesh.passUntil((await login(game)).deposit(64).reached('STRONG'))
  await mesh.passUntil(hub.storage('vault').withdraw(DIAMOND, 20, { mode: 'backed' }))
  mesh.crash('game')
  await mesh.start('game')
  await t.rejects(login(hub, { apply: () => Promise.reject(new Error('out of memory')) }), /out of memory/)
  // These would let a second reconciliation undo more than the first.
  hub.storage('vault').deposit(DIAMOND, 20)
  await mesh.pass(1_000)
  mesh.crash('game', { losePower: true })
  await mesh.start('game')
  const after = await login(hub)
  t.match(after.corrections, [{ amount: -20n, item: DIAMOND, text: DIAMOND, by: 'steve', storage: 'vault' }])
  t.same([after.diamonds, inVault(hub)], [44, 20])
  mesh.crash('hub')
  const again = await login(await mesh.start('hub'))
  t.same([again.diamonds, again.corrections], [44, []])
})

t.test('many corrections arrive in pages, with the texts of large items', async (t) => {
  await using world = await twoServers()
  const { game, hub, login, mesh } = world
  withoutWithholding(game)
  const { scope } = (await login(game)).session
  const book = game.item(`written_book[custom_data={text:"${'x'.repeat(200_000)}"}]`)
  const items = [book, ...Array.from({ length: 600 }, (_, number) => game.item(`test:item_${number}`))]
  for (const item of items) {
    game.storage('vault').deposit(item, 1, { scope })
    game.storage('vault').tryWithdraw(item, 1)
  }
  await mesh.pass(5 * 60_000)
  mesh.crash('game')
  await mesh.start('game')
  const { corrections } = await login(hub)
  t.ok(
    corrections.every(
      ({ amount, item, text }, at) => amount === -1n && item === items[at]!.key && text === items[at]!.text,
    ),
  )
  t.equal(corrections.length, items.length)
})

t.test('the save of a retired server without tallies is opened only when it is accepted', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  withoutTallies(game)
  await mesh.start('third')
  await mesh.pass(20_000)
  await mesh.passUntil((await login(game)).deposit(10).reached('STRONG'))
  mesh.crash('game')
  await mesh.pass(30_000)
  await mesh.passUntil(hub.members.retire(['game']))
  const mark = file.stored!.mark!
  const retired = { code: 'SAVE_OWNER_RETIRED', retryable: false, serverId: 'game', mark }
  await t.rejects(login(hub), retired)
  await t.rejects(login(hub, { accept: 'another mark' }), retired)
  t.equal((await login(hub, { accept: mark })).diamonds, 64)
})

t.test('an outdated save cannot be verified, and is opened only when it is accepted', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  const before = await login(game)
  const backup = file.stored!
  before.deposit(10)
  await mesh.passUntil(before.session.close())
  file.stored = backup
  await t.rejects(login(hub), { code: 'SAVE_UNVERIFIABLE', serverId: 'game' })
  t.equal((await login(hub, { accept: backup.mark! })).diamonds, 64)
})

t.test('the save of a server that the mesh does not know waits, or is accepted', async (t) => {
  await using world = await twoServers()
  const stranger = await world.mesh.start('stranger', { peers: [], found: true })
  await world.login(stranger)
  await t.rejects(world.login(world.hub), { code: 'SAVE_OWNER_UNAVAILABLE', reason: 'unknown' })
  t.equal((await world.login(world.hub, { accept: world.file.stored!.mark! })).diamonds, 64)
})

t.test('of two servers that open one save at once, the slower one is refused', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  let land = () => {}
  const { write } = new Login(hub, file).callbacks
  const slow = new Login(hub, file).open({
    write: (...call) => new Promise<void>((resolve) => (land = resolve)).then(() => write(...call)),
  })
  await mesh.pass(1_000)
  const winner = await login(game)
  winner.deposit(10)
  land()
  await t.rejects(mesh.passUntil(slow), { code: 'SCOPE_CLOSED', message: /game has opened the save/ })
  await mesh.passUntil(winner.session.save())
  await mesh.pass(1_000)
  t.same([file.diamonds, inVault(hub)], [54, 10])
})

/** Steve takes 10 diamonds during a split, which somebody on the hub has taken as well. */
async function overdraw(world: Awaited<ReturnType<typeof twoServers>>): Promise<Login> {
  const { game, hub, login, mesh } = world
  hub.storage('vault').deposit(DIAMOND, 10)
  await mesh.pass(5_000)
  const steve = await login(game)
  mesh.cut('hub', 'game')
  hub.storage('vault').tryWithdraw(DIAMOND, 10)
  game.storage('vault').withdrawNow(DIAMOND, 10, {
    scope: steve.session.scope,
    by: 'steve',
    operationId: 'click-1',
    mode: 'optimistic',
  })
  steve.diamonds += 10
  return steve
}

function takeBack(node: MeshNode, login: Login): WithdrawalCase[] {
  const seen: WithdrawalCase[] = []
  node.on('compensated', (lost) => {
    seen.push(lost)
    if (!login.session.signal.aborted && node.withdrawals.acknowledge(lost.id))
      login.diamonds -= Number(lost.amount)
  })
  return seen
}

t.test('a compensation after the logout reaches the player on the next server', async (t) => {
  await using world = await twoServers()
  const { game, hub, login, mesh } = world
  const steve = await overdraw(world)
  const seen = takeBack(game, steve)
  await mesh.passUntil(steve.session.close())
  await t.rejects(login(hub), { code: 'SAVE_OWNER_UNAVAILABLE' })
  mesh.heal()
  await mesh.pass(30_000)
  t.match(seen, [{ by: 'steve', scope: STEVE, operationId: 'click-1' }])
  mesh.crash('game')
  const restarted = await mesh.start('game')
  t.match(restarted.withdrawals.compensations(), [{ by: 'steve', scope: STEVE, operationId: 'click-1' }])
  t.equal((await login(hub)).diamonds, 64)
  t.same(restarted.withdrawals.compensations(), [])
})

for (const saves of ['never', 'before', 'before and after'] as const) {
  t.test(`an acknowledged compensation counts once; the player is saved: ${saves}`, async (t) => {
    await using world = await twoServers()
    const { game, hub, login, mesh } = world
    const steve = await overdraw(world)
    takeBack(game, steve)
    if (saves !== 'never') await mesh.passUntil(steve.session.save())
    mesh.heal()
    await mesh.pass(30_000)
    t.equal(steve.diamonds, 64)
    if (saves === 'before and after') await mesh.passUntil(steve.session.save())
    mesh.crash('game')
    await mesh.start('game')
    t.same([(await login(hub)).diamonds, inVault(hub)], [64, 0])
  })
}
