import t, { type Test } from 'tap'
import {
  type ItemCounts,
  type MeshNode,
  memorySaves,
  PLAYER_OPTIONS,
  plainInventory,
} from '../../../src/index.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { gameOn } from '../../desk/game.js'
import { ChangingMesh, DIRT, MEMBER } from '../changing-mesh.js'

const DISPOSABLE = { disposable: true, retireAfterMs: 20_000, ledger: {} } as const
const OVERDUE = { code: 'SAVE_OVERDUE' }

async function network(t: Test) {
  const { keeper, mesh } = await ChangingMesh.found(t, { ledger: {} })
  const saves = memorySaves({ keepEarlier: {} })
  /** The players whose writes fail, and the latest such write of each. */
  const failing = new Map<string, (() => Promise<void>) | undefined>()
  const open = (node: MeshNode, player: string, items: ItemCounts, more = {}) => {
    const store = saves.of(player)
    const write = (...words: Parameters<typeof store.write>) => {
      if (!failing.has(player) || node === keeper) return store.write(...words)
      failing.set(player, () => store.write(...words))
      return Promise.reject(new Error('connection refused'))
    }
    return node.saves.open(
      { player },
      { ...store, write, ...PLAYER_OPTIONS, ...plainInventory(items), ...more },
    )
  }
  const logIn = async (node: MeshNode, player: string) => {
    const session = await mesh.passUntil(open(node, player, { [DIRT]: 64 }))
    return (amount: number) => session.storage('vault').insert(DIRT, amount).amount
  }
  const countAll = async (...players: string[]) => {
    await mesh.pass(60_000)
    let sum = 0
    for (const player of players) {
      const items: ItemCounts = {}
      await mesh.passUntil((await mesh.passUntil(open(keeper, player, items))).close())
      sum += items[DIRT] ?? 0
    }
    return sum + Number(keeper.storage('vault').quantity(DIRT))
  }
  const lend = (node: MeshNode) =>
    adminAccess(node).lendSaves((scope, options) => open(node, Object.values(scope)[0]!, {}, options))
  return { countAll, failing, keeper, lend, logIn, mesh, open, saves }
}

/** A member whose crash has left Ann's insertion of 60 unsaved, and that runs again. */
async function afterCrash(t: Test) {
  const world = await network(t)
  const { failing, logIn, mesh } = world
  const ann = await logIn(await mesh.ready('zone', MEMBER), 'ann')
  failing.set('ann', undefined)
  ann(60)
  await mesh.pass(1_000)
  mesh.crash('zone')
  return { ...world, zone: await mesh.ready('zone', MEMBER) }
}

t.test('a departure reconciles the saves that a crash has left behind', async (t) => {
  const { countAll, failing, lend, mesh, zone } = await afterCrash(t)
  failing.clear()
  lend(zone)
  t.match(await mesh.passUntil(zone.stop({ depart: true })), { notLeft: undefined, unsaved: [] })
  t.equal(await countAll('ann'), 64)
})

t.test('a departure lets a lent open finish that is already under way', async (t) => {
  const { countAll, failing, mesh, open, saves, zone } = await afterCrash(t)
  failing.clear()
  let answer!: () => void
  const answered = new Promise<void>((resolve) => {
    answer = resolve
  })
  const read = () => answered.then(() => saves.of('ann').read())
  adminAccess(zone).lendSaves((_, options) => open(zone, 'ann', {}, { ...options, read }))
  await mesh.pass(100)
  const stopping = zone.stop({ depart: true })
  await mesh.pass(300)
  answer()
  t.match(await mesh.passUntil(stopping), { notLeft: undefined })
  t.equal(await countAll('ann'), 64)
})

t.test('a departure whose lent open fails or hangs stays, and says why', async (t) => {
  const { lend, mesh, zone } = await afterCrash(t)
  lend(zone)
  t.match((await mesh.passUntil(zone.stop({ depart: true }))).notLeft, /player:ann.*connection refused/)
  const again = await mesh.ready('zone', MEMBER)
  adminAccess(again).lendSaves(() => new Promise(() => undefined))
  const stopping = again.stop({ depart: true, saveTimeoutMs: 3_000 })
  t.match((await mesh.passUntil(stopping, { timeoutMs: 15_000 })).notLeft, /player:ann/)
})

for (const name of ['match', 'match, whose name is in use again'])
  t.test(`tools reach the players of a lost ${name}`, async (t) => {
    const { keeper, logIn, mesh, open, saves } = await network(t)
    const match = await mesh.ready('match', DISPOSABLE)
    await mesh.passUntil((await mesh.passUntil(open(keeper, 'ann', { [DIRT]: 64 }))).close())
    const [{ id }] = (await saves.earlier('ann')) as [Awaited<ReturnType<typeof saves.earlier>>[0]]
    const items: ItemCounts = {}
    await mesh.passUntil(open(match, 'ann', items))
    await logIn(match, 'bob')
    delete items[DIRT]
    await mesh.pass(10_000)
    mesh.crash('match')
    await mesh.pass(10_000)
    const restore = () =>
      mesh.passUntil(
        keeper.players.restore('ann', { to: id, saves: gameOn(keeper, saves).saves, acceptDoubling: true }),
      )
    await t.rejects(restore(), /player:ann.* server match/, 'the server may yet return')
    await mesh.pass(60_000)
    if (name !== 'match') await mesh.ready('match', { ...DISPOSABLE, dataDir: '/next' })

    t.match((await restore()).changes, [{ item: DIRT, amount: 64n }])
    t.same((await restore()).changes, [])
    await mesh.passUntil((await mesh.passUntil(open(keeper, 'bob', {}, { ifOffline: true }))).close())
    t.equal(await saves.delete('bob'), true)
  })

t.test('without a lasting server, one overdue save stops the moves of all sessions', async (t) => {
  const { logIn, mesh } = await network(t)
  const match = await mesh.ready('match', DISPOSABLE)
  const [ann, bob] = [await logIn(match, 'ann'), await logIn(match, 'bob')]
  mesh.cut('match', 'keeper')
  ann(1)
  await mesh.pass(2_100)
  t.throws(() => bob(64), { ...OVERDUE, message: /no lasting server/ })
  mesh.heal()
  await mesh.pass(10_000)
  t.equal(bob(64), 64n)
})

t.test(
  'a store that is away stops all sessions, and saves that fail by themselves stop no other',
  async (t) => {
    const { failing, logIn, mesh } = await network(t)
    const match = await mesh.ready('match', DISPOSABLE)
    const [ann, bob, cyd] = [await logIn(match, 'ann'), await logIn(match, 'bob'), await logIn(match, 'cyd')]
    for (const [name, insert] of [['cyd', cyd] as const, ['bob', bob] as const]) {
      failing.set(name, undefined)
      insert(1)
      for (let step = 0; step < 20; step++) {
        await mesh.pass(250)
        t.equal(ann(1), 1n)
      }
    }
    failing.clear()
    await mesh.pass(2_000)
    for (const name of ['ann', 'bob', 'cyd']) failing.set(name, undefined)
    ann(1)
    await mesh.pass(500)
    t.throws(() => cyd(1), { ...OVERDUE, message: /several players.*connection refused/ })
    failing.clear()
    await mesh.pass(1_000)
    t.equal(cyd(1), 1n)
  },
)

t.test('failed logouts show an outage too', async (t) => {
  const { failing, logIn, mesh, open } = await network(t)
  const match = await mesh.ready('match', DISPOSABLE)
  const bob = await logIn(match, 'bob')
  const ann = await mesh.passUntil(open(match, 'ann', {}))
  for (const name of ['ann', 'bob']) failing.set(name, undefined)
  ann.close().catch(() => undefined)
  await mesh.pass(500)
  t.throws(() => bob(64), OVERDUE)
  failing.clear()
  await mesh.pass(5_000)
  t.equal(bob(64), 64n)
})

t.test('a match names the players whose undo it could tell nobody', async (t) => {
  const { failing, mesh, open } = await network(t)
  const match = await mesh.ready('match', DISPOSABLE)
  const ann = await mesh.passUntil(open(match, 'ann', { [DIRT]: 64 }))
  failing.set('ann', undefined)
  await t.rejects(mesh.passUntil(ann.save()))
  ann.storage('vault').insert(DIRT, 60)
  await mesh.pass(1_000)
  mesh.cut('match', 'keeper')
  t.match(await mesh.passUntil(match.stop({ saveTimeoutMs: 100 })), { notUndone: [{ player: 'ann' }] })
})

t.test('the sessions of a lasting server keep an allowance each', async (t) => {
  const { failing, logIn, mesh } = await network(t)
  const zone = await mesh.ready('zone', MEMBER)
  const inserts = [await logIn(zone, 'ann'), await logIn(zone, 'bob'), await logIn(zone, 'cyd')]
  for (const name of ['ann', 'bob', 'cyd']) failing.set(name, undefined)
  for (const insert of inserts) {
    t.equal(insert(1), 1n)
    await mesh.pass(5_000)
  }
})

for (const lands of [true, false])
  t.test(`a match undoes the moves after a failed write that ${lands ? 'lands' : 'is lost'}`, async (t) => {
    const { countAll, failing, logIn, mesh } = await network(t)
    const match = await mesh.ready('match', DISPOSABLE)
    const ann = await logIn(match, 'ann')
    failing.set('ann', undefined)
    ann(4)
    await mesh.pass(500)
    ann(60)
    const report = await mesh.passUntil(match.stop({ depart: true }))
    t.match(report, { notUndone: [{ player: 'ann' }], notLeft: /player:ann/ })
    t.ok(mesh.hasLogged(/^match: .*moves of player:ann that it could not undo/))
    t.notOk(mesh.hasLogged(/had left the inventory/))
    if (lands) await failing.get('ann')!()
    t.equal(await countAll('ann'), 64)
  })

t.test('a match that returns after its undo still reconciles the stored save', async (t) => {
  const { countAll, failing, logIn, mesh } = await network(t)
  const match = await mesh.ready('match', DISPOSABLE)
  const ann = await logIn(match, 'ann')
  failing.set('ann', undefined)
  ann(4)
  await mesh.pass(500)
  ann(60)
  await mesh.passUntil(match.stop({ saveTimeoutMs: 100 }))
  await mesh.ready('match', DISPOSABLE)
  t.equal(await countAll('ann'), 64)
})
