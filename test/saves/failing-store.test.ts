import t from 'tap'
import { pause } from '../../src/base/util/deadline.js'
import type { CheckpointScope, NewSave, SaveCallContext, SessionOptions } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { TestMesh } from '../../src/testing.js'
import { Bag, carrierOnTwoServers, type Items, type Row, warningsOf } from './carrier.js'
import { DIAMOND, inVault, Login, SaveFile, STEVE } from './player.js'

const never = () => new Promise<never>(() => {})
const QUICK = { callbackTimeoutMs: 1_000, timeoutMs: 2_000 }

/** A store whose next write can be held back before or after it takes effect. */
function stallable(row: Row) {
  const control = {
    stall: undefined as 'before' | 'after' | undefined,
    resume: () => {},
  }
  const write: SessionOptions<Items>['write'] = async (save, { replaces }) => {
    const { stall } = control
    control.stall = undefined
    const wait = () =>
      new Promise<void>((resolve) => {
        control.resume = resolve
      })
    if (stall === 'before') await wait()
    if ((row.stored?.mark ?? null) !== replaces) throw new Error('outdated')
    row.stored = save as never
    if (stall === 'after') await wait()
  }
  return { control, options: { ...QUICK, write } }
}

t.test('a read that fails or stalls fails its step, and the save is not overwritten', async (t) => {
  await using world = await carrierOnTwoServers()
  const { hub, login, mesh, row } = world
  const failed = { code: 'SAVE_CALLBACK_FAILED', retryable: true }
  await t.rejects(login(hub, { read: () => Promise.reject(new Error('connection lost')) }), failed)
  let context: SaveCallContext | undefined
  const stalling = (given: SaveCallContext) => {
    context = given
    return never()
  }
  await t.rejects(login(hub, { ...QUICK, read: stalling }), failed)
  t.ok(context?.signal.aborted)
  let finish = () => {}
  const apply = () => new Promise<void>((resolve) => (finish = resolve))
  await t.rejects(login(hub, { ...QUICK, apply }), { ...failed, message: /apply\(\) .* 1000 ms/ })
  await t.rejects(
    login(hub, QUICK),
    { code: 'OVERLOADED' },
    'the late apply could overwrite the next session',
  )
  finish()
  let failures = 0
  const read = () => (failures-- > 0 ? Promise.reject(new Error('connection lost')) : (row.stored as never))
  const { session, vault } = await login(hub, { read })
  vault.insert('diamond', 4)
  failures = 3
  await mesh.passUntil(session.close())
  t.same(row.stored?.state.state, { [DIAMOND]: 60 }, 'the last save outlasts a short outage')
})

t.test('a store that compares and swaps gets past a stalled write', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, row } = world
  const { control, options } = stallable(row)
  const { session, vault } = await login(game, options)
  vault.insert('diamond', 10)
  control.stall = 'before'
  await t.rejects(mesh.passUntil(session.save()), { code: 'SAVE_WRITE_STALLED' })
  vault.insert('diamond', 5)
  const { bag } = await login(hub)
  control.resume()
  await mesh.pass(1_000)
  t.same([bag.items, row.stored?.state.state, inVault(hub)], [{ [DIAMOND]: 49 }, { [DIAMOND]: 49 }, 15])
})

t.test('a last save that was stored without an answer is not undone when the player moves on', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, row } = world
  const { control, options } = stallable(row)
  const { session, vault } = await login(game, options)
  vault.insert('diamond', 10)
  control.stall = 'after'
  const closing = t.rejects(session.close(), { code: 'SAVE_WRITE_STALLED' })
  await mesh.pass(200)
  const { bag } = await login(hub)
  await mesh.pass(10_000)
  await closing
  t.same([bag.items, inVault(hub), game.saves.unreconciled()], [{ [DIAMOND]: 54 }, 10, []])
})

t.test('a long outage does not push out the mark of a save whose write seemed to fail', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, row } = world
  let isDown = false
  const { vault } = await login(game, {
    autosaveMs: 100,
    read: () => (isDown ? Promise.reject(new Error('down')) : (row.stored as never)),
    write(save) {
      isDown = row.stored !== undefined
      row.stored = save as never
      if (isDown) throw new Error('the answer was lost')
    },
  })
  vault.insert('diamond', 10)
  await mesh.pass(10_000)
  mesh.crash('game')
  await mesh.start('game')
  t.same([(await login(hub)).bag.items, inVault(hub)], [{ [DIAMOND]: 54 }, 10])
})

t.test('an autosave writes only changes, and reports a series of failures once', async (t) => {
  await using world = await carrierOnTwoServers()
  const { login, mesh, row } = world
  const { logger, warnings } = warningsOf()
  const { bag, session, vault } = await login(await mesh.start('third', { logger }), { autosaveMs: 1_000 })
  await mesh.pass(5_000)
  t.equal(row.writes, 1)
  bag.items[DIAMOND] = 70
  await mesh.pass(5_000)
  t.equal(row.writes, 2)
  vault.insert('diamond', 6)
  bag.items[DIAMOND] = 70
  await mesh.pass(5_000)
  t.equal(row.writes, 3, 'an equal state after a move is a change')
  bag.items[DIAMOND] = Number.NaN
  await mesh.pass(5_000)
  t.equal(warnings.filter((line) => /an autosave of player:steve failed.*NaN/.test(line)).length, 1)
  bag.items[DIAMOND] = 70
  await mesh.passUntil(session.close())
  await mesh.pass(5_000)
  t.equal(row.writes, 4)
})

t.test('a node that is disposed of saves its players, who can then log in elsewhere', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, optionsFor } = world
  const { bag, vault } = await login(game)
  vault.insert('diamond', 10)
  const late = game.saves.open({ player: 'alex' }, { ...optionsFor(bag), read: never })
  await Promise.all([t.rejects(late, { code: 'NOT_RUNNING' }), mesh.passUntil(game[Symbol.asyncDispose]())])
  t.same([(await login(hub)).bag.items, inVault(hub)], [{ [DIAMOND]: 54 }, 10])
})

t.test('a stop ends a session whose write has stalled as a crash would, and lists its save', async (t) => {
  await using world = await carrierOnTwoServers()
  const { hub, login, mesh, row } = world
  const { logger, warnings } = warningsOf()
  let third = await mesh.start('third', { logger })
  const { options } = stallable(row)
  let isSilent = false
  const write: typeof options.write = (...call) => (isSilent ? never() : options.write(...call))
  const { vault } = await login(third, { ...options, write })
  t.same(third.saves.unreconciled(), [{ scope: STEVE, isOpen: true }])
  vault.insert('diamond', 10)
  isSilent = true
  await mesh.passUntil(third.stop({ saveTimeoutMs: 3_000 }))
  t.match(warnings.at(-1), /stops after 3000 ms without the last save of player:steve/)
  third = await mesh.start('third')
  t.same(third.saves.unreconciled(), [{ scope: STEVE, isOpen: false }])
  const { bag, session } = await login(hub)
  await mesh.passUntil(session.close())
  await mesh.pass(1_000)
  t.same([bag.items, inVault(hub)], [{ [DIAMOND]: 64 }, 0])
  t.same([third.saves.unreconciled(), hub.saves.unreconciled()], [[], []])
})

t.test('a server that leaves warns of the saves that only it could reconcile', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, login, mesh } = world
  await login(game)
  mesh.crash('game')
  const { logger, warnings } = warningsOf()
  const restarted = await mesh.start('game', { logger })
  await mesh.pass(10_000)
  await mesh.passUntil(restarted.stop({ depart: true }))
  t.match(warnings.join('\n'), /saves that only it could reconcile.*player:steve/)
})

t.test('a server that restarts alone loads its own saves', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh } = world
  const before = await login(game)
  before.vault.insert('diamond', 10)
  await mesh.passUntil(before.session.save())
  await mesh.passUntil(before.vault.take('diamond', 4))
  await mesh.pass(500)
  mesh.crash('game')
  mesh.crash('hub')
  const alone = await mesh.start('game', { peers: [hub.address] })
  const { bag, vault } = await login(alone, { timeoutMs: 1_000 })
  t.same([bag.items, inVault(alone)], [{ [DIAMOND]: 54 }, 10])
  t.equal(vault.insert('diamond', 1).amount, 1n)
})

t.test('an awaited call with a scope is refused outside run', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const { session } = await mesh.passUntil(new Login(node, new SaveFile()).open())
  const [vault, { scope }] = [node.storage('vault'), session]
  vault.deposit(DIAMOND, 9)
  const calls = {
    take: () => vault.take(DIAMOND, 1, { scope }),
    withdraw: () => vault.withdraw(DIAMOND, 1, { scope, mode: 'backed' }),
    borrowingBatch: () => vault.borrowingBatch([{ item: DIAMOND, withdraw: 1 }], { scope }),
    drain: () => vault.drain({ scope }),
  }
  for (const [name, call] of Object.entries(calls))
    await t.rejects(mesh.passUntil<unknown>(call()), {
      code: 'INVALID_ARGUMENT',
      message: new RegExp(`${name}\\(\\) has the scope of player:steve but is outside session\\.run`),
    })
  const meanwhile = session.run(async (own) => {
    await mesh.sleep('a', 10)
    await vault.take(DIAMOND, 1, { scope: own })
    return own
  })
  await t.rejects(calls.take(), /outside session\.run/, 'also while another run is in flight')
  await t.rejects(vault.take(DIAMOND, 1, { scope: await mesh.passUntil(meanwhile) }), /outside session\.run/)
  await mesh.passUntil(session.run(calls.take))
  t.equal(inVault(node), 7)
})

t.test('the errors of a mesh without a founder name the option found', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a', { found: false })
  const calls: Record<string, () => Promise<unknown>> = {
    storage: () => node.storages.create({ id: 'vault' }),
    anchor: () => node.anchors.create({ storage: 'vault', world: 'w', position: { x: 0, y: 0, z: 0 } }),
    rename: () => node.renames.create('a', 'b'),
    lock: () => node.locks.executeAtomic('key', () => 1),
    counter: () => node.provider.incrementCounter('key', 1, { level: 'STRONG' }),
    invite: () => node.invites.create(),
  }
  for (const [name, call] of Object.entries(calls))
    await t.rejects(mesh.passUntil(call()), /`found: true`/, name)
})

t.test('a store that loses writes, and a node without a disk, are reported', async (t) => {
  await using world = await carrierOnTwoServers()
  const { logger, warnings } = warningsOf()
  const node = await world.mesh.start('third', {
    logger,
    dataDir: undefined as never,
    durability: 'memory' as const,
  })
  const { session } = await world.login(node, { write: () => undefined })
  await world.mesh.passUntil(session.close())
  t.match(warnings.join('\n'), /has no dataDir.*\n.*does not hold the last save of player:steve/)
})

t.test('a last write whose connection was lost is repeated before anything is undone', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, row } = world
  const { options } = stallable(row)
  let commit: (() => unknown) | undefined
  let failures = 0
  const write: SessionOptions<Items>['write'] = (save, context) => {
    if (failures-- <= 0) return options.write(save, context)
    commit ??= () => options.write(save, context)
    throw new Error('connection lost')
  }
  const { session, vault } = await login(game, { ...options, write })
  vault.insert('diamond', 64)
  failures = 1
  await mesh.passUntil(session.close())
  await t.rejects(async () => commit?.(), /outdated/)
  const second = await login(hub, { ...options, write })
  t.same([second.bag.items, inVault(hub)], [{}, 64])
  failures = Number.POSITIVE_INFINITY
  await t.rejects(mesh.passUntil(second.session.close()), /connection lost/)
  t.ok(await login(game), 'a store that keeps refusing does not hold the scope')
})

t.test(
  'a stop saves thousands of chunks through a slow store, players first, and none counts as stalled',
  async (t) => {
    await using world = await carrierOnTwoServers()
    const { mesh, optionsFor } = world
    const { logger, warnings } = warningsOf()
    const node = await mesh.start('third', { logger })
    const { scheduler } = coreOf(node).environment
    const closed: string[] = []
    let disk: Promise<unknown> = Promise.resolve()
    const open = (scope: CheckpointScope) => {
      let stored: NewSave<Items> | undefined
      const write = async (save: NewSave<Items>) => {
        disk = disk.then(() => pause(scheduler, 5))
        await disk
        stored = save
        if (save.mark.includes(':closed:')) closed.push(Object.values(scope).join())
      }
      return node.saves.open(scope, { ...optionsFor(new Bag()), ...QUICK, read: () => stored, write })
    }
    await mesh.passUntil(
      Promise.all(Array.from({ length: 2_000 }, (_, chunk) => open({ world: `w/${chunk}` }))),
    )
    await mesh.passUntil(open(STEVE))
    await mesh.passUntil(node.stop({ saveTimeoutMs: 30_000 }))
    t.same([closed.length, closed[0], warnings], [2_001, 'steve', []])
  },
)
