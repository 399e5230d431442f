import t from 'tap'
import { ReportRequests } from '../../../src/audit/report-requests.js'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { MessageType } from '../../../src/base/codec/message-type.js'
import { LAST_LINES_MS } from '../../../src/base/model/timings.js'
import { SHARED_PARTITION } from '../../../src/durable/commit/partitions.js'
import { historyOf, overlaps } from '../../../src/history/core/server-history.js'
import { LineKeeper } from '../../../src/history/line-keeper.js'
import { LineSender, PASSED_BYTES_A_SECOND } from '../../../src/history/line-sender.js'
import type { MeshLedgerEntry, MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { DIAMOND, historyMesh, linesOf, MEMORY_ONLY, STEVE } from '../history-mesh.js'

t.test('the lines of servers that have left are found once, also under a reused name', async (t) => {
  const { mesh, c, retired, search, warnings, zone } = await historyMesh(t)
  for (const amount of [1, 2]) {
    const node = await zone()
    node.storage('vault').deposit(DIAMOND, amount, STEVE)
    t.equal((await mesh.passUntil(node.stop({ depart: true }))).notLeft, undefined)
    await retired()
  }
  const gone = await search()
  t.same(linesOf(gone), ['zone 1', 'zone 2'], 'a line from the last moment is among them')
  t.match(gone.servers.at(-1), { serverId: 'zone', state: 'gone', missing: undefined })
  t.notOk(warnings.some((text) => text.includes('ledger lines')))
  const later = await search({ sinceMs: gone.entries.at(-1)!.timeMs + 10_000 })
  t.equal(later.servers.length, 3, 'a server is not listed for a time after it')

  const third = await zone()
  third.storage('vault').deposit(DIAMOND, 4, STEVE)
  await mesh.pass(2_000)
  t.same(linesOf(await search()), ['zone 1', 'zone 2', 'zone 4'], 'its directory and two keepers have them')
  t.match((await mesh.passUntil(c.ledger.sums(STEVE))).sums, [{ net: 7n }])
})

t.test('a stopped and a lost server are answered for, and what they may have kept is named', async (t) => {
  const { mesh, retire, retired, search, zone } = await historyMesh(t)
  const [stopped, lost] = [await zone('stopped'), await zone('lost', { ...MEMORY_ONLY, disposable: true })]
  lost.storage('vault').deposit(DIAMOND, 1, STEVE)
  lost.storage('vault').deposit(DIAMOND, 9, { by: 'machine:pump' })
  await mesh.pass(2_000)
  lost.storage('vault').deposit(DIAMOND, 2, STEVE)
  mesh.crash('lost')
  stopped.storage('vault').deposit(DIAMOND, 3, STEVE)
  await mesh.passUntil(stopped.stop())
  await mesh.pass(20_000)
  const away = await search()
  t.same(linesOf(away), ['lost 1', 'stopped 3'])
  t.match(away.servers.at(-1), { serverId: 'stopped', state: 'unreachable', copiedBy: [/^[ab]$/] })
  await zone('stopped')
  await retire('lost')
  await retired()
  const { entries, servers } = await search()
  const source = servers.find(({ serverId }) => serverId === 'lost')!
  t.match(source, { state: 'gone', lacksMachines: true, missing: [{ sinceMs: entries[0]!.timeMs }] })
  const after = await search({ sinceMs: source.missing![0]!.untilMs! + 1 })
  t.notOk(
    after.servers.some(({ missing }) => missing),
    'nothing is missing after its retirement',
  )
})

t.test('pages hold each line once, although its server returns between them', async (t) => {
  const { mesh, search, zone } = await historyMesh(t)
  const node = await zone()
  for (let amount = 1; amount <= 9; amount++) node.storage('vault').deposit(DIAMOND, amount, STEVE)
  await mesh.passUntil(node.stop())
  await mesh.pass(1_000)
  const entries: MeshLedgerEntry[] = []
  let before: string | undefined
  do {
    const page = await search({ limit: 4, ...(before && { before }) })
    if (!before) await zone()
    entries.unshift(...page.entries)
    before = page.next
  } while (before)
  t.same(
    linesOf({ entries }),
    Array.from({ length: 9 }, (_, index) => `zone ${index + 1}`),
  )
})

t.test('a line is passed only once the keeper holds its write', async (t) => {
  const { mesh, a, zone } = await historyMesh(t, ['a'])
  const node = await zone()
  const { acknowledgements } = coreOf(a).gossip.replicator
  const { replica } = coreOf(node).durableState.incarnation
  const durable = acknowledgements.get.bind(acknowledgements)
  const held = durable('a', SHARED_PARTITION, replica)
  acknowledgements.get = (...asked) => (asked[0] === 'a' && asked[2] === replica ? held : durable(...asked))
  const copied = async () => {
    const copies = (await mesh.passUntil(coreOf(a).durableState.ledger!.copies()))!
    return (await mesh.passUntil(copies.backwards(STEVE)[Symbol.asyncIterator]().next())).value?.length ?? 0
  }
  node.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(5_000)
  t.equal(await copied(), 0, "while the keeper's journal is behind")
  acknowledgements.get = durable
  await mesh.pass(3_000)
  t.equal(await copied(), 1)
})

t.test('a flood is passed within the budget', async (t) => {
  const { mesh, search, zone } = await historyMesh(t, ['a'])
  const node = await zone()
  const take = t.capture(LineKeeper.prototype, 'take', LineKeeper.prototype.take)
  for (let line = 0; line < 8_000; line++) node.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(3_000)
  const bytes = take().reduce((sum, { args }) => sum + (args[1]?.lines.length ?? 0), 0)
  t.ok(bytes > PASSED_BYTES_A_SECOND && bytes <= 4 * PASSED_BYTES_A_SECOND, `${bytes} bytes in three seconds`)
  await mesh.passUntil(node.stop({ depart: true }))
  await mesh.pass(3_000)
  const { servers } = await search({ limit: 1 })
  t.match(servers.at(-1), { state: 'gone', missing: undefined }, 'a departure passes the rest at once')
})

t.test('a departure waits five seconds for a keeper, and then leaves with a warning', async (t) => {
  const { mesh, retired, search, warnings, zone } = await historyMesh(t)
  const node = await zone()
  t.capture(LineKeeper.prototype, 'holds', () => false)
  const { clock } = coreOf(node).environment
  const { finish } = LineSender.prototype
  let waitedMs = 0
  t.capture(coreOf(node).lineSender!, 'finish', async function (this: LineSender, isLeaving: boolean) {
    const beganMs = clock.monotonicMs()
    return finish.call(this, isLeaving).finally(() => (waitedMs = clock.monotonicMs() - beganMs))
  })
  node.storage('vault').deposit(DIAMOND, 1, STEVE)
  const report = await mesh.passUntil(node.stop({ depart: true }))
  t.match(report, { notLeft: undefined, lostLines: /no keeper has confirmed them in time/ })
  t.equal(Math.round(waitedMs / 100) * 100, LAST_LINES_MS, 'in virtual time')
  t.ok(warnings.some((text) => text.includes('loses ledger lines')))
  await retired()
  t.match((await search()).servers.at(-1), { serverId: 'zone', state: 'gone', missing: [{}] })
})

t.test('without a keeper that keeps a ledger, a server that has left is named', async (t) => {
  for (const [keepers, why] of [
    [[], /no other server is a keeper/],
    [['a'], /no keeper keeps a ledger/],
  ] as const) {
    const { mesh, retired, search, zone } = await historyMesh(t, [...keepers], { ledger: false })
    const node = await zone()
    node.storage('vault').deposit(DIAMOND, 1, STEVE)
    await mesh.pass(1_000)
    t.match(await mesh.passUntil(node.stop({ depart: true })), { lostLines: why })
    await retired()
    t.match((await search()).servers.at(-1), { serverId: 'zone', state: 'gone', missing: [{ sinceMs: 0 }] })
  }
})

t.test('copies outlast a power cut of one keeper and the departure of the other', async (t) => {
  const { mesh, a, retired, search, start, zone } = await historyMesh(t)
  const [early, late] = [await zone('early'), await zone('late')]
  early.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.passUntil(early.stop({ depart: true }))
  await retired()
  late.storage('vault').deposit(DIAMOND, 2, STEVE)
  await mesh.pass(2_000)
  mesh.crash('b', { losePower: true })
  await start('b')
  await start('new', { keeper: true })
  await mesh.pass(20_000)
  await mesh.passUntil(a.stop({ depart: true }))
  await retired()
  late.storage('vault').deposit(DIAMOND, 3, STEVE)
  await mesh.passUntil(late.stop({ depart: true }))
  await retired()
  t.same(linesOf(await search()), ['early 1', 'late 2', 'late 3'])
  mesh.crash('b')
  await mesh.pass(20_000)
  const found = await search()
  t.same(
    linesOf(found),
    ['late 2', 'late 3'],
    'a new keeper was given the past of the servers that still ran',
  )
  t.match(
    found.servers.find(({ serverId }) => serverId === 'early'),
    { state: 'gone', missing: [{}] },
  )
})

t.test('the oldest copies are removed, and a world that the keeper does not host is named', async (t) => {
  const { mesh, retired, search, zone } = await historyMesh(t, ['a'], { ledger: { maxCopiedBytes: 65_536 } })
  await zone('host', { worlds: ['nether'] })
  const node = await zone('zone', { worlds: ['nether'] })
  for (let amount = 1; amount <= 600; amount++) {
    node.storage('vault').deposit(DIAMOND, amount, STEVE)
    if (amount % 30 === 0) await mesh.pass(600)
  }
  node.storage('chest', { world: 'nether' }).deposit(DIAMOND, 1_000, STEVE)
  await mesh.passUntil(node.stop({ depart: true }))
  await retired()
  const found = await search({ limit: 1_000 })
  t.ok(found.entries.length > 100 && found.entries.length < 400, `${found.entries.length} lines remain`)
  t.equal(linesOf(found).at(-1), 'zone 600')
  const missing = [{ sinceMs: 0 }, { untilMs: found.entries[0]!.timeMs }]
  t.match(found.servers.at(-1), { serverId: 'zone', missing, lacksWorlds: ['nether'] })
})

t.test('lines are compressed on their way, and the status says how far their copies reach', async (t) => {
  const { mesh, search, zone } = await historyMesh(t, ['a'], { ledger: { maxCopiedBytes: 65_536 } })
  const node = await zone()
  const keeper = await zone('keeper', { keeper: true, ledger: { maxCopiedBytes: 65_536 } })
  const { calls } = t.capture(ReportRequests.prototype, 'receive', ReportRequests.prototype.receive)
  const bank = async (seconds: number) => {
    for (let move = 0; move < 50 * seconds; move++) {
      node.storage('vault').deposit(DIAMOND, 1, STEVE)
      if (move % 25 === 24) await mesh.pass(500)
    }
    await mesh.pass(1_000)
    return keeper.status().ledgerCopies!
  }
  const young = await bank(2)
  t.match(young, { isCutBySize: false, maxBytes: 65_536 })
  const batches = calls.flatMap(({ args }) =>
    args[1] === MessageType.audit ? encodeMessage(args[2]).length : [],
  )
  const sentToEach = batches.reduce((sum, bytes) => sum + bytes, 0) / 2
  t.ok(sentToEach > 0 && sentToEach < young.bytes / 2, `${sentToEach} bytes for ${young.bytes}`)
  t.equal((await search({ limit: 1_000 })).entries.length, 100)
  const full = await bank(30)
  t.equal(full.isCutBySize, true)
  t.ok(full.reachMs > 2_000 && full.reachMs < 12_000, `64 KiB hold ${full.reachMs} ms`)
  t.equal(node.status().ledgerCopies, undefined)
})

t.test('a keeper without writes of its own keeps the reach of its copies through a restart', async (t) => {
  const { mesh, zone } = await historyMesh(t)
  const [node, keeper] = [await zone(), await zone('keeper', { keeper: true })]
  await mesh.pass(5_000)
  node.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(120_000)
  const { reachMs } = keeper.status().ledgerCopies!
  t.ok(reachMs > 100_000)
  mesh.crash('keeper')
  const restarted = await zone('keeper', { keeper: true })
  node.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(5_000)
  t.ok(restarted.status().ledgerCopies!.reachMs >= reachMs)
})

t.test('a later server of a name does not hide that the lines of an earlier one are missing', async (t) => {
  const { mesh, retired, search, zone } = await historyMesh(t)
  const refusal = t.capture(LineKeeper.prototype, 'holds', () => false)
  const first = await zone('zone', MEMORY_ONLY)
  first.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(1_000)
  const { timeMs } = (await search()).entries[0]!
  await mesh.passUntil(first.stop({ depart: true }))
  await retired()
  refusal.restore()
  const second = await zone('zone', MEMORY_ONLY)
  second.storage('vault').deposit(DIAMOND, 2, STEVE)
  await mesh.passUntil(second.stop({ depart: true }))
  await retired()
  t.same(linesOf(await search()), ['zone 2'], 'no keeper has got the first line')
  const { servers } = await search({ sinceMs: timeMs, untilMs: timeMs + 1 })
  t.match(servers.at(-1), { serverId: 'zone', state: 'gone', missing: [{}] })
})

t.test(
  'pages repeat no line of a server that goes between them, and skip none of its predecessor',
  async (t) => {
    for (const depart of [true, false]) {
      const { mesh, c, retired, search, zone } = await historyMesh(t)
      const deposit = async (node: typeof c, ...amounts: number[]) => {
        for (const amount of amounts) node.storage('vault').deposit(DIAMOND, amount, STEVE)
        await mesh.pass(1_000)
      }
      const first = await zone('zone', MEMORY_ONLY)
      await deposit(first, 1, 2)
      await mesh.passUntil(first.stop({ depart: true }))
      await retired()
      const second = await zone()
      await deposit(second, 3, 4, 5)
      const page = await search({ limit: 2 })
      await mesh.passUntil(second.stop({ depart }))
      await retired()
      const rest = await search({ before: page.next! })
      t.same([...linesOf(rest), ...linesOf(page)], ['zone 1', 'zone 2', 'zone 4', 'zone 5'])
      const missing = depart ? [{}] : [{}, { untilMs: undefined }]
      t.match(rest.servers.at(-1), { serverId: 'zone', missing }, 'the rest of its ledger is named')
    }
  },
)

t.test('pages keep to their keeper, although the other one gets further between them', async (t) => {
  const { mesh, a, b, c, search, zone } = await historyMesh(t)
  const node = await zone()
  for (let amount = 1; amount <= 4; amount++) node.storage('vault').deposit(DIAMOND, amount, STEVE)
  await mesh.pass(2_000)
  const { reportRequests } = coreOf(c).auditor
  const ask = reportRequests.searchThere.bind(reportRequests)
  reportRequests.searchThere = async (server, ...rest) =>
    server === 'zone' ? undefined : ask(server, ...rest)
  const page = await search({ limit: 2 })
  const first = { a, b }[page.servers.at(-1)!.copiedBy![0]!]!
  t.capture((await mesh.passUntil(coreOf(first).durableState.ledger!.copies()))!, 'append', async () => {})
  node.storage('vault').deposit(DIAMOND, 9, { by: 'player:alex' })
  await mesh.pass(5_000)
  const rest = await search({ before: page.next! })
  t.same([...linesOf(rest), ...linesOf(page)], ['zone 1', 'zone 2', 'zone 3', 'zone 4'])
})

t.test('a batch without lines does not hide that the keeper has removed those before it', async (t) => {
  const { mesh, a, search, zone } = await historyMesh(t, ['a'])
  const node = await zone()
  await mesh.pass(5_000)
  node.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(2_000)
  mesh.crash('zone')
  const take = t.capture(LineKeeper.prototype, 'take', LineKeeper.prototype.take)
  await zone()
  const { timeMs } = (await search({}, a)).entries[0]!
  const closing = take().flatMap(({ args }) => (args[1]?.span.end ? args[1].span : []))
  const { missing } = historyOf({ own: undefined, departure: undefined, copies: new Map([['a', closing]]) })
  t.ok(missing.some((period) => overlaps(period, { sinceMs: timeMs, untilMs: timeMs + 1 }) && period.untilMs))
})

for (const restarts of ['nobody', 'the keeper', 'the quiet server'])
  t.test(
    `a quiet server does not send again what the keeper has removed, if ${restarts} restarts`,
    async (t) => {
      const small = { ledger: { maxCopiedBytes: 65_536 } }
      const { a, mesh, retired, search, start, zone } = await historyMesh(t, ['a'], small)
      let [keeper, quiet] = [a, await zone('quiet')]
      const busy = await zone('busy')
      const deposit = async (node: MeshNode, moves: number, amount: number) => {
        for (let made = 1; made <= moves; made++) {
          node.storage('vault').deposit(DIAMOND, amount, STEVE)
          if (made % 50 === 0) await mesh.pass(600)
        }
        await mesh.pass(2_000)
      }
      const copies = async () => (await mesh.passUntil(coreOf(keeper).durableState.ledger!.copies()))!
      await deposit(quiet, 50, 1)
      for (let round = 0; round < 2; round++) await deposit(busy, 300, 2)
      if (restarts === 'the keeper') {
        mesh.crash('a')
        keeper = await start('a')
        await mesh.pass(15_000)
      }
      // The keeper answers for 16 runs, and the server does not remember those without lines.
      for (let starts = 0; restarts === 'the quiet server' && starts < 18; starts++) {
        await mesh.passUntil(quiet.stop())
        quiet = await zone('quiet')
      }
      await deposit(quiet, 1, 3)
      await mesh.passUntil(quiet.stop({ depart: true }))
      await retired()
      const found = await search({ limit: 1_000 })
      t.same(
        linesOf(found).filter((line) => line.startsWith('quiet')),
        ['quiet 3'],
      )
      const { missing = [] } = found.servers.find(({ serverId }) => serverId === 'quiet')!
      t.ok(missing.length > 0, 'the removed lines are named as missing')
      t.type((await copies()).latestRunOf('quiet'), 'string')
      await deposit(busy, 300, 2)
      t.equal((await copies()).latestRunOf('quiet'), undefined, 'a server that has left is forgotten')
    },
  )
