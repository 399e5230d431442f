import t from 'tap'
import type { Pacing } from '../../../src/base/util/slices.js'
import { LedgerSums, MAX_SUMS } from '../../../src/durable/ledger/sums.js'
import { InvalidArgumentError, type LedgerLine, type MeshLedgerEntry } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'

const DIAMOND = 'minecraft:diamond'

async function twoServers(t: { teardown(end: () => unknown): void }, ledger = {}) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const a = await mesh.start('a', { ledger })
  const b = await mesh.start('b', { ledger })
  await mesh.pass(2_000)
  return { mesh, a, b }
}

t.test('pages hold every line once, although times repeat and new lines arrive', async (t) => {
  const { mesh, a, b } = await twoServers(t)
  for (let amount = 1; amount <= 90; amount++) {
    ;(amount % 3 === 0 ? b : a).storage('vault').deposit(DIAMOND, amount)
    if (amount % 20 === 0) await mesh.pass(100)
  }
  await mesh.pass(100)
  const seen: MeshLedgerEntry[] = []
  let before: string | undefined
  do {
    const page = await mesh.passUntil(a.ledger.search({ limit: 7, ...(before && { before }) }))
    seen.unshift(...page.entries)
    before = page.next
    b.storage('vault').deposit(DIAMOND, 1_000)
  } while (before)
  const amounts = seen.map((entry) => Number((entry as LedgerLine).amount)).sort((x, y) => x - y)
  t.same(
    amounts,
    Array.from({ length: 90 }, (_, index) => index + 1),
  )
  t.ok(seen.every(({ timeMs }, index) => timeMs >= (seen[index - 1]?.timeMs ?? 0)))

  const range = { sinceMs: seen[20]!.timeMs, untilMs: seen[60]!.timeMs }
  const ranged = await mesh.passUntil(b.ledger.search({ ...range, limit: 40 }))
  t.equal(ranged.entries.length, 40, 'a range includes its start and not its end')
  t.equal(ranged.next, undefined, 'a page that is exactly full promises no other')
  await t.rejects(a.ledger.search({ before: 'nonsense' }), InvalidArgumentError)
  await t.rejects(a.ledger.search({ sinceMs: 2, untilMs: 1 }), InvalidArgumentError)
})

t.test('sums cover all servers, without refusals and what a save has undone', async (t) => {
  const { mesh, a, b } = await twoServers(t)
  const steve = { by: 'player:Steve' }
  a.storage('vault').deposit(DIAMOND, 100, steve)
  b.storage('chest').deposit(DIAMOND, 50, steve)
  a.storage('vault').tryWithdraw(DIAMOND, 30, { by: 'player:alex' })
  t.throws(() => a.storage('vault').withdrawNow(DIAMOND, 999, steve))
  const scope = { player: 'steve' }
  const { durable, mark } = b.checkpoints.begin(scope)
  await mesh.passUntil(durable)
  b.storage('chest').deposit(DIAMOND, 7, { ...steve, scope })
  await mesh.passUntil(b.checkpoints.reconcile({ scope, mark }, 'undo'))
  await mesh.pass(100)

  t.match(await mesh.passUntil(a.ledger.sums()), {
    sums: [{ item: DIAMOND, by: undefined, deposited: 150n, withdrawn: 30n, net: 120n }],
    total: 1,
    gaps: 0,
  })
  t.match((await mesh.passUntil(a.ledger.sums({ groupBy: ['by'] }))).sums, [
    { ...steve, net: 150n },
    { by: 'player:alex', net: -30n },
  ])
  for (const filter of [steve, { by: 'steve', loose: true }])
    t.match(await mesh.passUntil(a.ledger.sums({ ...filter, groupBy: ['storage'], offset: 1, limit: 1 })), {
      sums: [{ storage: 'chest', deposited: 50n, withdrawn: 0n }],
      total: 2,
    })
  await t.rejects(a.ledger.sums({ groupBy: ['who' as 'by'] }), InvalidArgumentError)

  mesh.crash('b')
  t.match((await mesh.passUntil(a.ledger.sums())).servers[1], { state: /silent|unreachable/ })
  await mesh.start('b', { ledger: {} })
  await mesh.pass(5_000)
  t.match(await mesh.passUntil(a.ledger.sums()), { sums: [{ net: 120n }], gaps: 1 })
})

t.test('a search that reaches back beyond a ledger says so', async (t) => {
  const { mesh, a, b } = await twoServers(t, { maxBytes: 1_048_576 })
  for (let round = 0; round < 10; round++) {
    for (let line = 0; line < 150; line++)
      b.storage('vault').deposit(`x:${'y'.repeat(200)}[a="${'z'.repeat(600)}"]`, 1)
    await mesh.pass(200)
  }
  const { servers } = await mesh.passUntil(a.ledger.sums())
  t.same(
    servers.map(({ keptSinceMs }) => keptSinceMs !== undefined),
    [false, true],
  )
  const later = await mesh.passUntil(a.ledger.sums({ sinceMs: servers[1]!.keptSinceMs! }))
  t.same(later.servers[1], { serverId: 'b', state: 'answered' })
})

/** Its clock stands still, so that no slice ever ends. */
const UNHURRIED = { clock: { monotonicMs: () => 0 } } as Pacing

t.test('sums are bounded', async (t) => {
  const sums = new LedgerSums([])
  const sum = { by: undefined, storage: undefined, world: undefined, deposited: 1n, withdrawn: 0n }
  for (let item = 0; item <= MAX_SUMS; item++) sums.add({ ...sum, item: `x:${item}` })
  t.same([(await sums.list(UNHURRIED)).length, sums.isTruncated], [MAX_SUMS, true])
})
