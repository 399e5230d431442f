import t, { type Test } from 'tap'
import { readLines } from '../../../src/history/read-lines.js'
import { type MeshLedgerEntry, type MeshNode, memorySaves } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { LedgerReading } from '../../../src/node/rollback/ledger-reading.js'
import { RestoreNotices } from '../../../src/node/rollback/restore-notices.js'
import { type RollbackRequest, Rollbacks } from '../../../src/node/rollback/rollbacks.js'
import { TestMesh } from '../../../src/testing.js'
import { gameOn, storedItems } from '../../desk/game.js'
import { DIAMOND, LIMIT, linesOf, STEVE } from '../history-mesh.js'

const ALEX = { by: 'player:alex' }
const WORLDS = ['nether', 'end']

/** The keepers `hub` and `lobby` get the lines of `mine`, which hosts both worlds. `hub` comes first among equals. */
async function network(t: Test, ofHub: string[], ofLobby: string[]) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const start = (name: string, keeper: boolean, worlds: string[]) =>
    mesh.start(name, { keeper, worlds, ledger: {} })
  const [hub, lobby] = [await start('hub', true, ofHub), await start('lobby', true, ofLobby)]
  const desk = await start('desk', false, WORLDS)
  while (hub.raft.view()?.peers.filter(({ voter }) => voter).length !== 3) await mesh.pass(500)
  const startMine = async () => {
    const node = await mesh.start('mine', { role: 'member', keeper: false, worlds: WORLDS, ledger: {} })
    await mesh.passUntil(node.ready)
    await mesh.pass(2_000)
    return node
  }
  const mine = await startMine()
  const leave = async () => {
    await mesh.passUntil(mine.stop({ depart: true }))
    do await mesh.pass(2_000)
    while (coreOf(desk).retirements.status().length > 0)
  }
  const rollBack = async (request: RollbackRequest) => {
    await mesh.passUntil((await mesh.passUntil(new Rollbacks(desk).draft(request, LIMIT))).run(LIMIT))
    await mesh.pass(2_000)
    return banksOf(desk).map((bank) => bank.quantity(DIAMOND))
  }
  return { mesh, hub, lobby, desk, mine, leave, rollBack, startMine }
}

const banksOf = (node: MeshNode) => [
  node.storage('bank'),
  ...WORLDS.map((world) => node.storage('bank', { world })),
]

/** Deposits the amounts from 1 to 9, three into each bank, and all in one millisecond. */
function fillBanks(node: MeshNode): void {
  const banks = banksOf(node)
  for (let amount = 1; amount <= 9; amount++)
    banks[Math.floor((amount - 1) / 3)]!.deposit(DIAMOND, amount, STEVE)
}

const ALL_LINES = Array.from({ length: 9 }, (_, index) => `mine ${index + 1}`)
const HOSTINGS = {
  'one keeper hosts every world': [[], WORLDS],
  'each keeper hosts another world': [['end'], ['nether']],
}

for (const [hosting, [ofHub, ofLobby]] of Object.entries(HOSTINGS)) {
  for (const end of ['stopped', 'killed'])
    t.test(`searches and sums have all lines of a ${end} server, if ${hosting}`, async (t) => {
      const { lobby, mesh, mine } = await network(t, ofHub!, ofLobby!)
      fillBanks(mine)
      await mesh.pass(5_000)
      if (end === 'stopped') await mesh.passUntil(mine.stop())
      else mesh.crash('mine')
      await mesh.pass(20_000)

      const found = await mesh.passUntil(lobby.ledger.search(STEVE))
      t.strictSame(linesOf(found), ALL_LINES)
      t.notOk(found.shortfalls.some(({ cause }) => cause === 'worlds'))
      const entries: MeshLedgerEntry[] = []
      let before: string | undefined
      do {
        const page = await mesh.passUntil(
          lobby.ledger.search({ ...STEVE, limit: 2, ...(before && { before }) }),
        )
        entries.unshift(...page.entries)
        before = page.next
      } while (before)
      t.strictSame(linesOf({ entries }), ALL_LINES, 'in pages')
      const newest = await mesh.passUntil(lobby.ledger.search({ ...STEVE, limit: 1 }))
      t.strictSame(linesOf(newest), ['mine 9'], 'a repeat does not take the place of its line')
      const ofNether = await mesh.passUntil(lobby.ledger.search({ storage: 'bank', world: 'nether' }))
      t.strictSame(linesOf(ofNether), ['mine 4', 'mine 5', 'mine 6'])
      const { sums } = await mesh.passUntil(lobby.ledger.sums({ groupBy: ['player'] }))
      t.match(sums, [{ ...STEVE, deposited: 45n }])
    })

  t.test(`a rollback reverses each line of a server that has left once, if ${hosting}`, async (t) => {
    const { desk, leave, mesh, mine } = await network(t, ofHub!, ofLobby!)
    for (const bank of banksOf(desk)) bank.deposit(DIAMOND, 100)
    fillBanks(mine)
    await leave()
    for (const attempt of ['first', 'repeated']) {
      const draft = await mesh.passUntil(new Rollbacks(desk).draft(STEVE, LIMIT))
      await mesh.passUntil(draft.run(LIMIT))
      await mesh.pass(2_000)
      t.strictSame(
        banksOf(desk).map((bank) => bank.quantity(DIAMOND)),
        [100n, 100n, 100n],
        attempt,
      )
    }
  })

  t.test(`sums leave out the moves that a later run has undone, if ${hosting}`, async (t) => {
    const { desk, mesh, mine, startMine } = await network(t, ofHub!, ofLobby!)
    const store = memorySaves()
    const first = await mesh.passUntil(gameOn(mine, store).logIn('steve', { [DIAMOND]: 100 }))
    for (const world of WORLDS) first.session.storage('bank', { world }).insert(DIAMOND, 5)
    await mesh.passUntil(first.session.close())
    let isHanging = false
    const write = (...save: Parameters<ReturnType<typeof store.of>['write']>) =>
      isHanging ? new Promise(() => {}) : store.of('steve').write(...save)
    const { session } = await mesh.passUntil(gameOn(mine, store).logIn('steve', {}, { write }))
    isHanging = true
    session.storage('bank').insert(DIAMOND, 30)
    session.storage('bank', { world: 'nether' }).insert(DIAMOND, 20)
    await mesh.pass(4_000)
    mesh.crash('mine')
    const restarted = await startMine()
    const last = await mesh.passUntil(gameOn(restarted, store).logIn('steve'))
    await mesh.passUntil(last.session.close())
    await mesh.pass(5_000)
    await mesh.passUntil(restarted.stop())
    await mesh.pass(5_000)
    const { sums } = await mesh.passUntil(desk.ledger.sums({ groupBy: ['player'] }))
    t.match(sums, [{ ...STEVE, net: 10n }])
  })

  t.test(`a restore and a correction know the moves of a server that has left, if ${hosting}`, async (t) => {
    const { desk, leave, mesh, mine } = await network(t, ofHub!, ofLobby!)
    const store = memorySaves({ keepEarlier: { everyMs: 60_000 } })
    const [support, game] = [gameOn(desk, store), gameOn(mine, store)]
    const first = await mesh.passUntil(support.logIn('steve', { [DIAMOND]: 100 }))
    await mesh.passUntil(first.session.close())
    await mesh.pass(10_000)
    const { session } = await mesh.passUntil(game.logIn('steve'))
    for (const world of WORLDS) session.storage('bank', { world }).insert(DIAMOND, 30)
    await mesh.passUntil(session.close())
    await leave()

    const read = await mesh.passUntil(readLines(coreOf(desk), { scope: 'player:steve' }, LIMIT))
    t.strictSame(linesOf(read), ['mine 30', 'mine 30'], 'the reading by which a late save is corrected')
    const { id } = (await store.earlier('steve')).at(-1)!
    const plan = await mesh.passUntil(desk.players.restore('steve', { to: id, saves: support.saves }))
    t.strictSame(plan.moves.map(({ world }) => world).sort(), WORLDS.toSorted())
    t.strictSame(
      await storedItems(store, 'steve'),
      { [DIAMOND]: 40 },
      'what is in the banks is not given back',
    )
  })
}

t.test('a rollback waits for the keeper that has a world, and then reverses it', async (t) => {
  const { desk, leave, lobby, mesh, mine, rollBack } = await network(t, [], WORLDS)
  fillBanks(mine)
  await leave()
  await mesh.passUntil(lobby.stop())
  await mesh.pass(5_000)
  const { shortfalls } = await mesh.passUntil(desk.ledger.search(STEVE))
  t.match(
    shortfalls.filter(({ cause }) => cause === 'worlds'),
    [{ serverId: 'mine', message: /end, nether$/ }],
  )
  t.strictSame(await rollBack(STEVE), [6n, 15n, 24n])
  t.strictSame(
    await rollBack({ ...STEVE, storage: 'bank' }),
    [0n, 15n, 24n],
    'a shared storage need not wait',
  )
  await mesh.passUntil((await mesh.start('lobby', { keeper: true, worlds: WORLDS, ledger: {} })).ready)
  await mesh.pass(10_000)
  t.strictSame(await rollBack(STEVE), [0n, 0n, 0n])
})

t.test('a later page repeats no line when the first keeper has come to lack a world', async (t) => {
  const { desk, mesh, mine } = await network(t, [], WORLDS)
  for (let amount = 1; amount <= 6; amount++) mine.storage('bank').deposit(DIAMOND, amount, STEVE)
  await mesh.pass(5_000)
  for (const other of ['hub', 'lobby', 'desk']) mesh.cut('mine', other)
  await mesh.pass(15_000)
  let page = await mesh.passUntil(desk.ledger.search({ ...STEVE, limit: 3 }))
  const lines = linesOf(page)
  mine.storage('bank', { world: 'nether' }).deposit(DIAMOND, 1, ALEX)
  mesh.heal()
  await mesh.pass(25_000)
  while (page.next) {
    page = await mesh.passUntil(desk.ledger.search({ ...STEVE, limit: 3, before: page.next }))
    lines.unshift(...linesOf(page))
  }
  t.strictSame(lines, ALL_LINES.slice(0, 6))
})

t.test('a keeper that has added a world supplies its lines since then', async (t) => {
  const { desk, leave, lobby, mesh, mine, rollBack } = await network(t, [], [])
  const bank = mine.storage('bank', { world: 'nether' })
  bank.deposit(DIAMOND, 3_000, ALEX)
  await mesh.pass(5_000)
  await mesh.passUntil(lobby.worlds.add('nether'))
  await mesh.pass(5_000)
  await mesh.passUntil(bank.take(DIAMOND, 2_000, STEVE))
  await mesh.pass(5_000)
  await leave()
  const found = await mesh.passUntil(desk.ledger.search(STEVE))
  t.strictSame(linesOf(found), ['mine 2000'])
  t.match(found.shortfalls, [{ cause: 'worlds', message: /of which no keeper has all lines: nether$/ }])
  t.strictSame(await rollBack(STEVE), [0n, 3_000n, 0n])
})

for (const obstacle of ['has crashed', 'has left while a keeper is away', 'does not answer for its cut'])
  t.test(`a rollback does not repeat a restore on a server that ${obstacle}`, async (t) => {
    const { desk, leave, lobby, mesh, mine, rollBack, startMine } = await network(t, [], [])
    const wallMs = () => Math.floor(coreOf(desk).environment.clock.wallMs())
    desk.storage('bank').deposit(DIAMOND, 100)
    mine.storage('shed', { world: 'nether' }).deposit(DIAMOND, 1, ALEX)
    await mesh.pass(2_000)
    const sinceMs = wallMs()
    await mesh.pass(2_000)
    await mesh.passUntil(desk.storage('bank').take(DIAMOND, 50, STEVE))
    await mesh.pass(2_000)
    mine.storage('bank').deposit(DIAMOND, 50, { by: `restore:${new Date(sinceMs).toISOString()}` })
    await mesh.pass(3_000)
    let mend: () => unknown
    if (obstacle === 'has crashed') {
      mesh.crash('mine')
      mend = startMine
    } else if (obstacle === 'has left while a keeper is away') {
      await leave()
      await mesh.passUntil(lobby.stop())
      mend = () => mesh.start('lobby', { keeper: true, worlds: [], ledger: {} })
    } else {
      const { reportRequests } = coreOf(desk).auditor
      const { ask } = reportRequests
      reportRequests.ask = async () => undefined
      mend = () => Object.assign(reportRequests, { ask })
    }
    await mesh.pass(8_000)

    const withRestore = { storage: 'bank', sinceMs }
    t.strictSame(await rollBack(STEVE), [100n, 0n, 0n])
    t.strictSame(
      await rollBack(withRestore),
      [100n, 0n, 0n],
      'a selected restore that cannot be reversed stands',
    )
    await mend()
    await mesh.pass(10_000)
    t.strictSame(await rollBack(withRestore), [100n, 0n, 0n], 'the theft and its restore cancel out')
  })

for (const step of ['restoreLines', 'feed'] as const)
  t.test(`a plan is refused if the server of a restore stops before ${step}`, async (t) => {
    const { desk, mesh, mine } = await network(t, [], [])
    desk.storage('bank').deposit(DIAMOND, 100)
    await mesh.pass(4_000)
    const sinceMs = Math.floor(coreOf(desk).environment.clock.wallMs())
    await mesh.pass(2_000)
    await mesh.passUntil(desk.storage('bank').take(DIAMOND, 50, STEVE))
    mine.storage('bank').deposit(DIAMOND, 50, { by: `restore:${new Date(sinceMs).toISOString()}` })
    await mesh.pass(4_000)
    const reading = LedgerReading.prototype as unknown as Record<string, (...args: unknown[]) => unknown>
    const original = reading[step]!
    t.teardown(() => Object.assign(reading, { [step]: original }))
    reading[step] = async function (this: LedgerReading, ...args) {
      if (this.serverId === 'mine') await mine.stop()
      return original.apply(this, args)
    }
    await t.rejects(mesh.passUntil(new Rollbacks(desk).draft({ storage: 'bank', sinceMs }, LIMIT)), {
      message: /mine stopped answering/,
    })
  })

for (const world of [undefined, 'nether'])
  t.test(
    `a rollback in ${world ?? 'no world'} is refused only while a restore's lines are away`,
    async (t) => {
      const { desk, mesh, mine, rollBack, startMine } = await network(t, [], [])
      const bankOf = (node: MeshNode) => node.storage('bank', world === undefined ? {} : { world })
      bankOf(desk).deposit(DIAMOND, 100)
      desk.storage('shed').deposit(DIAMOND, 5, ALEX)
      await mesh.pass(4_000)
      const backupMs = Math.floor(coreOf(desk).environment.clock.wallMs())
      await mesh.pass(2_000)
      await mesh.passUntil(bankOf(desk).take(DIAMOND, 50, STEVE))
      await mesh.pass(2_000)
      await mesh.passUntil(
        new RestoreNotices(mine).announce({ storage: 'bank', world, backupMs, changes: 1 }, LIMIT),
      )
      bankOf(mine).deposit(DIAMOND, 50, { by: `restore:${new Date(backupMs).toISOString()}` })
      await mesh.pass(4_000)
      mesh.crash('mine')
      await mesh.pass(8_000)

      // The keepers host no world, so they have only the lines of the shared storages.
      if (world === undefined) await rollBack(STEVE)
      else
        await t.rejects(rollBack(STEVE), {
          code: 'CONFLICT',
          message: /mine has begun to put bank in nether back/,
        })
      t.equal(bankOf(desk).quantity(DIAMOND), 100n)
      await rollBack(ALEX)
      t.equal(desk.storage('shed').quantity(DIAMOND), 0n, 'other storages can be rolled back')
      await startMine()
      await mesh.pass(10_000)
      await rollBack(STEVE)
      t.equal(bankOf(desk).quantity(DIAMOND), 100n)
    },
  )

/** Steve has taken 50 of 100 diamonds, and `announce` begins to give them back from a backup. */
async function robbedBank(t: Test) {
  const found = await network(t, [], [])
  const { desk, mesh, mine } = found
  desk.storage('bank').deposit(DIAMOND, 100)
  const backupMs = Math.floor(coreOf(desk).environment.clock.wallMs())
  await mesh.pass(2_000)
  await mesh.passUntil(desk.storage('bank').take(DIAMOND, 50, STEVE))
  await mesh.pass(2_000)
  const notice = { storage: 'bank', world: undefined, backupMs, changes: 1 }
  return {
    ...found,
    announce: (node = mine) => mesh.passUntil(new RestoreNotices(node).announce(notice, LIMIT)),
    giveBack: (node = mine, item: string = DIAMOND) =>
      node.storage('bank').deposit(item, 50, { by: `restore:${new Date(backupMs).toISOString()}` }),
  }
}

for (const fate of ['runs', 'has left'])
  t.test(`a restore that has failed holds up a rollback for a minute, if its server ${fate}`, async (t) => {
    const { announce, leave, mesh, rollBack } = await robbedBank(t)
    await announce()
    await t.rejects(rollBack(STEVE), { code: 'CONFLICT' })
    if (fate === 'has left') await leave()
    await mesh.pass(60_000)
    t.strictSame(await rollBack(STEVE), [100n, 0n, 0n])
  })

t.test('a rollback does not repeat a restore whose lines a crash has lost', async (t) => {
  const { announce, desk, giveBack, mesh, rollBack, startMine } = await robbedBank(t)
  await announce()
  await mesh.passUntil(giveBack().reached('LOCAL'))
  mesh.crash('mine')
  const restarted = await startMine()
  await mesh.pass(60_000)
  await t.rejects(rollBack(STEVE), { code: 'CONFLICT' })
  await announce(restarted)
  giveBack(restarted, 'dirt')
  await mesh.pass(60_000)
  await t.rejects(rollBack(STEVE), { code: 'CONFLICT' }, 'also after a repeat that changes another item')
  t.equal(desk.storage('bank').quantity(DIAMOND), 100n)
})

t.test('a draft is refused if a restore has begun since, although its server has left', async (t) => {
  const { announce, desk, giveBack, leave, mesh } = await robbedBank(t)
  const draft = await mesh.passUntil(new Rollbacks(desk).draft(STEVE, LIMIT))
  await announce()
  giveBack()
  await leave()
  await t.rejects(mesh.passUntil(draft.run(LIMIT)), { message: /a storage was restored meanwhile/ })
  await mesh.pass(2_000)
  t.equal(desk.storage('bank').quantity(DIAMOND), 100n)
})

t.test('a draft is refused if a server has joined, restored and left since', async (t) => {
  const { announce, desk, giveBack, mesh } = await robbedBank(t)
  const draft = await mesh.passUntil(new Rollbacks(desk).draft(STEVE, LIMIT))
  const guest = await mesh.start('guest', { role: 'member', keeper: false, ledger: {} })
  await mesh.passUntil(guest.ready)
  await mesh.pass(2_000)
  await announce(guest)
  giveBack(guest)
  await mesh.passUntil(guest.stop({ depart: true }))
  await mesh.pass(30_000)
  await t.rejects(mesh.passUntil(draft.run(LIMIT)), { message: /a storage was restored meanwhile/ })
})
