import t, { type Test } from 'tap'
import { readLines } from '../../../src/history/read-lines.js'
import { type MeshLedgerEntry, type MeshNode, memorySaves } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { Rollbacks } from '../../../src/node/rollback/rollbacks.js'
import { TestMesh } from '../../../src/testing.js'
import { gameOn, storedItems } from '../../desk/game.js'
import { DIAMOND, LIMIT, linesOf, STEVE } from '../history-mesh.js'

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
  const mine = await mesh.start('mine', { role: 'member', keeper: false, worlds: WORLDS, ledger: {} })
  await mesh.passUntil(mine.ready)
  await mesh.pass(2_000)
  const leave = async () => {
    await mesh.passUntil(mine.stop({ depart: true }))
    do await mesh.pass(2_000)
    while (coreOf(desk).retirements.status().length > 0)
  }
  return { mesh, hub, lobby, desk, mine, leave }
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
  const { desk, leave, lobby, mesh, mine } = await network(t, [], WORLDS)
  fillBanks(mine)
  await leave()
  await mesh.passUntil(lobby.stop())
  await mesh.pass(5_000)
  const rollBack = async () => {
    await mesh.passUntil((await mesh.passUntil(new Rollbacks(desk).draft(STEVE, LIMIT))).run(LIMIT))
    await mesh.pass(2_000)
    return banksOf(desk).map((bank) => bank.quantity(DIAMOND))
  }
  const { shortfalls } = await mesh.passUntil(desk.ledger.search(STEVE))
  t.match(
    shortfalls.filter(({ cause }) => cause === 'worlds'),
    [{ serverId: 'mine', message: /end, nether$/ }],
  )
  t.strictSame(await rollBack(), [6n, 15n, 24n])
  await mesh.passUntil((await mesh.start('lobby', { keeper: true, worlds: WORLDS, ledger: {} })).ready)
  await mesh.pass(10_000)
  t.strictSame(await rollBack(), [0n, 0n, 0n])
})
