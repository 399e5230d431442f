import t from 'tap'
import { ServedNode } from '../../../src/admin/served-node.js'
import { reportSupply } from '../../../src/admin/supply/report.js'
import type { LedgerSearchOptions } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { DIAMOND, historyMesh, linesOf } from '../history-mesh.js'

t.test(
  'a loose search takes an actor or an item exactly on request, also from a server of 1.0.0',
  async (t) => {
    const { a, c, mesh } = await historyMesh(t)
    const bank = a.storage('bank')
    bank.deposit(DIAMOND, 1, { by: 'player:steve' })
    bank.deposit(DIAMOND, 2, { by: 'bag', scope: { player: 'steve' } })
    bank.deposit(`${DIAMOND}{cut:1}`, 4, { by: 'player:steve' })
    bank.deposit(DIAMOND, 8, { by: 'bag', scope: { player: 'Steve' } })
    await mesh.pass(2_000)
    const check = async (exact: LedgerSearchOptions, amounts: number[]) => {
      const filter = { by: 'player:steve', item: DIAMOND, loose: true, ...exact }
      t.strictSame(
        linesOf(await mesh.passUntil(c.ledger.search(filter))),
        amounts.map((amount) => `a ${amount}`),
      )
      for (const groupBy of [['player'], ['storage'], []] as const) {
        const { sums } = await mesh.passUntil(c.ledger.sums({ ...filter, groupBy }))
        t.equal(
          sums.reduce((total, { net }) => total + Number(net), 0),
          amounts.reduce((total, each) => total + each),
          `by [${groupBy}]`,
        )
      }
    }
    const checkAll = async () => {
      await check({}, [1, 2, 4, 8])
      await check({ exactBy: true }, [1, 2, 4])
      await check({ exactBy: true, exactItem: true }, [1, 2])
    }
    await checkAll()

    // A server of 1.0.0 reads the question without its last two fields.
    const { reportRequests } = coreOf(a).auditor
    const searchHere = reportRequests.searchHere.bind(reportRequests)
    reportRequests.searchHere = ({ exactBy: _, exactItem: __, ...search }) => searchHere(search)
    await checkAll()
  },
)

t.test('a renamed item keeps its history, under either name', async (t) => {
  const { a, c, mesh } = await historyMesh(t)
  a.storage('barn').deposit('grass', 1)
  a.storage('barn').deposit('dirt', 2)
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  await mesh.pass(2_000)
  a.storage('barn').deposit('short_grass', 4)
  await mesh.pass(2_000)
  for (const item of ['grass', 'short_grass'])
    for (const way of [{}, { loose: true }, { loose: true, exactItem: true }]) {
      t.strictSame(linesOf(await mesh.passUntil(c.ledger.search({ item, ...way }))), ['a 1', 'a 4'])
      const { sums } = await mesh.passUntil(c.ledger.sums({ item, ...way }))
      t.match(sums, [{ item: 'minecraft:short_grass', net: 5n }])
    }
})

t.test('Supply names the players behind their bags, and sums can begin with the largest taker', async (t) => {
  const { a, c, mesh } = await historyMesh(t)
  const served = new ServedNode(c, undefined, [])
  const ofBag = (player: string) => ({ by: 'bag', scope: { player } })
  a.storage('bank').deposit('emerald', 500, ofBag('ann'))
  a.storage('bank').deposit('emerald', 40, ofBag('bob'))
  await mesh.passUntil(a.storage('bank').withdraw('emerald', 3, ofBag('ann')))
  a.storage('bank').deposit('emerald', 90, { by: 'mint' })
  await mesh.passUntil(a.storage('bank').withdraw('emerald', 70, ofBag('cat')))
  await mesh.pass(5_000)
  const query = { sort: 'hour', limit: 20, fresh: true, depositors: 'hour', timeout_ms: 2_000 } as const
  const { items } = await mesh.passUntil(reportSupply(served, query))
  t.strictSame(items[0]!.depositors, [
    { by: 'player:ann', net: 497n },
    { by: 'mint', net: 90n },
    { by: 'player:bob', net: 40n },
  ])
  const takers = await mesh.passUntil(c.ledger.sums({ groupBy: ['player'], order: 'withdrawals', limit: 1 }))
  t.match(takers, { total: 4, sums: [{ by: 'player:cat', net: -70n }] })
})
