import { readFileSync } from 'node:fs'
import t from 'tap'
import { OUTSIDE_STORAGES } from '../../src/durable/ledger/core/deals.js'
import type { LedgerEntry } from '../../src/durable/ledger/entry.js'
import { decodeLine, encodeLines, linesIn } from '../../src/durable/ledger/lines.js'
import type { PlacedEntry } from '../../src/durable/ledger/store.js'
import { coreOf } from '../../src/node/internals.js'
import { Rollbacks } from '../../src/node/rollback/rollbacks.js'
import { COIN, dealers, move, told } from './dealers.js'

const FIXTURE = new URL('../../../test/durable/ledger/with-deals/records-1.ndjson', import.meta.url)

t.test('each player has a net line for a save, which only a search with deals gives', async (t) => {
  const { ann, bob, chest, give, node, until } = await dealers(t)
  for (const amount of [500, 200, -100]) give(ann, chest, amount)
  give(ann, bob, 300)
  await until(ann.session.save())
  t.same(told((await until(node.ledger.search({ item: COIN, deals: true }))).entries).sort(), [
    'player:ann dealt -300 player:bob',
    'player:ann dealt -600 world:chest',
    'player:bob dealt +300 player:ann',
  ])
  t.same((await until(node.ledger.search({ item: COIN }))).entries, [])
  t.same((await until(node.ledger.sums())).sums, [])
  t.equal((await until(node.ledger.entries().next())).done, true)
  await t.rejects(node.ledger.search({ deals: 'yes' as never }), /deals is true or false/)
})

t.test('a move through a storage, a settled debt and an inner deal are not counted twice', async (t) => {
  const { ann, bob, chest, give, lines, server, until } = await dealers(t)
  bob.session.correct([{ text: COIN, amount: -3n, by: undefined }])
  const change = () => {
    move(ann, bob, 10)
    bob.session.storage('vault').insert(COIN, 5)
    give(ann, chest, 1)
  }
  server.together([ann.session, bob.session], change)
  await until(ann.session.save())
  t.same(await lines(), ['player:ann dealt -10 player:bob', 'player:ann dealt -1 world:chest'])
  t.same((await lines('player:bob')).sort(), [
    'player:bob dealt +10 player:ann',
    'player:bob durable +5 vault',
  ])
})

t.test('after a power cut at any moment, the lines that stand are those of the stored deals', async (t) => {
  const seen = new Set<string>()
  for (let ms = 0; ms < 15; ms += 0.5) {
    const { ann, bob, give, mesh, start, until } = await dealers(t)
    give(ann, bob, 1)
    await until(ann.session.save())
    give(ann, bob, 300)
    void ann.session.save().catch(() => undefined)
    await mesh.pass(ms)
    mesh.crash('zone', { losePower: true })
    const server = await start()
    const { state } = await until(server.logIn('ann'))
    const { entries } = await until(server.node.ledger.search({ by: 'player:ann', deals: true }))
    seen.add([state[COIN], ...entries.flatMap((line) => (line.type === 'gap' ? [] : line.outcome))].join(' '))
  }
  t.same([...seen].sort(), ['699 dealt dealt', '999 dealt', '999 dealt dealt undone'])
})

t.test("a player's page sums a run of clicks, but not across an earlier save", async (t) => {
  const { ann, chest, give, mesh, node, server, until } = await dealers(t)
  for (let click = 0; click < 30; click++) {
    give(ann, chest, 1)
    if (click === 24) ann.session.keepCopy('before a duel')
    else await until(ann.session.save())
  }
  await mesh.pass(1_000)
  const { deals, moves } = await until(node.players.page('ann', server.saves, 5_000))
  t.same(told(deals), ['player:ann dealt -5 world:chest', 'player:ann dealt -25 world:chest'])
  t.same(moves, [])
})

t.test('a rollback names who has received the loot, and reverses no deal', async (t) => {
  const { ann, bob, chest, give, mesh, node, until } = await dealers(t)
  node.storage('vault').deposit(COIN, 100)
  await mesh.pass(1_000)
  await until(bob.session.storage('vault').take(COIN, 100))
  for (const [from, to, amount] of [
    [ann, chest, 500],
    [bob, ann, 30],
    [bob, chest, 70],
    [chest, ann, 200],
  ] as const) {
    give(from, to, amount)
    await mesh.pass(1_000)
  }
  const sinceMs = (await until(node.ledger.search({ by: 'player:bob' }))).entries[0]!.timeMs
  const limit = { timeoutMs: 5_000 }
  for (const selection of [{ by: 'bob', loose: true }, { storage: 'vault' }]) {
    const { plans } = await until(new Rollbacks(node).draft({ ...selection, sinceMs }, limit))
    t.match(plans[0]!.rows, [{ storage: 'vault', change: 100n }])
    t.same(
      plans[0]!.receivers.map(({ amount, from, to }) => `${from} ${amount} ${to}`),
      ['player:bob 30 player:ann', 'player:bob 70 world:chest', 'world:chest 70 player:ann'],
    )
  }
})

t.test('the records of version 1 are read and written as they are on disk', async (t) => {
  const bytes = readFileSync(FIXTURE)
  const entries = [...linesIn(bytes)].map(({ line }) => decodeLine(line) as LedgerEntry)
  t.same(told(entries), [
    'player:ann dealt -10 player:bób,world:stall',
    'player:ann undone -10 player:bób,world:stall',
  ])
  t.equal(Buffer.from(encodeLines(entries)).toString(), bytes.toString())
})

t.test('a large item that is clicked to and fro has its data in few lines', async (t) => {
  const { ann, chest, give, node, until } = await dealers(t)
  const book = `game:book{text:"${'a page '.repeat(1_000)}"}`
  ann.state[book] = 1
  for (let click = 0; click < 20; click++) {
    give(ann, chest, click % 2 === 0 ? 1 : -1, book)
    await until(ann.session.save())
  }
  const { value } = await until(coreOf(node).durableState.ledger!.backwards(OUTSIDE_STORAGES).next())
  const entries = (value as PlacedEntry[]).map(({ entry }) => entry)
  t.same([entries.length, entries.filter(({ definition }) => definition).length], [20, 2])
})
