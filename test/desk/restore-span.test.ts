import t, { type Test } from 'tap'
import { type ItemCounts, type MeshNode, memorySaves, type RestoreOptions } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { SupportNotes } from '../../src/saves/session/support-notes.js'
import type { TestNodeOptions } from '../../src/testing.js'
import { copyDirectory } from '../node/changing-mesh.js'
import { historyMesh } from '../node/history-mesh.js'
import { until } from '../until.js'
import { gameOn, storedItems } from './game.js'

const GOLD = 'a:gold'
const HOUR_MS = 3_600_000

/** A mesh whose only keeper is `a`, and a player who starts with 100 gold. Restores run on `c`. */
async function network(t: Test, ofKeeper?: TestNodeOptions) {
  const world = await historyMesh(t, ['a'], ofKeeper)
  const { c, mesh } = world
  const store = memorySaves({ keepEarlier: { everyMs: 60_000 } })
  const logIn = (node: MeshNode, kit: ItemCounts = { [GOLD]: 100 }, options = {}) =>
    mesh.passUntil(gameOn(node, store).logIn('steve', kit, options))
  type Login = Awaited<ReturnType<typeof logIn>>
  /** Returns the id of the copy that the logout has left. */
  const play = async (node: MeshNode, act: (login: Login) => unknown = () => {}, kit?: ItemCounts) => {
    const known = new Set((await store.earlier('steve')).map(({ id }) => id))
    const login = await logIn(node, kit)
    await mesh.passUntil(Promise.resolve(act(login)))
    await mesh.passUntil(login.session.close())
    await mesh.pass(10_000)
    return (await store.earlier('steve')).find(({ id }) => !known.has(id))!.id
  }
  const restore = (to: string, options: Partial<RestoreOptions> = {}) =>
    mesh.passUntil(c.players.restore('steve', { to, saves: gameOn(c, store).saves, ...options }))
  const leave = async (node: MeshNode) => {
    await mesh.passUntil(node.stop({ depart: true }))
    await world.retired()
  }
  const bank =
    (amount: number, by?: string) =>
    ({ session }: Login) =>
      session.storage('bank', { by }).insert(GOLD, amount)
  const lose = ({ items }: Login) => {
    for (const item of Object.keys(items)) delete items[item]
  }
  return {
    ...world,
    store,
    logIn,
    play,
    restore,
    leave,
    bank,
    lose,
    items: () => storedItems(store, 'steve'),
  }
}

function shiftClock(node: MeshNode, byMs: number): void {
  const { clock } = coreOf(node).environment
  const wallMs = clock.wallMs.bind(clock)
  clock.wallMs = () => wallMs() + byMs
}

/** Lets sessions save as those of version 0.6.0 do, without a list of openings. */
function withoutOpenings(t: Test): void {
  t.capture(SupportNotes.prototype, 'loaded')
}

for (const wrong of ['mover', 'saver', 'mover that has left'])
  for (const offsetMs of [-HOUR_MS, HOUR_MS])
    t.test(`a clock of the ${wrong} that is off by ${offsetMs} ms`, async (t) => {
      const robbed = async (t: Test) => {
        const { b, bank, items, leave, lose, play, restore, zone } = await network(t)
        const mover = await zone()
        shiftClock(wrong === 'saver' ? b : mover, offsetMs)
        await play(mover, bank(1))
        const to = await play(b)
        await play(mover, bank(30))
        await play(mover, lose)
        if (wrong.endsWith('left')) await leave(mover)
        return { items, restore, to }
      }
      await t.test('puts no move on the wrong side of a save that lists its openings', async (t) => {
        const { items, restore, to } = await robbed(t)
        const { uncovered } = await restore(to, { acceptDoubling: true })
        // A clock that was set back dates the session before the first line of its server's ledger.
        const mayPrecedeLedger = wrong !== 'saver' && offsetMs < 0
        t.match(uncovered.join(), mayPrecedeLedger ? /^the ledger of server zone begins at \S+$/ : /^$/)
        t.strictSame(await items(), { [GOLD]: 69 })
      })
      await t.test('needs consent for a save of version 0.6.0', async (t) => {
        withoutOpenings(t)
        const { items, restore, to } = await robbed(t)
        await t.rejects(restore(to), /may double items/)
        const { uncovered } = await restore(to, { acceptDoubling: true })
        t.match(uncovered.join(), /clocks cannot tell whether a move on server zone/)
        t.strictSame(await items(), { [GOLD]: 69 })
      })
    })

t.test('a clock that is ahead hides no moves on a stopped member', async (t) => {
  const { bank, c, lose, mesh, play, restore, zone } = await network(t)
  const weekend = await zone('weekend', { standingReport: true })
  mesh.crash('a')
  shiftClock(c, 60_000)
  const to = await play(c)
  await play(weekend, bank(10))
  await mesh.passUntil(weekend.stop())
  await play(c, lose)
  await t.rejects(restore(to), /server weekend has been stopped/)
})

t.test('a wrong clock needs no consent for moves that are far from the save', async (t) => {
  const { a, b, bank, items, lose, mesh, play, restore } = await network(t)
  shiftClock(a, -20_000)
  const to = await play(b)
  await mesh.pass(30_000)
  await play(a, bank(30))
  await play(a, lose)
  await restore(to)
  t.strictSame(await items(), { [GOLD]: 70 })
})

for (const version of ['0.6.0', '0.7.0'])
  t.test(`marks of two servers of one name are not compared, for a save of ${version}`, async (t) => {
    if (version === '0.6.0') withoutOpenings(t)
    const { bank, items, leave, lose, mesh, play, restore, zone } = await network(t)
    const first = await zone()
    await mesh.pass(30_000)
    const to = await play(first)
    await leave(first)
    const second = await zone('zone', { dataDir: '/second' })
    await play(second, bank(30))
    await play(second, lose)
    // Such a save does not show whether its deals have lines.
    await restore(to, { acceptDoubling: version === '0.6.0' })
    t.strictSame(await items(), { [GOLD]: 70 })
  })

t.test('a crash, a lost server and one that is away concern only the players who were there', async (t) => {
  const { b, bank, items, lose, mesh, play, restore, retire, zone } = await network(t)
  const to = await play(b)
  for (const name of ['crashed', 'lost', 'away']) await zone(name)
  await play(b, bank(30))
  for (const name of ['crashed', 'lost', 'away']) mesh.crash(name)
  await zone('crashed')
  await retire('lost')
  await play(b, lose)
  await restore(to)
  t.strictSame(await items(), { [GOLD]: 70 })
})

t.test('a login on a server of 0.6.0 ends the list, so that any server may have had the save', async (t) => {
  const { b, lose, mesh, play, restore, zone } = await network(t)
  const to = await play(b)
  await zone('away')
  await t.test('the login', async (t) => {
    withoutOpenings(t)
    await play(b)
  })
  mesh.crash('away')
  await play(b, lose)
  await t.rejects(restore(to), /server away did not answer/)
})

for (const [history, reason] of [
  ['had one before', /server zone has a gap \(off\)/],
  ['has never had one', /ledger of server zone begins at/],
  ['gets its first one and leaves', /ledger of server zone begins at/],
  ['leaves without it', /server zone (is gone|had the save)/],
] as const)
  t.test(`moves during a run without a ledger need consent, on a server that ${history}`, async (t) => {
    const { b, bank, leave, lose, mesh, play, restore, zone } = await network(t)
    if (history === 'had one before' || history === 'leaves without it') {
      const before = await zone()
      await play(before, bank(1))
      await mesh.passUntil(before.stop())
    }
    const to = await play(b)
    const without = await zone('zone', { ledger: false })
    await play(without, bank(30))
    if (history === 'leaves without it') await leave(without)
    else {
      await mesh.passUntil(without.stop())
      const restarted = await zone()
      if (history === 'gets its first one and leaves') await mesh.pass(5_000).then(() => leave(restarted))
    }
    await play(b, lose)
    await t.rejects(restore(to), reason)
  })

t.test('a save that was put back to an older copy needs consent for the sessions that follow', async (t) => {
  const { a, b, bank, c, lose, mesh, play, restore, store, zone } = await network(t)
  const without = await zone('zone', { ledger: false })
  await play(b)
  const older = (await store.of('steve').read<object>())!
  const to = await play(a)
  const replaces = (await store.of('steve').read())!.mark!
  await store.of('steve').write({ state: older.state, mark: older.mark! }, { replaces })
  await mesh.passUntil(without.saves.acceptances.accept({ player: 'steve' }, {}))
  await play(without, bank(30))
  await play(c, lose)
  await t.rejects(restore(to), /server zone keeps no ledger/)
})

t.test('a clock that is set back between two sessions puts no move before the save', async (t) => {
  const { b, bank, logIn, lose, mesh, play, restore, store, zone } = await network(t)
  const mover = await zone()
  shiftClock(mover, 20_000)
  for (const node of [mover, b]) await mesh.passUntil((await logIn(node)).session.close())
  const to = (await store.earlier('steve')).find(({ mark }) => mark.includes(':b:'))!.id
  shiftClock(mover, -20_000)
  await play(mover, bank(30))
  await play(mover, lose)
  await t.rejects(restore(to), /may double items/)
  const { dealsUncovered, uncovered } = await restore(to, { acceptDoubling: true })
  t.match(uncovered.join(), /clocks cannot tell/)
  t.match(dealsUncovered, [/a server's clock was set back/])
})

for (const loss of ['its directory is put back from a copy', 'its ledger is deleted'])
  t.test(`moves that no keeper has need consent if a server restarts and ${loss}`, async (t) => {
    const { b, bank, lose, mesh, play, restore, start, zone } = await network(t)
    const first = await zone()
    const { disk } = coreOf(first).environment
    const to = await play(b)
    await play(first, bank(1))
    await mesh.passUntil(copyDirectory(disk, '/copy'))
    mesh.crash('a')
    await play(first, bank(30))
    await mesh.passUntil(first.stop())
    await mesh.pass(20_000)
    const isDeleted = loss.endsWith('deleted')
    for (const name of isDeleted ? await mesh.passUntil(disk.list('/data')) : [])
      if (name.startsWith('ledger')) await mesh.passUntil(disk.remove(`/data/${name}`))
    const again = await start('zone', { role: 'member', dataDir: isDeleted ? '/data' : '/copy' })
    again.storage('farm').deposit('a:wheat', 1, { by: 'machine:farm' })
    await start('a')
    await mesh.pass(20_000)
    await play(b, lose)
    await t.rejects(restore(to), /ledger of server zone/)
  })

t.test('the moves of a bag that is named like a machine outlive their server', async (t) => {
  const { b, bank, items, leave, lose, play, restore, zone } = await network(t)
  const to = await play(b)
  const node = await zone()
  await play(node, bank(10, 'container:backpack'))
  await play(node, bank(20, 'pouch 1,64,-3'))
  await play(node, lose)
  await leave(node)
  await restore(to)
  t.strictSame(await items(), { [GOLD]: 70 })
})

t.test('a withdrawal before the save that is compensated after it does not return', async (t) => {
  const { a, b, items, logIn, mesh, restore, store } = await network(t)
  a.storage('bank').deposit(GOLD, 10)
  await mesh.pass(5_000)
  const { items: bag, session } = await logIn(
    b,
    { [GOLD]: 100 },
    { takeOverAfterMs: undefined, takeOverSilentAfterMs: undefined },
  )
  for (const other of ['a', 'c']) mesh.cut('b', other)
  a.storage('bank').tryWithdraw(GOLD, 10)
  b.storage('bank').withdrawNow(GOLD, 10, { scope: session.scope, mode: 'optimistic' })
  bag[GOLD]! += 10
  await mesh.pass(61_000)
  await mesh.passUntil(session.save())
  await mesh.pass(10_000)
  const earlier = (await store.earlier('steve'))[0]!
  t.match(earlier.state, { state: { [GOLD]: 110 } })
  mesh.heal()
  await until(() => bag[GOLD], { is: 100, mesh, stepMs: 1_000, timeoutMs: 120_000 })
  bag[GOLD] = 1
  await mesh.passUntil(session.close())
  await mesh.pass(10_000)
  await restore(earlier.id)
  t.strictSame(await items(), { [GOLD]: 100 })
})

t.test('a rename that has ended applies before one that uses the id which it has freed', async (t) => {
  const { b, items, lose, mesh, play, restore } = await network(t)
  const to = await play(b, undefined, { 'a:ore': 9 })
  await play(b, ({ session }) => session.storage('bank').insert('a:ore', 2))
  await play(b, lose)
  await mesh.passUntil(b.renames.create('a:ore', 'a:iron'))
  await mesh.pass(10_000)
  await mesh.passUntil(b.renames.delete('a:ore'))
  await mesh.passUntil(b.renames.create('a:ore', 'a:diamond'))
  await mesh.pass(5_000)
  await restore(to)
  t.strictSame(await items(), { 'a:iron': 7 })
})

t.test('copies that a keeper has removed are not taken for a time without moves', async (t) => {
  const world = await network(t, { ledger: { maxCopiedBytes: 65_536 } })
  const { b, bank, leave, lose, mesh, play, restore, zone } = world
  const to = await play(b)
  const first = await zone()
  await play(first, bank(30))
  await leave(first)
  for (let line = 1; line <= 600; line++) {
    b.storage('shop').deposit(GOLD, line, { by: 'player:alex' })
    if (line % 30 === 0) await mesh.pass(600)
  }
  await leave(await zone('zone', { dataDir: '/second' }))
  const later = await play(b)
  await play(b, lose)
  await t.rejects(restore(to), /server zone (is gone|had the save)/)
  await restore(later)
  t.strictSame(await world.items(), { [GOLD]: 70 })
})

t.test('restarts of all servers make neither a restore nor its undo ask for consent', async (t) => {
  const { a, b, bank, c, items, lose, mesh, play, start, store } = await network(t)
  await play(a, bank(1))
  const to = await play(b, bank(2))
  const nodes = { a, b, c }
  for (const name of ['b', 'a', 'c', 'b'] as const) {
    await mesh.passUntil(nodes[name].stop())
    await mesh.pass(3_000)
    nodes[name] = await start(name)
    await mesh.passUntil(nodes[name].ready)
    await play(nodes[name], bank(10))
  }
  await play(nodes.b, lose)
  const restore = (to: string) =>
    mesh.passUntil(nodes.c.players.restore('steve', { to, saves: gameOn(nodes.c, store).saves }))
  const { undo } = await restore(to)
  t.strictSame([await items(), nodes.c.storage('bank').quantity(GOLD)], [{ [GOLD]: 57 }, 43n])
  await mesh.pass(10_000)
  await restore(undo!)
  t.strictSame(await items(), { [GOLD]: 0 })
})

t.test('a name that is used again after a departure needs no consent', async (t) => {
  const { b, bank, items, leave, lose, play, restore, zone } = await network(t)
  const to = await play(b)
  const first = await zone()
  await play(first, bank(30))
  await play(first)
  await leave(first)
  await play(await zone('zone', { dataDir: '/second' }), bank(5))
  await play(b, lose)
  await restore(to)
  t.strictSame(await items(), { [GOLD]: 65 })
})

t.test('a compensation that follows the logout is refused until a login, and then counts once', async (t) => {
  const { a, b, items, logIn, mesh, play, restore } = await network(t)
  a.storage('bank').deposit(GOLD, 10)
  const to = await play(b, undefined, { [GOLD]: 100, 'a:gem': 1 })
  const patient = { takeOverAfterMs: undefined, takeOverSilentAfterMs: undefined }
  const { items: bag, session } = await logIn(b, {}, patient)
  for (const other of ['a', 'c']) mesh.cut('b', other)
  a.storage('bank').tryWithdraw(GOLD, 10)
  b.storage('bank').withdrawNow(GOLD, 10, { scope: session.scope, mode: 'optimistic' })
  bag[GOLD]! += 10
  delete bag['a:gem']
  await mesh.passUntil(session.close())
  mesh.heal()
  await mesh.pass(120_000)
  await t.rejects(restore(to), { message: /server b/ })
  await play(b)
  await restore(to)
  t.strictSame(await items(), { [GOLD]: 100, 'a:gem': 1 })
})
