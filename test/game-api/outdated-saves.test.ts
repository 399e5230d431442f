// An outdated save of an engine is corrected by taking back only (U22).
import t from 'tap'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { Rollbacks } from '../../src/node/rollback/rollbacks.js'
import { copyDirectory } from '../node/changing-mesh.js'
import { LIMIT, network, scope } from './engine-network.js'
import { gameOf, move } from './virtual-game.js'

for (const closed of [true, false])
  for (const [visit, held] of [
    ['has stored nothing', 0],
    ['has logged out', 0],
    ['has taken the items again', 64],
  ] as const)
    t.test(`a late ${closed ? 'closed' : 'open'} save, after a session that ${visit}`, async (t) => {
      const { a, b, c, load, login, logout, moved, saved, stock } = await network(t)
      const stored = await saved(a, await login(a, { held: 64 }), 'insert')
      const late = { ...(await moved(a, stored, 'take')), closed }
      if (visit === 'has stored nothing') await load(b, stored)
      else if (visit === 'has logged out') await logout(b, await login(b, stored))
      else await logout(b, await saved(b, await login(b, stored), 'take'))
      t.strictSame([(await login(c, late)).held, await stock()], [held, 64 - held])
    })

t.test('the same rollback takes the same items back each time, and the corrected save nothing', async (t) => {
  const { a, b, login, open, saved, stock } = await network(t)
  const copy = await login(a, { held: 64 })
  await saved(a, copy, 'insert', 40)
  for (const node of [a, a, b]) t.equal((await login(node, copy)).held, 24)
  const corrected = await saved(b, await login(b, copy), 'insert', 4)
  await saved(b, corrected, 'insert', 5)
  const newest = await login(a, corrected)
  t.strictSame([newest.held, await stock()], [15, 49])
  t.match(await open(b, newest), { corrections: [], outdated: undefined })
})

t.test('the unconfirmed moves of the replaced session are undone, and it ends', async (t) => {
  const { a, b, c, call, login, logout, moved, saved, stock } = await network(t)
  const copy = await logout(a, await login(a, { held: 64 }))
  const playing = await moved(b, await saved(b, await login(b, copy), 'insert'), 'take', 30)
  t.strictSame([(await login(c, copy)).held, await stock()], [0, 64])
  t.match(await call(b, move('take', 'gem', 1, { session: playing.mark })), {
    error: { code: 'SCOPE_CLOSED' },
  })
  t.strictSame(b.saves.unreconciled(), [])
})

t.test(
  'a save gives up at most what it holds, gets nothing, and the operator hears of the rest',
  async (t) => {
    const { a, findings, login, open, saved } = await network(t)
    const poor = await login(a, { held: 10 })
    const emptied = await saved(a, { ...poor, held: 64 }, 'insert')
    await saved(a, emptied, 'take', 20)
    t.match(await open(a, poor), { corrections: [{ amount: '-10' }], outdated: true })
    t.match(await findings(a), /has given up 10 minecraft:gem.*does not hold 34 minecraft:gem/)
    t.match(await open(a, emptied), { corrections: [], outdated: true })
    t.match(await findings(a), /lacks 20 minecraft:gem/)
  },
)

t.test('missing lines refuse the save with their cause, and change nothing', async (t) => {
  const { a, call, findings, login, open, saved, withoutLedgerForAWhile } = await network(t)
  const copy = await login(a, { held: 64 })
  const newest = await saved(a, copy, 'insert')
  await withoutLedgerForAWhile('b')
  const cause = /server b has a gap \(off\).*deposited 64 minecraft:gem since, which exist twice/
  t.match(await open(a, copy), { error: { code: 'SAVE_UNVERIFIABLE', message: cause } })
  t.match(await findings(a), cause)
  t.match(await call(a, move('take', 'gem', 1, { session: newest.mark })), { amount: '1' })
  t.match(await open(a, copy, { accept: true }), { corrections: [], outdated: true })
})

t.test('the moves of a session that has lost the number refuse a save from before it', async (t) => {
  const { a, login, open, saved } = await network(t)
  const copy = await login(a, { held: 64 })
  const { number: _dropped, ...ofEarlierClient } = await saved(a, copy, 'insert')
  await saved(a, await login(a, ofEarlierClient), 'take')
  t.match(await open(a, copy), { error: { message: /lines do not say whether they follow/ } })
})

t.test('a gap refuses a save unless that contains a later move', async (t) => {
  const { a, login, open, saved, withoutLedgerForAWhile } = await network(t)
  const before = await login(a, { held: 64 })
  const again = await withoutLedgerForAWhile('a')
  const after = await saved(again, before, 'insert', 4)
  await saved(again, after, 'insert', 10)
  t.match(await open(again, before), { error: { message: /has a gap \(off\)/ } })
  t.equal((await login(again, after)).held, 50)
})

t.test('a checkpoint that a later commit has replaced is corrected if the game counts', async (t) => {
  const { a, mesh } = await network(t)
  const world = { world: 'overworld' }
  const vault = a.storage('vault')
  const commit = async () => {
    const { durable, mark } = a.checkpoints.begin(world)
    await mesh.passUntil(durable)
    a.checkpoints.commit(mark)
    return { scope: world, mark }
  }
  await commit()
  vault.deposit('ore', 5, { scope: world })
  const copy = await commit()
  vault.deposit('gem', 64, { scope: world })
  vault.tryWithdraw('ore', 2, { scope: world })
  await commit()
  vault.deposit('gem', 7, { scope: world })
  await t.rejects(mesh.passUntil(a.checkpoints.reconcile(copy, 'undo')), { code: 'CHECKPOINT_TOO_OLD' })
  t.match(await mesh.passUntil(a.checkpoints.reconcile(copy, 'undo', { count: () => 60 })), {
    operations: [{ outcome: 'undone' }],
    remaining: [{ item: 'minecraft:gem', deposited: 60n, withdrawn: 0n }],
    uncorrected: [
      { item: 'minecraft:gem', deposited: 4n },
      { item: 'minecraft:ore', withdrawn: 2n },
    ],
  })
})

for (const op of ['insert', 'take'] as const)
  for (const awayMs of [0, 60_000, 400_000])
    t.test(`a move (${op}) that was undone ${awayMs} ms later does not count against a backup`, async (t) => {
      const { a, load, login, logout, mesh, moved, open, stock } = await network(t)
      a.storage('vault').deposit('gem', 64)
      const disk = await login(a, { held: 64 })
      await moved(a, await load(a, disk), op)
      await mesh.pass(awayMs)
      const backup = await login(a, disk)
      await logout(a, await login(a, backup))
      t.match(await open(a, backup), { corrections: [], outdated: undefined })
      t.equal(await stock(), 64)
    })

t.test('a deposit that has become a correction is not taken from a backup again', async (t) => {
  const { a, load, login, logout, moved } = await network(t, { withholdUnsaved: false })
  const disk = await login(a, { held: 128 })
  await moved(a, await load(a, disk), 'insert')
  t.ok(a.storage('vault').tryWithdraw('gem', 64))
  const backup = await login(a, disk)
  await logout(a, await login(a, backup))
  t.strictSame([backup.held, (await login(a, backup)).held], [64, 64])
})

t.test("an operator's rollback in a storage of the lacked moves refuses the save", async (t) => {
  const { a, c, login, logout, mesh, open, saved, stock } = await network(t)
  await mesh.pass(20_000)
  const backup = await logout(a, await login(a, { held: 64 }))
  await logout(a, await saved(a, await login(a, backup), 'insert'))
  await mesh.pass(5_000)
  const draft = await mesh.passUntil(new Rollbacks(c).draft({ by: 'player:bob' }, LIMIT))
  await mesh.passUntil(draft.run(LIMIT))
  t.match(await open(a, backup), {
    error: { code: 'SAVE_UNVERIFIABLE', message: /rollback:\S+ has changed storage vault/ },
  })
  t.match(await open(a, backup, { accept: true }), { corrections: [], outdated: true })
  t.equal(await stock(), 0)
})

t.test('a restore refuses the save only if it has changed a storage of the lacked moves', async (t) => {
  const { a, b, login, mesh, open, saved } = await network(t)
  const restore = (storage: string) => {
    b.storage(storage).deposit('ore', 1, { by: 'restore:2027-01-01T00:00:00.000Z' })
    return mesh.pass(2_000)
  }
  const copy = await login(a, { held: 64 })
  await saved(a, copy, 'insert')
  await restore('shed')
  t.equal((await login(a, copy)).held, 0)
  await restore('vault')
  t.match(await open(a, copy), { error: { message: /restore:\S+ has changed storage vault/ } })
})

t.test('a save that an operator has accepted is not corrected', async (t) => {
  const { a, login, logout, mesh, saved, stock } = await network(t)
  await mesh.pass(20_000)
  const copy = await login(a, { held: 64 })
  await logout(a, await saved(a, copy, 'insert'))
  await mesh.passUntil(a.storage('vault').take('gem', 64))
  await mesh.passUntil(a.saves.acceptances.accept(scope, LIMIT))
  t.strictSame([(await login(a, copy)).held, await stock()], [64, 0])
})

for (const [moves, corrections] of [
  ['a take and a deposit', []],
  ['a deposit', [{ amount: '-64', item: { key: 'minecraft:jewel' } }]],
] as const)
  t.test(`a rename that has ended counts in the sum of ${moves}`, async (t) => {
    const { a, call, login, logout, mesh, open, saved } = await network(t)
    await mesh.pass(20_000)
    const takes = corrections.length === 0
    if (takes) a.storage('vault').deposit('gem', 64)
    const copy = await login(a, { held: 64 })
    const playing = await saved(a, copy, takes ? 'take' : 'insert')
    await mesh.passUntil(a.renames.create('gem', 'jewel'))
    await mesh.pass(30_000)
    const { position } = takes
      ? await call(a, move('insert', 'jewel', 64, { session: playing.mark }))
      : playing
    await logout(a, { ...playing, position })
    await mesh.pass(30_000)
    await mesh.passUntil(a.renames.delete('gem'))
    await mesh.pass(10_000)
    t.match(await open(a, copy), { corrections, outdated: undefined })
  })

for (const closed of [true, false])
  t.test(`the late ${closed ? 'closed' : 'open'} save of a resumed session is corrected`, async (t) => {
    const { a, b, c, load, login, logout, moved, saved, stock } = await network(t)
    const disk = await saved(a, await login(a, { held: 64 }), 'insert')
    const late = { ...(await moved(a, await load(a, disk), 'take')), closed }
    await logout(b, await login(b, disk))
    t.equal(await stock(), 64)
    t.strictSame([(await login(c, late)).held, await stock()], [0, 64])
  })

t.test('a replaced session ends even if it has moved nothing', async (t) => {
  const { a, b, c, call, login, logout, mesh, stock } = await network(t)
  const copy = await logout(a, await login(a, { held: 64 }))
  const holder = { client: 'game', instance: 'first' }
  await mesh.passUntil(gameOf(mesh, b).runner.claim(holder.client, holder.instance))
  const playing = await login(b, copy)
  await mesh.pass(2_000)
  const attend = () => call(b, { op: 'saves.attend', holder })
  t.match(await attend(), { recalled: [] })
  const second = await login(c, copy)
  await mesh.pass(2_000)
  t.match(await attend(), { recalled: [playing.mark] })
  t.match(await call(b, move('insert', 'gem', 64, { session: playing.mark })), {
    error: { code: 'SCOPE_CLOSED' },
  })
  t.strictSame([(await login(a, await logout(c, second))).held, await stock()], [64, 0])
})

t.test('a save waits for a server that is away, and is corrected once that is back', async (t) => {
  const { a, findings, login, mesh, open, saved, stock } = await network(t)
  const copy = await login(a, { held: 64 })
  await saved(a, copy, 'insert')
  for (const other of ['a', 'c']) mesh.cut(other, 'b')
  await mesh.pass(60_000)
  t.match(await open(a, copy), {
    error: { code: 'SAVE_OWNER_UNAVAILABLE', message: /has to wait for server b: .*did not answer/ },
  })
  t.match(await findings(a), /has had to wait for server b/)
  mesh.heal()
  await mesh.pass(60_000)
  t.strictSame([(await login(a, copy)).held, await stock()], [0, 64])
})

for (const after of ['nothing', 'a move', 'a commit and a move'] as const)
  t.test(`a checkpoint that follows an undo and ${after}`, async (t) => {
    const { a, mesh } = await network(t)
    const world = { world: 'overworld' }
    const deposit = (item: string) => a.storage('vault').deposit(item, 64, { scope: world })
    const write = async () => {
      const { durable, mark } = a.checkpoints.begin(world)
      await mesh.passUntil(durable)
      return { scope: world, mark }
    }
    const commit = async () => {
      const save = await write()
      a.checkpoints.commit(save.mark)
      return save
    }
    const load = (save: { scope: typeof world; mark: string }) =>
      mesh.passUntil(a.checkpoints.reconcile(save, 'undo', { count: () => 64 }))
    const loaded = await commit()
    deposit('gem')
    const abandoned = await write()
    await load(loaded)
    if (after === 'a commit and a move') await commit()
    if (after !== 'nothing') deposit('ore')
    const later = await commit()
    deposit('gem')
    await commit()
    await t.rejects(load(abandoned), { code: 'CHECKPOINT_TOO_OLD', message: /gone back to an earlier save/ })
    if (after === 'a commit and a move')
      t.match(await load(later), { remaining: [{ item: 'minecraft:gem', deposited: 64n }] })
  })

t.test('a session whose first save contains a take that was undone later is refused', async (t) => {
  const { a, load, login, logout, mesh, moved, open, saved } = await network(t)
  const disk = await saved(a, await login(a, { held: 64 }), 'insert')
  const abandoned = await load(a, await moved(a, disk, 'take'))
  await mesh.pass(1_000)
  await logout(a, await login(a, await login(a, disk)))
  t.match(await open(a, abandoned), { error: { message: /gone back to an earlier save/ } })
})

for (const isSpent of [true, false])
  t.test(`a lost session's deposit that was ${isSpent ? 'corrected' : 'undone'} in a handover`, async (t) => {
    const { a, b, load, login, logout, moved, open } = await network(t, { withholdUnsaved: false })
    const disk = await login(a, { held: 128 })
    await moved(a, await load(a, disk), 'insert')
    if (isSpent) t.ok(a.storage('vault').tryWithdraw('gem', 64))
    const backup = await login(b, disk)
    await logout(b, await login(b, backup))
    t.match(
      await open(b, backup),
      isSpent ? { error: { message: /corrected already/ } } : { corrections: [] },
    )
  })

t.test('the late save of a resumed session that has moved nothing is not outdated', async (t) => {
  const { a, b, load, login, mesh, open, saved } = await network(t)
  const { number: _ofDisk, ...disk } = await saved(a, await login(a, { held: 64 }), 'insert', 4)
  const { number: _ofResumed, ...resumed } = await load(a, disk)
  await load(b, disk)
  await mesh.pass(60_000)
  t.match(await open(a, { ...resumed, closed: true }), { error: undefined, outdated: undefined })
})

t.test('a save that is newer than all restored directories is refused', async (t) => {
  const { a, b, c, login, logout, mesh, open, saved } = await network(t)
  const ids = ['a', 'b', 'c']
  const disks = [a, b, c].map((node) => coreOf(node).environment.disk)
  async function restart(nodes: MeshNode[], meanwhile: () => Promise<unknown>, options = {}) {
    await mesh.pass(3_000)
    for (const node of nodes) await mesh.passUntil(node.stop())
    await mesh.passUntil(meanwhile())
    const started: MeshNode[] = []
    for (const id of ids) started.push(await mesh.start(id, options))
    await mesh.pass(30_000)
    return started
  }
  await mesh.pass(15_000)
  a.storage('vault').deposit('gem', 64)
  const last = await logout(b, await login(b, await login(a, { held: 0 })))
  const later = await restart([a, b, c], () =>
    Promise.all(disks.map((disk) => copyDirectory(disk, '/backup'))),
  )
  const newest = await saved(later[0]!, await login(later[0]!, last), 'take')
  const [restored] = await restart(later, async () => {}, { dataDir: '/backup', onlyCopy: true })
  t.match(await open(restored!, newest), { error: { code: 'SAVE_UNVERIFIABLE' } })
})

t.test('an accepted copy ends the session that is still playing', async (t) => {
  const { a, b, call, login, logout, mesh, saved } = await network(t)
  await mesh.pass(20_000)
  const copy = await logout(a, await login(a, { held: 64 }))
  const playing = await saved(b, await login(b, copy), 'insert', 10)
  await mesh.passUntil(a.saves.acceptances.accept(scope, LIMIT))
  t.equal((await login(a, copy)).held, 64)
  t.match(await call(b, move('insert', 'gem', 54, { session: playing.mark })), {
    error: { code: 'SCOPE_CLOSED' },
  })
})

t.test(
  'the late save of a resumed session is corrected after its own server has resumed another',
  async (t) => {
    const { a, b, c, load, login, logout, moved, saved, stock } = await network(t)
    const disk = await saved(a, await login(a, { held: 64 }), 'insert')
    const late = { ...(await moved(a, await load(a, disk), 'take')), closed: true }
    await load(a, disk)
    await logout(b, await login(b, disk))
    t.strictSame([(await login(c, late)).held, await stock()], [0, 64])
  },
)

t.test('the operator gets the amounts of the five latest saves, and the number of the others', async (t) => {
  const { a, call, findings, open } = await network(t)
  for (let amount = 1; amount <= 7; amount++) {
    const chest = { scope: { world: `chest-${amount}` } }
    const { mark, number, position } = await open(a, { held: 0 }, chest)
    await call(a, { op: 'saves.confirm', session: mark, position })
    const moved = await call(a, move('insert', 'gem', amount, { session: mark }))
    await call(a, { op: 'saves.confirm', session: mark, position: moved.position })
    await open(a, { held: 0, mark, number, position }, chest)
  }
  const found = await findings(a)
  t.strictSame(found.match(/(?<=does not hold )\d/g), ['7', '6', '5', '4', '3'])
  t.match(found, /such reports for 2 more/)
})

for (const server of ['a', 'c'] as const)
  for (const copied of ['next session', 'logout', 'autosave'])
    t.test(
      `a missed logout keeps its deposit if a copy of the ${copied} is corrected on server ${server}`,
      async (t) => {
        const { a, b, c, login, logout, mesh, moved, stock } = await network(t)
        const autosave = await moved(a, await login(a, { held: 64 }), 'insert', 40)
        const closed = { ...(await moved(a, autosave, 'insert', 10)), closed: true }
        await mesh.pass(1_000)
        mesh.crash('a')
        await mesh.pass(1_000)
        const next = await login(b, closed)
        await logout(b, await login(b, next))
        const restarted = await mesh.start('a')
        await mesh.pass(30_000)
        const copy = { 'next session': next, logout: closed, autosave }[copied]!
        const { held } = await login(server === 'a' ? restarted : c, copy)
        t.equal(held + (await stock()), 64)
      },
    )

t.test('a missed logout keeps its deposit if a copy of it is accepted while a server is away', async (t) => {
  const { a, b, login, logout, mesh, moved, open, stock } = await network(t)
  const closed = { ...(await moved(a, await login(a, { held: 64 }), 'insert')), closed: true }
  await mesh.pass(1_000)
  mesh.crash('a')
  await logout(b, await login(b, closed))
  const restarted = await mesh.start('a')
  await mesh.pass(30_000)
  mesh.crash('b')
  await mesh.pass(30_000)
  t.match(await open(restarted, closed, { accept: true }), { corrections: [], outdated: true })
  t.equal(await stock(), 64)
})

t.test('a missed logout keeps its deposit if a copy of a later line is corrected', async (t) => {
  const { a, b, login, logout, mesh, moved, stock } = await network(t)
  const { number: _, ...open } = await moved(a, await login(a, { held: 64 }), 'insert')
  await mesh.pass(1_000)
  mesh.crash('a')
  await mesh.pass(10_000)
  const copy = await login(b, { ...open, closed: true })
  await logout(b, await login(b, copy))
  const restarted = await mesh.start('a')
  await mesh.pass(30_000)
  t.strictSame([(await login(restarted, copy)).held, await stock()], [0, 64])
})
