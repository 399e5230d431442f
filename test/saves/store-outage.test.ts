import t from 'tap'
import {
  ConflictError,
  type MeshNode,
  memorySaves,
  SaveCallbackError,
  type SaveUnverifiableError,
} from '../../src/index.js'
import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import { GameCallbacks } from '../../src/saves/session/game-callbacks.js'
import {
  MAX_PENDING_CHARACTERS,
  MAX_PENDING_LOGOUTS,
  PendingLogouts,
} from '../../src/saves/writing/pending-logouts.js'
import { fillDisk } from '../items/fill-disk.js'
import { EMERALD } from './carrier.js'
import { type Mode, recommendedNetwork } from './database.js'
import { DIAMOND, inVault } from './player.js'

const WITHOUT_TAKE_OVER = { takeOverAfterMs: undefined, takeOverSilentAfterMs: undefined }

for (const mode of ['away', 'read-only'] as const)
  t.test(
    `a logout is stored after the store was ${mode} for five minutes, while the player kept trying`,
    async (t) => {
      await using world = await recommendedNetwork()
      const { database, lobby, login, mesh, mine } = world
      const first = await login(mine, 'steve')
      database.mode = mode
      first.bag.items = { [EMERALD]: 1 }
      await t.rejects(mesh.passUntil(first.session.close()), { code: 'SAVE_CALLBACK_FAILED' })
      for (const node of [lobby, mine, lobby, mine, lobby]) {
        await t.rejects(login(node, 'steve'), { code: /^SAVE_(CALLBACK_FAILED|OWNER_UNAVAILABLE)$/ })
        await mesh.pass(50_000)
      }
      t.equal(mine.saves.status.backlog().failing, 1)
      database.recover()
      await mesh.pass(1_000)
      t.same(mine.saves.unreconciled(), [])
      t.same((await login(lobby, 'steve')).bag.items, { [EMERALD]: 1 })
    },
  )

for (const [mode, next] of [
  ['refusing', 'mine'],
  ['refusing', 'lobby'],
  ['away', 'lobby'],
  ['silent', 'lobby'],
] as const)
  t.test(
    `without take-over, a last save whose store stays ${mode} gives way to a login on ${next}`,
    async (t) => {
      await using world = await recommendedNetwork()
      const { database, login, mesh, mine, warnings } = world
      const connection = {}
      const first = await login(mine, 'steve', { ...database.of('steve', connection), ...WITHOUT_TAKE_OVER })
      Object.assign(connection, { mode })
      first.vault.insert(DIAMOND, 4)
      first.session.save().catch(() => undefined)
      await mesh.pass(300)
      first.bag.items[DIAMOND] = 50
      await t.rejects(mesh.passUntil(first.session.close(), { timeoutMs: 100_000 }))
      await mesh.pass(60_000)
      const timeoutMs = mode === 'refusing' ? 5_000 : 100_000
      const second = await login(world[next], 'steve', { ...WITHOUT_TAKE_OVER, timeoutMs })
      t.same([second.diamonds(), inVault(mine)], [64, 0])
      t.equal(warnings.filter((text) => text.endsWith('may exist twice: 10 minecraft:diamond')).length, 1)
    },
  )

t.test('one odd error at the end of an outage does not give a logout up', async (t) => {
  await using world = await recommendedNetwork()
  const { database, login, mesh, mine, open } = world
  const first = await login(mine, 'steve')
  database.mode = 'away'
  first.bag.items = { [EMERALD]: 1 }
  await t.rejects(mesh.passUntil(first.session.close()))
  database.mode = 'refusing'
  const opening = open(mine, 'steve')
  await mesh.pass(3_000)
  database.recover()
  t.same((await mesh.passUntil(opening)).bag.items, { [EMERALD]: 1 })
})

t.test(
  'a login that could not take a save over from a read-only store waits for its owner anew',
  async (t) => {
    await using world = await recommendedNetwork()
    const { database, lobby, login, mesh, mine, open } = world
    const connection: { mode?: Mode } = {}
    const first = await login(mine, 'steve', database.of('steve', connection))
    database.mode = connection.mode = 'read-only'
    first.bag.items = { [EMERALD]: 1 }
    await t.rejects(login(lobby, 'steve', { timeoutMs: 70_000 }), { code: 'SAVE_CALLBACK_FAILED' })
    database.recover()
    const opening = open(lobby, 'steve')
    await mesh.pass(5_000)
    connection.mode = 'up'
    t.same((await mesh.passUntil(opening)).bag.items, { [EMERALD]: 1 })
  },
)

for (const fate of ['deleted', 'restored'])
  t.test(`a held logout whose save is ${fate} meanwhile is not written, and a stop reports it`, async (t) => {
    await using world = await recommendedNetwork()
    const { database, lobby, login, mesh, mine } = world
    await mesh.passUntil((await login(lobby, 'steve')).session.close())
    const backup = database.rows.get('steve')!
    await mesh.passUntil((await login(lobby, 'steve')).session.close())
    const { session } = await login(mine, 'steve')
    database.mode = 'read-only'
    await t.rejects(mesh.passUntil(session.close()))
    await mesh.pass(10_000)
    if (fate === 'deleted') database.rows.delete('steve')
    else database.rows.set('steve', backup)
    database.recover()
    await mesh.pass(2_000)
    t.equal(database.rows.get('steve'), fate === 'deleted' ? undefined : backup)
    t.same((await mesh.passUntil(mine.stop())).unsaved, [{ player: 'steve' }])
  })

for (const [fate, outcome, diamonds] of [
  ['refused', 'SCOPE_CLOSED', 64],
  ['stored without an answer', 'stored', 24],
  ['stored late, so that its repetition is refused', 'stored', 24],
] as const)
  t.test(`a logout is ${fate}, and the next save does not carry its mark`, async (t) => {
    await using world = await recommendedNetwork()
    const { hub, lobby, login, mesh, mine } = world
    const store = memorySaves().of('steve')
    const options = { ...store, takeOverSilentAfterMs: undefined, callbackTimeoutMs: 100_000 }
    const connectionLost = new SaveCallbackError('the connection is lost')
    let answer = () => {}
    const answered = new Promise<void>((resolve) => (answer = resolve))
    let copies = 0
    const write: typeof options.write = async (save, context) => {
      if (!parseSaveMark(save.mark)?.isClean) return store.write(save, context)
      const losesFirstCopy = fate.startsWith('stored late')
      if (losesFirstCopy && ++copies === 1) throw connectionLost
      if (fate !== 'refused') await store.write(save, context)
      await answered
      if (fate === 'stored without an answer') throw connectionLost
      await store.write(save, context)
    }
    const first = await login(mine, 'steve', { ...options, write })
    for (const other of ['lobby', 'hub']) mesh.cut('mine', other)
    first.bag.items[DIAMOND] = 24
    const closing = first.session.close().then(
      () => 'stored',
      ({ code }) => code,
    )
    await mesh.pass(1_000)
    const second = await login(lobby, 'steve', options)
    await mesh.pass(10_000)
    await mesh.passUntil(hub.members.retire(['mine']))
    await mesh.pass(5_000)
    t.same([second.diamonds(), second.session.awaitedServers], [diamonds, []])
    answer()
    t.equal(await mesh.passUntil(closing), outcome)
    t.equal(mine.saves.status.backlog().outdated !== undefined, outcome !== 'stored')
  })

t.test('a logout that lands after an outage is stored, although a new attempt is refused', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mesh, mine } = world
  const store = database.of('steve')
  const connection: { mode?: Mode } = {}
  let landLate: (() => unknown) | undefined
  let opening: ReturnType<typeof world.open> | undefined
  const write: typeof store.write = async (save, context) => {
    if (!parseSaveMark(save.mark)?.isClean) return store.write(save, context)
    if (!landLate) {
      landLate = () => store.write(save, context)
      connection.mode = 'away'
      throw new SaveCallbackError('the connection is lost')
    }
    await landLate()
    opening = world.open(lobby, 'steve')
    await opening
    throw new ConflictError('the save has been replaced')
  }
  const first = await login(mine, 'steve', { ...database.of('steve', connection), write })
  first.bag.items[DIAMOND] = 24
  await t.rejects(mesh.passUntil(first.session.close()), { code: 'SAVE_CALLBACK_FAILED' })
  await mesh.pass(10_000)
  connection.mode = 'up'
  await mesh.pass(5_000)
  t.equal((await opening)?.diamonds(), 24)
  t.same((await mesh.passUntil(mine.stop())).unsaved, [])
})

t.test('a logout that lands between two attempts is not undone', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mesh, mine } = world
  const store = database.of('steve')
  let readsLeft = Number.POSITIVE_INFINITY
  let landLate: (() => unknown) | undefined
  const first = await login(mine, 'steve', {
    ...WITHOUT_TAKE_OVER,
    read(context) {
      if (readsLeft === 0) throw new Error('connection refused')
      readsLeft -= 1
      return store.read(context)
    },
    write(...[save, context]: Parameters<typeof store.write>) {
      if (!parseSaveMark(save.mark)?.isClean) return store.write(save, context)
      landLate = () => store.write(save, context)
      readsLeft = 0
      throw new SaveCallbackError('the connection is lost')
    },
  })
  first.vault.insert(DIAMOND, 40)
  await t.rejects(mesh.passUntil(first.session.close()), { code: 'SAVE_CALLBACK_FAILED' })
  await mesh.pass(10_000)
  readsLeft = 1
  await mesh.pass(2_000)
  await landLate!()
  const second = await login(lobby, 'steve', WITHOUT_TAKE_OVER)
  readsLeft = Number.POSITIVE_INFINITY
  await mesh.pass(10_000)
  t.same([second.diamonds(), inVault(lobby)], [24, 40])
})

t.test('an owner that has the player again still says that a restored save is outdated', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mine } = world
  await login(mine, 'steve')
  const backup = database.rows.get('steve')!
  await login(mine, 'steve')
  database.rows.set('steve', backup)
  await t.rejects(login(lobby, 'steve'), { code: 'SAVE_UNVERIFIABLE' })
})

t.test('a stop that loses a logout names the items, and is not taken for a clean one', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mesh, mine, warnings } = world
  const first = await login(mine, 'steve')
  database.mode = 'away'
  first.bag.items[DIAMOND] = 24
  first.session.close().catch(() => undefined)
  await t.rejects(login(mine, 'steve'), { code: 'SAVE_CALLBACK_FAILED' })
  await mesh.passUntil(mine.stop())
  await mesh.pass(20_000)
  t.equal(warnings.filter((text) => text.endsWith('may exist twice: 40 minecraft:diamond')).length, 1)
  t.equal(lobby.members.list().find(({ serverId }) => serverId === 'mine')?.status, 'dead')
})

t.test('a session whose save is restored under it ends, and doctor says so', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mesh, mine } = world
  await login(lobby, 'steve')
  const backup = database.rows.get('steve')!
  const { session } = await login(mine, 'steve')
  database.rows.set('steve', backup)
  await t.rejects(mesh.passUntil(session.save()), { code: 'SCOPE_CLOSED', message: /store was restored/ })
  t.match(mine.saves.status.backlog().outdated, /player:steve .* doubled or lost$/)
})

t.test('a logout waits for a full disk', async (t) => {
  await using world = await recommendedNetwork()
  const { lobby, login, mesh, mine } = world
  const discard = () => {
    first.bag.items = {}
  }
  const first = await login(mine, 'steve', { onSaveFailed: discard })
  fillDisk(mine)
  await t.rejects(mesh.passUntil(mine.storage('shop').deposit(EMERALD, 1).durable))
  first.bag.items = { [EMERALD]: 1 }
  await t.rejects(mesh.passUntil(first.session.close()), { code: 'DISK_FULL' })
  await mesh.pass(40_000)
  fillDisk(mine, false)
  await mesh.pass(5_000)
  t.same((await login(lobby, 'steve')).bag.items, { [EMERALD]: 1 })
})

t.test('a stalled write that was given up keeps a login waiting unless that can fence it', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mesh, mine } = world
  const first = await login(mine, 'steve', WITHOUT_TAKE_OVER)
  database.mode = 'queueing'
  first.vault.insert(DIAMOND, 64)
  // A game in another process has no way to fence a save.
  const withoutFence = t.intercept(GameCallbacks.prototype, 'swapMark', { get: () => undefined })
  await t.rejects(login(lobby, 'steve', { ...WITHOUT_TAKE_OVER, timeoutMs: 110_000 }), {
    message: /may still land/,
  })
  withoutFence.restore()
  database.recover()
  await mesh.pass(1_000)
  t.same([(await login(lobby, 'steve', WITHOUT_TAKE_OVER)).diamonds(), inVault(lobby)], [0, 64])
})

t.test('held logouts are bounded in number and size, and free their places', async (t) => {
  const held = new PendingLogouts()
  const free = held.reserve(MAX_PENDING_CHARACTERS)!
  t.equal(held.reserve(1), undefined)
  free()
  const places = Array.from({ length: MAX_PENDING_LOGOUTS + 1 }, () => held.reserve(1))
  t.equal(places.indexOf(undefined), MAX_PENDING_LOGOUTS)
  places[0]!()
  t.type(held.reserve(1), 'function')
})

for (const next of ['lobby', 'mine'] as const)
  for (const options of [{}, WITHOUT_TAKE_OVER])
    t.test(`a write that outlives its server does not win against the undo, on ${next}`, async (t) => {
      await using world = await recommendedNetwork()
      const { database, lobby, login, mesh, open, start } = world
      const first = await login(world.mine, 'steve', options)
      database.mode = 'queueing'
      first.vault.insert(DIAMOND, 64)
      void first.session.save()
      await mesh.pass(500)
      mesh.crash('mine')
      const servers: Record<string, MeshNode> = { lobby, mine: await start('mine') }
      await mesh.pass(5_000)
      const opening = open(servers[next]!, 'steve', options)
      await mesh.pass(1_000)
      database.recover()
      const second = await mesh.passUntil(opening)
      await mesh.pass(5_000)
      t.same([second.diamonds(), inVault(lobby)], [0, 64])
    })

t.test('a move costs one write, and no read', async (t) => {
  await using world = await recommendedNetwork()
  const { database, login, mesh, mine } = world
  const { vault } = await login(mine, 'steve')
  Object.assign(database.calls, { reads: 0, writes: 0 })
  for (let move = 0; move < 10; move++) {
    vault.insert(DIAMOND, 1)
    await mesh.pass(400)
  }
  t.same(database.calls, { reads: 0, writes: 10 })
})

/** The store alone is restored to a save that was open, and that lacks an insertion. */
async function restoredOpenSave() {
  const world = await recommendedNetwork()
  const first = await world.login(world.mine, 'steve')
  const backup = world.database.rows.get('steve')!
  first.vault.insert(DIAMOND, 64)
  await world.mesh.passUntil(first.session.close())
  world.database.rows.set('steve', backup)
  return { ...world, backup }
}

for (const next of ['lobby', 'mine'] as const)
  t.test(
    `an outdated open save is refused on ${next}, until either form of its mark is accepted`,
    async (t) => {
      await using world = await restoredOpenSave()
      const error: SaveUnverifiableError = await world.login(world[next], 'steve').catch((thrown) => thrown)
      t.equal(error.code, 'SAVE_UNVERIFIABLE')
      await t.rejects(world.login(world[next], 'steve'), { code: 'SAVE_UNVERIFIABLE' })
      const accept = next === 'mine' ? error.mark : world.backup.mark!
      t.equal((await world.login(world[next], 'steve', { accept })).diamonds(), 64)
    },
  )

t.test('an outdated save that was taken over is refused once its owner is back', async (t) => {
  await using world = await restoredOpenSave()
  const { hub, lobby, login, mesh, start } = world
  await mesh.pass(1_000)
  mesh.crash('mine')
  const { session } = await login(lobby, 'steve')
  const mine = await start('mine')
  await mesh.pass(10_000)
  t.equal(session.signal.reason.code, 'SAVE_UNVERIFIABLE')
  for (const node of [hub, mine]) await t.rejects(login(node, 'steve'), { code: 'SAVE_UNVERIFIABLE' })
  const accepted = await login(hub, 'steve', { accept: session.signal.reason.mark })
  t.same(accepted.session.awaitedServers, [])
})

t.test('the server that has replaced an open save refuses its copy while the owner is away', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mesh, mine } = world
  await login(mine, 'steve')
  const backup = database.rows.get('steve')!
  await mesh.pass(1_000)
  mesh.crash('mine')
  await mesh.passUntil((await login(lobby, 'steve')).session.close())
  database.rows.set('steve', backup)
  await t.rejects(login(lobby, 'steve'), { code: 'SAVE_UNVERIFIABLE' })
  t.equal(database.rows.get('steve'), backup)
})
