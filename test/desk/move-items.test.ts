import t from 'tap'
import { decodeLine, encodeLines } from '../../src/durable/ledger/lines.js'
import {
  type ItemCounts,
  type LedgerLine,
  type LentSaves,
  memorySaves,
  plainInventory,
} from '../../src/index.js'
import { DIAMOND, historyMesh } from '../node/history-mesh.js'
import { gameOn, storedItems } from './game.js'

const RECORD =
  '{"type":"deposit","time_ms":1000,"outcome":"refused","storage":"","item":"a:gem","amount":"9","by":"operator","group":1,"code":"RESTORE_RECORD","scopes":["player:steve"],"crc":2358391341}'

/** Steve has logged out on `a` with ten diamonds. The operator works on `c`. */
async function network(t: Parameters<typeof historyMesh>[0], limits = {}) {
  const world = await historyMesh(t)
  const { a, c, mesh } = world
  const store = memorySaves({ keepEarlier: {} })
  const logIn = (kit?: ItemCounts) => mesh.passUntil(gameOn(a, store).logIn('steve', kit))
  await mesh.passUntil((await logIn({ [DIAMOND]: 10 })).session.close())
  await mesh.pass(1_000)
  const { saves } = gameOn(c, store, limits)
  const lines = async () =>
    (await mesh.passUntil(c.ledger.search({ scope: { player: 'steve' } }))).entries as readonly LedgerLine[]
  const to = (await store.earlier('steve'))[0]!.id
  const restore = () => mesh.passUntil(c.players.restore('steve', { to, saves, by: 'staff:kim' }))
  return { ...world, store, logIn, saves, lines, restore, items: () => storedItems(store, 'steve') }
}

t.test("an operator's moves are the player's own, and name the operator", async (t) => {
  const { a, c, items, lines, mesh, restore, saves } = await network(t)
  a.storage('prizes').deposit('a:cup', 2)
  await mesh.pass(1_000)
  const taking = { storage: 'evidence', item: DIAMOND, amount: 4, saves, by: 'staff:kim' }
  t.match(await mesh.passUntil(c.players.take('steve', taking)), { amount: 4n, shortfall: undefined })
  const given = await mesh.passUntil(
    c.players.give('steve', { storage: 'prizes', item: 'a:cup', amount: 3n, saves }),
  )
  t.match(given, { amount: 2n, shortfall: { reason: 'storage-lacks' } })
  t.same(await items(), { [DIAMOND]: 6, 'a:cup': 2 })
  await mesh.pass(1_000)
  t.match(await lines(), [
    { type: 'deposit', storage: 'evidence', by: 'player:steve', operator: 'staff:kim' },
    { type: 'withdraw', storage: 'prizes', operator: 'operator' },
  ])
  t.strictSame((await restore()).changes, [], 'a restore leaves them as they are')
})

t.test('a move refuses a player who is online or unknown, and leaves what does not fit', async (t) => {
  const { c, lines, logIn, mesh, saves } = await network(t, { spaceFor: () => 0 })
  const options = { storage: 'bank', item: DIAMOND, saves }
  await t.rejects(mesh.passUntil(c.players.take('stve', options)), { code: 'NOT_FOUND' })
  await t.rejects(c.players.take('steve', { ...options, amount: 1.5 }), { code: 'INVALID_ARGUMENT' })
  t.match(await mesh.passUntil(c.players.take('steve', options)), { amount: 10n })
  t.match(await mesh.passUntil(c.players.give('steve', options)), {
    amount: 0n,
    shortfall: { reason: 'inventory-full' },
  })
  const { session } = await logIn()
  await t.rejects(mesh.passUntil(c.players.give('steve', options)), { code: 'SAVE_IN_USE' })
  await mesh.passUntil(session.storage('bank').take(DIAMOND, 1))
  await mesh.pass(1_000)
  t.equal((await lines()).at(-1)!.operator, undefined)
})

t.test('a move whose save is not stored says that its outcome is open', async (t) => {
  const { c, mesh, store } = await network(t)
  const stored = store.of('steve')
  let writes = 0
  const write = (...all: Parameters<typeof stored.write>) =>
    writes++ === 0 ? stored.write(...all) : new Promise(() => {})
  const { saves } = gameOn(c, store, {}, { write })
  const taking = c.players.take('steve', { storage: 'bank', item: DIAMOND, saves })
  await t.rejects(mesh.passUntil(taking, { timeoutMs: 300_000 }), {
    code: 'OUTCOME_UNKNOWN',
    message: /^10 of the items have moved/,
  })
})

t.test('a move goes through all containers, and finds a large item by its key', async (t) => {
  const { c, mesh, store } = await network(t)
  const book = c.item(`a:book{text:"${'x'.repeat(2_000)}"}`)
  type Bags = Record<string, ItemCounts>
  const open = (options = {}, bags: Bags = { hand: {}, pack: {} }) => {
    const parts = Object.entries(bags).map(([by, counts]) => [by, plainInventory(counts)] as const)
    const apply = (saved: Bags | undefined) => {
      for (const [by, part] of parts) part.apply(saved?.[by])
    }
    const inventory = new Map(parts.map(([by, part]) => [by, part.inventory]))
    return c.saves.open(
      { player: 'ann' },
      { ...store.of('ann'), inventory, snapshot: () => bags, apply, ...options },
    )
  }
  const kit = { hand: { [DIAMOND]: 2 }, pack: { [DIAMOND]: 5, [book.text]: 1 } }
  await mesh.passUntil((await mesh.passUntil(open({}, kit))).close())
  const saves: LentSaves = { open: (_, options) => open(options) }
  await mesh.passUntil(c.players.take('ann', { storage: 'bank', item: DIAMOND, amount: 6, saves }))
  await mesh.passUntil(c.players.take('ann', { storage: 'bank', item: book.key, saves }))
  t.same(await storedItems(store, 'ann'), { hand: { [DIAMOND]: 0 }, pack: { [DIAMOND]: 1 } })
})

t.test('a restore leaves a record that is no move', async (t) => {
  const { c, draft, items, lines, logIn, mesh, restore, saves } = await network(t)
  const { items: bag, session } = await logIn()
  Object.assign(bag, { [DIAMOND]: 1, 'a:dirt': 3 })
  await mesh.passUntil(session.close())
  await restore()
  await mesh.pass(1_000)
  const record = { outcome: 'restored', by: 'staff:kim', scopes: ['player:steve'] }
  t.match(await lines(), [
    { ...record, type: 'withdraw', item: 'a:dirt', amount: 3n },
    { ...record, type: 'deposit', item: DIAMOND, amount: 9n },
  ])
  t.match((await mesh.passUntil(c.players.page('steve', saves, 1_000))).moves, [record, record])
  t.strictSame((await restore()).changes, [])
  t.strictSame((await draft({ by: 'staff:kim' })).plans, [])
  t.strictSame((await mesh.passUntil(c.ledger.sums({ groupBy: ['item'] }))).sums, [])
  t.same(await items(), { [DIAMOND]: 10, 'a:dirt': 0 })
})

t.test('the record is a refusal on the disk, which version 0.6.0 counts and copies', async (t) => {
  const line = decodeLine(Buffer.from(RECORD)) as LedgerLine
  t.match(line, { type: 'deposit', outcome: 'restored', code: undefined, amount: 9n })
  t.equal(Buffer.from(encodeLines([line])).toString(), `${RECORD}\n`)
})
