import t from 'tap'
import type { StoredSave } from '../../src/index.js'
import { DIAMOND, inVault, Login, STEVE, twoServers } from './player.js'

t.test('a disconnect in the middle of a take saves both halves of it', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  hub.storage('vault').deposit(DIAMOND, 10)
  await mesh.pass(1_000)
  const steve = await login(game)
  let deliver = () => {}
  const taking = steve.session.run(async (scope) => {
    await game.storage('vault').withdraw(DIAMOND, 10, { mode: 'backed', scope })
    await new Promise<void>((resolve) => (deliver = resolve))
    steve.diamonds += 10
  })
  const closing = steve.session.close()
  await mesh.pass(2_000)
  t.same([inVault(game), file.diamonds], [0, 64])
  await t.rejects(
    steve.session.run(() => t.fail('runs after close')),
    { code: 'SCOPE_CLOSED' },
  )
  deliver()
  await mesh.passUntil(Promise.all([taking, closing]))
  t.equal((await login(hub)).diamonds, 74)
})

t.test('a take whose rights arrive after the logout takes nothing', async (t) => {
  await using world = await twoServers()
  const { game, hub, login, mesh } = world
  hub.storage('vault').deposit(DIAMOND, 10)
  await mesh.pass(1_000)
  const { session } = await login(game)
  const frozen = mesh.freeze('hub', 1_000)
  const late = session.storage('vault').take(DIAMOND, 10)
  const closing = session.close()
  await frozen
  const [{ amount }] = await mesh.passUntil(Promise.all([late, closing]))
  t.same([amount, inVault(game)], [0n, 10])
})

t.test('a waiting save holds back new operations, and gives up on one that never ends', async (t) => {
  await using world = await twoServers()
  const { game, login, mesh } = world
  const { session } = await login(game)
  const stuck = session.run(() => session.save())
  const refused = t.rejects(stuck, { code: 'OVERLOADED', message: /must not wait for save/ })
  await mesh.pass(100)
  let hasRun = false
  const held = session.run(() => (hasRun = true))
  await mesh.pass(100)
  t.notOk(hasRun)
  await mesh.passUntil(Promise.all([refused, held]))
  await mesh.passUntil(session.save())
})

t.test('saves are serialised and shared, and each covers what preceded its call', async (t) => {
  await using world = await twoServers()
  const { file, game, login, mesh } = world
  const steve = await login(game)
  const saves = Array.from({ length: 50 }, () => {
    steve.deposit(1)
    return steve.session.save()
  })
  await mesh.passUntil(Promise.all(saves))
  t.same([file.diamonds, file.writes], [14, 2])
})

t.test('writes that fail, before or after storing the save, leave it valid', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  let mode: 'works' | 'stores and throws' | 'throws' = 'works'
  const steve = await login(game, {
    write: (save, { replaces }) => {
      t.equal(replaces, file.stored?.mark ?? null)
      if (mode !== 'throws') file.stored = save
      if (mode !== 'works') throw new Error('timeout')
    },
  })
  for (let attempt = 0; attempt < 20; attempt++) {
    mode = attempt === 0 ? 'stores and throws' : 'throws'
    steve.deposit(1)
    await t.rejects(mesh.passUntil(steve.session.save()), /timeout/)
  }
  await t.rejects(mesh.passUntil(steve.session.close()), /timeout/)
  const after = await login(hub)
  await mesh.pass(1_000)
  t.same([after.diamonds, inVault(hub)], [63, 1])
})

t.test('a damaged save is refused and nothing changes', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  const steve = await login(game)
  steve.deposit(10)
  const mark = file.stored!.mark!
  let ofAlex: unknown
  await mesh.passUntil(
    hub.saves.open(
      { player: 'alex' },
      { ...steve.callbacks, read: () => undefined, apply() {}, write: (save) => (ofAlex = save) },
    ),
  )
  const damaged: [unknown, RegExp][] = [
    [{ state: 64, mark: mark.slice(0, -1) }, /truncated or altered/],
    [{ state: 64, mark: mark.replace('open', 'closed') }, /truncated or altered/],
    [{ state: 64, mark: 7 }, /truncated or altered/],
    [{ state: 64 }, /has no mark/],
    [{ mark }, /must return/],
    [null, /must return/],
    [ofAlex, /belongs to player:alex/],
    [{ state: 64, mark: hub.checkpoints.begin(STEVE).mark }, /node\.checkpoints/],
  ]
  const apply = () => t.fail('applied')
  for (const [stored, message] of damaged)
    await t.rejects(login(hub, { apply, read: () => stored as StoredSave<number> }), {
      code: 'SAVE_DAMAGED',
      message,
    })
  await t.rejects(login(hub, { apply, read: () => JSON.parse('{"sta') }), {
    code: 'SAVE_DAMAGED',
    message: /SyntaxError/,
  })
  t.same([file.writes, inVault(game), steve.session.signal.aborted], [1, 10, false])
})

t.test('a save from before the game used sessions is adopted', async (t) => {
  await using world = await twoServers()
  world.file.stored = { state: 7, mark: null }
  t.equal((await world.login(world.game)).diamonds, 7)
  t.type(world.file.stored.mark, 'string')
})

t.test('bad options are refused by name', async (t) => {
  await using world = await twoServers()
  const { game, login } = world
  const invalid = (message: RegExp) => ({ code: 'INVALID_ARGUMENT', message })
  await t.rejects(login(game, { inventory: undefined as never }), invalid(/inventory is missing/))
  await t.rejects(login(game, { comparesAndSwaps: false }), invalid(/must compare and swap.*\{ from \}/))
  for (const name of ['correct', 'refuseMissing', 'refuseOutdated'])
    await t.rejects(
      login(game, { [name]: true }),
      invalid(new RegExp(`${name}; this option no longer exists[^;]*; remove it$`)),
    )
  await t.rejects(login(game, { timeoutMs: -1 }), invalid(/timeoutMs/))
  await t.rejects(login(game, { accept: true as never }), invalid(/accept/))
  await t.rejects(login(game, { snapshot: (async () => 1) as never }), invalid(/synchronously/))
  const { session } = await login(game)
  const both = { scope: [session.scope, { world: 'overworld' }] }
  t.throws(() => game.storage('vault').deposit(DIAMOND, 1, both), invalid(/only scope/))
})

t.test('an abort ends the wait for the former server', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  await login(game)
  mesh.crash('game')
  const abort = new AbortController()
  const refused = t.rejects(new Login(hub, file).open({ signal: abort.signal }), { code: 'ABORTED' })
  await mesh.pass(500)
  abort.abort()
  await refused
  t.equal(file.writes, 1)
})

t.test('an abort ends a read that hangs, and the scope can be opened again', async (t) => {
  await using world = await twoServers()
  const abort = new AbortController()
  const opening = new Login(world.game, world.file).open({
    read: () => new Promise(() => {}),
    signal: abort.signal,
  })
  abort.abort()
  await t.rejects(opening, { code: 'ABORTED' })
  t.equal((await world.login(world.game)).diamonds, 64)
})

t.test('the scope that a run has got is refused once its session has ended', async (t) => {
  await using world = await twoServers()
  const { game, login } = world
  const scope = await (await login(game)).session.run((given) => given)
  await login(game)
  t.throws(() => game.storage('vault').deposit(DIAMOND, 1, { scope }), { code: 'SCOPE_CLOSED' })
})

t.test('a second login on the same server replaces the first', async (t) => {
  await using world = await twoServers()
  const first = await world.login(world.game)
  first.deposit(10)
  const second = await world.login(world.game)
  t.same([first.session.signal.aborted, second.diamonds, inVault(world.game)], [true, 54, 10])
})

t.test('closeAll saves every session, and so does a stop', async (t) => {
  await using world = await twoServers()
  const { file, game, hub, login, mesh } = world
  ;(await login(game)).deposit(10)
  await mesh.passUntil(game.saves.closeAll())
  await mesh.passUntil(game.stop())
  const steve = await login(hub)
  steve.deposit(10)
  await mesh.passUntil(hub.stop())
  t.match(steve.session.signal.reason, { code: 'NOT_RUNNING' })
  await steve.session.close()
  t.equal(file.diamonds, 44)
})
