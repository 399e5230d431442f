// An engine's store has no comparison, so several sessions can begin from one save. At most one of them may bank its items (U22).
import t from 'tap'
import { coreOf } from '../../src/node/internals.js'
import { LIMIT, network, type Save, scope } from './engine-network.js'
import { move } from './virtual-game.js'

const ENDED = { error: { code: 'SCOPE_CLOSED' } }

t.test('a corrected copy ends an idle session before its own first save', async (t) => {
  const { a, b, c, call, load, login, logout, mesh } = await network(t)
  const copy = await logout(a, await login(a, { held: 64 }))
  const idle = await login(b, copy)
  await mesh.pass(2_000)
  t.equal((await load(c, copy)).held, 64)
  t.match(await call(b, move('insert', 'gem', 64, { session: idle.mark })), ENDED)
})

t.test('of two logins from one closed save, the one that saves later ends and is corrected', async (t) => {
  const { a, b, c, call, confirm, load, login, logout, mesh, saved, stock } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  const [first, second] = [await load(b, disk), await load(c, disk)]
  await saved(b, await confirm(b, first), 'insert', 40)
  await mesh.pass(2_000)
  t.match(await call(c, { op: 'saves.confirm', session: second.mark, position: second.position }), ENDED)
  t.strictSame([(await login(c, second)).held, await stock()], [24, 40])
  t.match(await call(b, move('insert', 'gem', 24, { session: first.mark })), ENDED)
})

t.test('two logins that have both saved before they hear of each other free no insertion', async (t) => {
  const { a, b, c, call, confirm, load, login, logout, mesh, moved, stock } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  const [first, second] = [await load(b, disk), await load(c, disk)]
  for (const [one, other] of ['ab', 'ac', 'bc']) mesh.cut(one!, other!)
  const banked = await moved(b, await confirm(b, first), 'insert')
  await confirm(c, second)
  mesh.heal()
  await mesh.pass(30_000)
  t.match(await call(b, { op: 'saves.confirm', session: banked.mark, position: banked.position }), ENDED)
  t.match(await call(c, move('insert', 'gem', 64, { session: second.mark })), ENDED)
  t.strictSame([(await login(c, second)).held, await stock()], [64, 0])
})

t.test('a login that only passes through is no rival of the next one', async (t) => {
  const { a, b, c, confirm, load, login, logout, mesh, saved, stock } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  const [passing, staying] = [await load(b, disk), await load(c, disk)]
  const late = await logout(b, passing)
  await mesh.pass(2_000)
  await logout(c, await saved(c, await confirm(c, staying), 'insert'))
  t.equal(await stock(), 64)
  t.equal((await login(a, late)).held, 0)
})

for (const closed of [true, false])
  t.test(
    `a restarted owner knows the late ${closed ? 'closed' : 'open'} save of a resumed session`,
    async (t) => {
      const { a, b, c, load, login, mesh, moved, saved, stock } = await network(t)
      const disk = await saved(a, await login(a, { held: 64 }), 'insert')
      const late = { ...(await moved(a, await load(a, disk), 'take')), closed }
      await load(b, disk)
      await mesh.pass(2_000)
      mesh.crash('a')
      await mesh.start('a')
      await mesh.pass(20_000)
      t.strictSame([(await login(c, late)).held, await stock()], [0, 64])
    },
  )

for (const passes of [true, false])
  t.test(
    `the late logout of a resumed session waits for its owner after a ${passes ? 'passing' : 'longer'} visit`,
    async (t) => {
      const { a, b, c, load, login, logout, mesh, moved, open, saved, stock } = await network(t)
      const disk = await saved(a, await login(a, { held: 64 }), 'insert')
      const late = { ...(await moved(a, await load(a, disk), 'take')), closed: true }
      await logout(b, await (passes ? load : login)(b, disk))
      await mesh.pass(2_000)
      mesh.crash('a')
      await mesh.pass(60_000)
      t.match(await open(c, late), { error: { code: 'SAVE_OWNER_UNAVAILABLE' } })
      await mesh.start('a')
      await mesh.pass(20_000)
      t.strictSame([(await login(c, late)).held, await stock()], [0, 64])
    },
  )

t.test('an accepted copy ends the playing session although a ledger is in doubt', async (t) => {
  const { a, b, call, login, logout, mesh, saved, withoutLedgerForAWhile } = await network(t)
  const copy = await logout(a, await login(a, { held: 64 }))
  const playing = await saved(b, await login(b, copy), 'insert', 10)
  await withoutLedgerForAWhile('c')
  await mesh.passUntil(a.saves.acceptances.accept(scope, LIMIT))
  t.equal((await login(a, copy)).held, 64)
  t.match(await call(b, move('insert', 'gem', 54, { session: playing.mark })), ENDED)
})

t.test('the operator hears of a save without a stamp only if one with a stamp has been stored', async (t) => {
  const { a, findings, load, login, logout } = await network(t)
  await load(a, { held: 64 })
  await logout(a, await login(a, { held: 64 }))
  t.notMatch(await findings(a), /without a stamp/)
  await load(a, { held: 64 })
  t.match(await findings(a), /player:bob was opened without a stamp/)
})

t.test('a corrected copy outnumbers a session of which its server has not heard yet', async (t) => {
  const { a, b, load, login, logout, mesh, open } = await network(t)
  const copy = await login(a, { held: 64 })
  const passing = await load(b, copy)
  await logout(b, passing)
  const corrected = await logout(a, await login(a, copy))
  await mesh.pass(2_000)
  t.ok(Number(corrected.number!.split(':')[1]) > Number(passing.number!.split(':')[1]))
  t.match(await open(b, corrected), { corrections: [], reconciliations: undefined })
})

t.test(
  'two logins are twins although one has read the open save, and the other the closed one',
  async (t) => {
    const { a, b, c, call, load, login, logout, mesh, saved } = await network(t)
    const open = await login(a, { held: 64 })
    const early = await load(b, open)
    await logout(c, await saved(c, await login(c, { ...open, closed: true }), 'insert'))
    await mesh.pass(2_000)
    t.match(await call(b, { op: 'saves.confirm', session: early.mark, position: early.position }), ENDED)
  },
)

t.test('a login that only passes through is released although the next one has saved first', async (t) => {
  const { a, b, c, load, login, logout, mesh } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  const passing = await load(b, disk)
  await login(c, disk)
  await mesh.pass(2_000)
  await logout(b, passing)
  t.strictSame(b.saves.unreconciled(), [])
})

for (const next of ['a', 'b', 'c'] as const)
  for (const closed of [true, false])
    t.test(
      `the ${closed ? 'closed' : 'open'} save of a twin keeps its deposit on server ${next}`,
      async (t) => {
        const { confirm, load, login, logout, mesh, moved, ...nodes } = await network(t)
        const { a, b, c } = nodes
        const disk = await logout(a, await login(a, { held: 64 }))
        const [first, second] = [await load(b, disk), await load(c, disk)]
        for (const [one, other] of ['ab', 'ac', 'bc']) mesh.cut(one!, other!)
        const banked = await moved(b, await confirm(b, first), 'insert')
        await confirm(c, second)
        mesh.heal()
        await mesh.pass(30_000)
        const reopened = await login(nodes[next], { ...banked, closed })
        await mesh.pass(2_000)
        t.strictSame([reopened.held, (await moved(nodes[next], reopened, 'take')).held], [0, 64])
      },
    )

for (const closed of [true, false])
  t.test(
    `the late ${closed ? 'closed' : 'open'} save of a session that was resumed twice is corrected`,
    async (t) => {
      const { a, b, c, load, login, logout, mesh, saved, stock } = await network(t)
      const disk = await login(a, { held: 64 })
      const late = { ...(await load(a, await load(a, disk))), closed }
      await logout(b, await saved(b, await login(b, disk), 'insert'))
      await mesh.pass(2_000)
      t.strictSame([(await login(c, late)).held, await stock()], [0, 64])
    },
  )

t.test('a twin frees no insertion once the other one has gone on to its next session', async (t) => {
  const { a, b, c, call, confirm, load, login, logout, mesh, moved } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  const [first, second] = [await load(b, disk), await load(c, disk)]
  for (const [one, other] of ['ab', 'ac', 'bc']) mesh.cut(one!, other!)
  const banked = await moved(b, await confirm(b, first), 'insert')
  await login(c, await confirm(c, second))
  mesh.heal()
  await mesh.pass(30_000)
  t.match(await call(b, { op: 'saves.confirm', session: banked.mark, position: banked.position }), ENDED)
})

t.test("a twin's save is corrected although the other one had moved before it began", async (t) => {
  const { a, b, c, load, login, logout, mesh, saved, stock } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  for (const other of 'ab') mesh.cut(other, 'c')
  await saved(b, await login(b, disk), 'insert')
  await mesh.pass(60_000)
  const second = await load(c, disk)
  mesh.heal()
  await mesh.pass(60_000)
  t.strictSame([(await login(c, second)).held, await stock()], [0, 64])
})

t.test(
  "a deposit that a handover has corrected is not taken again, although its server's clock is ahead",
  async (t) => {
    const { a, b, load, login, logout, mesh, moved, open } = await network(t, { withholdUnsaved: false })
    const { clock } = coreOf(a).environment
    const wallMs = clock.wallMs.bind(clock)
    clock.wallMs = () => wallMs() + 10_000
    await mesh.pass(3_000)
    const disk = await login(a, { held: 128 })
    await moved(a, await load(a, disk), 'insert')
    t.ok(a.storage('vault').tryWithdraw('gem', 64))
    const backup = await login(b, disk)
    await logout(b, await login(b, backup))
    t.match(await open(b, backup), { error: { message: /corrected already/ } })
  },
)

type Network = Awaited<ReturnType<typeof network>>

/** The saves whose next session begins a line. */
const WITHOUT_NUMBER: Record<string, (network: Network) => Promise<Save>> = {
  'a save without a stamp': async () => ({ held: 64 }),
  'a player who was reset': async ({ a, login, logout, mesh }) => {
    await logout(a, await login(a, await login(a, { held: 0 })))
    await mesh.pass(2_000)
    return { held: 64 }
  },
  'a stamp without a number': async ({ a, login, logout }) => {
    const { number: _, ...save } = await logout(a, await login(a, { held: 64 }))
    return save
  },
  'an accepted copy': async ({ a, login, logout, mesh }) => {
    const copy = await logout(a, await login(a, { held: 64 }))
    await logout(a, await login(a, copy))
    await mesh.passUntil(a.saves.acceptances.accept(scope, LIMIT))
    await mesh.pass(2_000)
    return copy
  },
}

for (const [name, prepare] of Object.entries(WITHOUT_NUMBER))
  for (const lagMs of [0, 5_000])
    t.test(
      `of two logins from ${name}, ${lagMs} ms apart, the later one ends and is corrected`,
      async (t) => {
        const servers = await network(t)
        const { b, c, call, confirm, load, login, mesh, saved, stock } = servers
        const disk = await prepare(servers)
        await servers.startGame(b)
        const first = await load(b, disk)
        const early = lagMs === 0 ? await load(c, disk) : undefined
        await saved(b, await confirm(b, first), 'insert', 40)
        await mesh.pass(2_000 + lagMs)
        const second = early ?? (await load(c, disk))
        t.match(
          await call(c, { op: 'saves.confirm', session: second.mark, position: second.position }),
          ENDED,
        )
        t.strictSame([(await login(c, second)).held, await stock()], [24, 40])
      },
    )

t.test(
  'two first logins that have both saved before they hear of each other free no insertion',
  async (t) => {
    const { b, c, call, login, mesh, moved, stock } = await network(t)
    for (const [one, other] of ['ab', 'ac', 'bc']) mesh.cut(one!, other!)
    const first = await moved(b, await login(b, { held: 64 }), 'insert')
    const second = await moved(c, await login(c, { held: 64 }), 'insert')
    mesh.heal()
    await mesh.pass(30_000)
    t.match(await call(b, { op: 'saves.confirm', session: first.mark, position: first.position }), ENDED)
    t.match(await call(c, { op: 'saves.confirm', session: second.mark, position: second.position }), ENDED)
    t.strictSame([(await login(c, second)).held, await stock()], [0, 64])
  },
)

for (const [when, server, sessions, laterMs] of [
  ['at once on the same server', 'a', 1, 0],
  ['just after the first logout', 'b', 1, 1_000],
  ['after a second session', 'b', 2, 2_000],
] as const)
  t.test(`a player who is reset ${when} keeps the new kit`, async (t) => {
    const { a, login, logout, mesh, saved, stock, ...nodes } = await network(t)
    const next = { a, ...nodes }[server]
    const disk = await logout(a, await saved(a, await login(a, { held: 64 }), 'insert'))
    if (sessions === 2) await logout(a, await login(a, disk))
    await mesh.pass(laterMs)
    const anew = await logout(next, await saved(next, await login(next, { held: 64 }), 'insert', 10))
    await mesh.pass(2_000)
    t.strictSame([(await login(a, anew)).held, await stock()], [54, 74])
  })

/** What can follow the last poll of the game on server b, and leave a player's first session open. */
const LEFT_OPEN: Record<string, (network: Network, save: Save) => Promise<unknown>> = {
  'a crash of its game': async () => {},
  'a restart of its game': ({ b, startGame }) => startGame(b, 'second'),
  'a crash of its node': async ({ mesh }) => mesh.crash('b'),
  'a restart of its node': async ({ mesh }) => {
    mesh.crash('b')
    await mesh.start('b')
  },
  'a handover': ({ a, load }, save) => load(a, save),
}

for (const [name, leaveOpen] of Object.entries(LEFT_OPEN))
  t.test(`a player who is reset at once after ${name} keeps the new kit`, async (t) => {
    const servers = await network(t)
    const { a, b, c, login, logout, mesh, open, saved, startGame, stock } = servers
    const game = await startGame(b)
    const save = await saved(b, await login(b, { held: 64 }), 'insert')
    await mesh.pass(2_000)
    await game.thaw()
    game.freeze()
    await leaveOpen(servers, save)
    while ((await open(c, { held: 64 })).error?.code === 'SAVE_OWNER_UNAVAILABLE') await mesh.pass(10_000)
    const anew = await logout(c, await saved(c, await login(c, { held: 64 }), 'insert', 10))
    await mesh.pass(2_000)
    t.strictSame([(await login(a, anew)).held, await stock()], [54, 74])
  })

t.test(
  'neither an earlier login nor the report of its end makes a first session count as played',
  async (t) => {
    const { b, c, call, load, login, mesh, open, saved, startGame, stock } = await network(t)
    const game = await startGame(b)
    const first = await saved(b, await login(b, { held: 64 }), 'insert')
    await mesh.pass(2_000)
    await load(c, { held: 64 })
    await game.thaw()
    game.freeze()
    t.match(await open(c, { held: 64 }), { error: { code: 'SAVE_OWNER_UNAVAILABLE' } })
    await call(b, { op: 'saves.attend', holder: { client: 'game', instance: 'first' }, ended: [first.mark] })
    t.strictSame([(await login(c, await login(c, { held: 64 }))).held, await stock()], [64, 64])
  },
)

for (const [isRunning, held] of [
  [true, 0],
  [false, 64],
] as const)
  t.test(
    `a logout just after a login without a stamp makes ${isRunning ? 'a twin' : 'no twin if its game was silent'}`,
    async (t) => {
      const { b, c, call, load, login, logout, mesh, saved, startGame, stock } = await network(t)
      const game = await startGame(b)
      const first = await saved(b, await login(b, { held: 64 }), 'insert')
      await mesh.pass(3_000)
      if (isRunning) await game.thaw()
      game.freeze()
      t.match(await call(c, { op: 'saves.open', scope }), { pending: true })
      await mesh.pass(50)
      await logout(b, first)
      t.strictSame([(await login(c, await load(c, { held: 64 }))).held, await stock()], [held, 64])
    },
  )

for (const silence of ['pause of the game', 'split', 'restart of the node'])
  t.test(`a second login without a stamp waits during a ${silence}, and then is a twin`, async (t) => {
    const { b, c, load, login, mesh, open, saved, startGame, stock } = await network(t)
    const game = await startGame(b)
    const first = await saved(b, await login(b, { held: 64 }), 'insert', 40)
    await mesh.pass(3_000)
    game.freeze()
    if (silence === 'split') for (const other of 'ac') mesh.cut('b', other)
    if (silence === 'restart of the node') mesh.crash('b')
    const node = silence === 'restart of the node' ? await mesh.start('b') : b
    await mesh.pass(5_000)
    t.match(await open(c, { held: 64 }), {
      error: { code: 'SAVE_OWNER_UNAVAILABLE', message: /wait for server b: it has no stamp/ },
    })
    mesh.heal()
    await game.thaw(node, [first.mark!])
    await mesh.pass(20_000)
    t.strictSame([(await login(c, await load(c, { held: 64 }))).held, await stock()], [24, 40])
  })

t.test('a game that does not poll shows by its next save that the waiting login is a twin', async (t) => {
  const { b, c, load, login, mesh, open, saved, stock } = await network(t)
  const first = await login(b, { held: 64 })
  await mesh.pass(3_000)
  t.match(await open(c, { held: 64 }), { error: { code: 'SAVE_OWNER_UNAVAILABLE' } })
  await saved(b, first, 'insert', 40)
  await mesh.pass(10_000)
  t.strictSame([(await login(c, await load(c, { held: 64 }))).held, await stock()], [24, 40])
})

t.test('a second login without a stamp ends a first session whose game has frozen', async (t) => {
  const { a, b, c, call, findings, load, login, logout, confirm, mesh, moved, saved, startGame, stock } =
    await network(t)
  const game = await startGame(b)
  const first = await moved(b, await login(b, { held: 64 }), 'insert', 40)
  game.freeze()
  await mesh.pass(31_000)
  const second = await load(c, { held: 64 })
  t.match(await call(b, move('insert', 'gem', 24, { session: first.mark })), ENDED)
  t.match(await findings(c), /without a stamp, although a save with one has been stored/)
  await logout(c, await saved(c, await confirm(c, second), 'insert'))
  t.equal(await stock(), 64)
  t.equal((await login(a, { ...first, closed: true })).held, 0, 'its late save is corrected')
})

t.test('a stamp without a number is refused once its successor has had a second session', async (t) => {
  const { a, b, c, login, logout, mesh, open, saved } = await network(t)
  const { number: _, ...disk } = await logout(a, await login(a, { held: 64 }))
  await login(b, await saved(b, await login(b, disk), 'insert'))
  await mesh.pass(2_000)
  t.match(await open(c, disk), { error: { code: 'SAVE_UNVERIFIABLE', message: /outdated copy/ } })
})

t.test('a client that stores no number plays on from server to server', async (t) => {
  const { a, b, c, login, logout, mesh, saved, stock } = await network(t)
  let disk: Save = { held: 64 }
  for (const [visit, node] of [a, b, b, c, a, a, b].entries()) {
    const played = await saved(node, await login(node, disk), 'insert', 1)
    const { number: _, ...stored } = visit % 2 === 0 ? await logout(node, played) : played
    disk = stored
    await mesh.pass(1_000)
  }
  t.strictSame([disk.held, await stock()], [57, 7])
})

t.test('the operator hears of a save without a stamp that counts as a second login', async (t) => {
  const { b, c, findings, load, login, mesh, startGame } = await network(t)
  await startGame(b)
  await login(b, { held: 64 })
  await mesh.pass(2_000)
  await load(c, { held: 64 })
  t.match(await findings(c), /without a stamp, while its first session was open on another server/)
})

t.test(
  'a first session that has closed is still the twin of one that had loaded the same save',
  async (t) => {
    const { b, c, call, load, login, logout, mesh, saved, stock } = await network(t)
    const second = await load(c, { held: 64 })
    await logout(b, await saved(b, await login(b, { held: 64 }), 'insert', 40))
    await mesh.pass(2_000)
    t.match(await call(c, { op: 'saves.confirm', session: second.mark, position: second.position }), ENDED)
    t.strictSame([(await login(c, second)).held, await stock()], [24, 40])
  },
)

t.test('an accepted stamp without a number is no twin of the session that it replaces', async (t) => {
  const { a, b, c, login, logout, mesh, saved } = await network(t)
  const { number: _, ...copy } = await logout(a, await login(a, { held: 64 }))
  await logout(b, await saved(b, await login(b, copy), 'insert'))
  await mesh.passUntil(c.saves.acceptances.accept(scope, LIMIT))
  await mesh.pass(2_000)
  t.equal((await login(a, await logout(c, await login(c, copy)))).held, 64)
})

t.test('a stamp without a number is refused after a client has accepted it once', async (t) => {
  const { a, b, c, confirm, login, logout, mesh, open } = await network(t)
  const { number: _, ...disk } = await logout(a, await login(a, { held: 64 }))
  const { mark, number, position } = await open(b, disk, { accept: true })
  await login(b, await confirm(b, { held: 64, mark, number, position }))
  await mesh.pass(2_000)
  t.match(await open(c, disk), { error: { code: 'SAVE_UNVERIFIABLE' } })
})

t.test("the correction of a later save undoes the deposit of its ancestor's twin", async (t) => {
  const { a, b, c, login, logout, mesh, moved, stock } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  for (const other of 'bc') mesh.cut('a', other)
  await moved(a, await login(a, disk), 'insert')
  const copy = await login(c, await logout(b, await login(b, disk)))
  await logout(c, await login(c, copy))
  mesh.heal()
  await mesh.pass(30_000)
  t.strictSame([(await login(a, copy)).held, await stock()], [64, 0])
})

t.test('an accepted twin gives up its unsaved deposit that somebody else has taken', async (t) => {
  const { b, c, login, logout, mesh, moved, open, ...first } = await network(t, { withholdUnsaved: false })
  const disk = await logout(b, await login(b, { held: 64 }))
  await mesh.passUntil(first.a.stop())
  const a = await mesh.start('a', { ledger: false })
  await mesh.pass(30_000)
  for (const other of 'bc') mesh.cut('a', other)
  const twin = await login(a, disk)
  await moved(a, twin, 'insert', 30)
  await login(b, disk)
  mesh.heal()
  await mesh.pass(30_000)
  t.ok(a.storage('vault').tryWithdraw('gem', 30))
  t.match(await open(c, twin, { accept: true }), { corrections: [{ amount: '-30' }] })
})

for (const loaded of ['newest', 'outdated'] as const)
  for (const op of ['insert', 'take'] as const)
    t.test(`the ${loaded} save undoes the ${op} of a twin of which no number tells any more`, async (t) => {
      const { a, b, findings, login, logout, mesh, moved, saved, stock } = await network(t)
      const disk = await logout(a, await saved(a, await login(a, { held: 74 }), 'insert', 10))
      for (const other of 'bc') mesh.cut('a', other)
      await moved(a, await login(a, disk), op, 10)
      const outdated = await logout(b, await login(b, await logout(b, await login(b, disk))))
      const newest = await logout(b, await login(b, outdated))
      mesh.heal()
      await mesh.pass(30_000)
      t.strictSame([(await login(a, { newest, outdated }[loaded])).held, await stock()], [64, 10])
      t.match(
        await findings(a),
        /does not descend from the last session on this server. That session's unconfirmed moves have been undone/,
      )
    })

t.test('a stray session ends although the owner of the closed save is away', async (t) => {
  const { a, b, login, logout, mesh, moved, stock } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  for (const other of 'bc') mesh.cut('a', other)
  await moved(a, await login(a, disk), 'insert')
  const newest = await logout(b, await login(b, await logout(b, await login(b, disk))))
  mesh.crash('b')
  mesh.heal()
  await mesh.pass(30_000)
  t.strictSame([(await login(a, newest)).held, await stock()], [64, 0])
})

for (const loaded of ['newest', 'outdated'] as const)
  t.test(
    `the ${loaded} save keeps the deposit of an ancestor that had a twin, and whose logout was missed`,
    async (t) => {
      const { a, b, c, findings, login, logout, mesh, moved, stock } = await network(t)
      const disk = await logout(a, await login(a, { held: 64 }))
      for (const [one, other] of ['ab', 'ac', 'bc']) mesh.cut(one!, other!)
      await login(c, disk)
      const missed = { ...(await moved(a, await login(a, disk), 'insert', 40)), closed: true }
      mesh.crash('a')
      const outdated = await logout(b, await login(b, missed))
      const newest = await logout(b, await login(b, outdated))
      mesh.heal()
      const restarted = await mesh.start('a')
      await mesh.pass(30_000)
      t.strictSame([(await login(restarted, { newest, outdated }[loaded])).held, await stock()], [24, 40])
      t.notMatch(await findings(restarted), /does not descend/)
    },
  )

t.test('a stray session is undone although an unsaved one has resumed it', async (t) => {
  const { a, b, load, login, logout, mesh, moved, stock } = await network(t)
  const disk = await logout(a, await login(a, { held: 64 }))
  for (const other of 'bc') mesh.cut('a', other)
  await load(a, await moved(a, await login(a, disk), 'insert'))
  let newest = disk
  for (let visit = 0; visit < 3; visit++) newest = await logout(b, await login(b, newest))
  mesh.heal()
  await mesh.pass(30_000)
  t.strictSame([(await login(a, newest)).held, await stock()], [64, 0])
})

t.test('a login that was never saved is no stray, although it follows a missed logout', async (t) => {
  const { a, b, findings, load, login, logout, mesh, moved, stock } = await network(t)
  const missed = { ...(await moved(a, await login(a, { held: 64 }), 'insert', 40)), closed: true }
  await load(a, missed)
  mesh.crash('a')
  const newest = await logout(b, await login(b, await logout(b, await login(b, missed))))
  const restarted = await mesh.start('a')
  await mesh.pass(30_000)
  t.strictSame([(await login(restarted, newest)).held, await stock()], [24, 40])
  t.notMatch(await findings(restarted), /does not descend/)
})

t.test('the operator hears if somebody has taken the deposit of a stray session', async (t) => {
  const { a, b, findings, login, logout, mesh, moved } = await network(t, { withholdUnsaved: false })
  const disk = await logout(a, await login(a, { held: 64 }))
  for (const other of 'bc') mesh.cut('a', other)
  await moved(a, await login(a, disk), 'insert', 30)
  t.ok(a.storage('vault').tryWithdraw('gem', 30))
  const newest = await logout(b, await login(b, await logout(b, await login(b, disk))))
  mesh.heal()
  await mesh.pass(30_000)
  t.equal((await login(a, newest)).held, 64)
  t.match(await findings(a), /Not all moves of that session could be undone/)
})

t.test(
  'an older copy undoes the deposit of a later session whose logout was missed, and gives nothing up',
  async (t) => {
    const { a, b, login, logout, mesh, moved, stock } = await network(t)
    const copy = await logout(b, await login(b, { held: 64 }))
    const missed = { ...(await moved(a, await login(a, copy), 'insert', 40)), closed: true }
    mesh.crash('a')
    await logout(b, await login(b, missed))
    const restarted = await mesh.start('a')
    await mesh.pass(30_000)
    t.strictSame([(await login(restarted, copy)).held, await stock()], [64, 0])
  },
)
