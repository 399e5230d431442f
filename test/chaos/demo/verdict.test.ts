import t from 'tap'
import type { HistoryLine } from '../../../src/chaos/core/history/records.js'
import { type AuditRow, judgeAudits } from '../../../src/chaos/demo/audit-verdict.js'
import { chestOf } from '../../../src/chaos/demo/chests.js'
import { isGood, printReport, toJson } from '../../../src/chaos/demo/report.js'
import { type DemoResult, resultOf } from '../../../src/chaos/demo/result.js'
import { UPDATE } from '../../../src/chaos/demo/update.js'
import { ATTEMPT, change, historyWith, type Shown } from '../judge/small-history.js'

const FACTS = { counts: { kills: 1, cuts: 1, backendKills: 0, leaderKills: 1 }, audits: [[]], seconds: 1.5 }

function result(lines: readonly HistoryLine[], ...finals: readonly Shown[]): DemoResult {
  return resultOf(historyWith(lines, ...finals), FACTS)
}

t.test(
  'chests are judged as one storage: a move changes nothing, and a lost or doubled item is seen',
  async (t) => {
    const [one, two, three] = [chestOf('lobby-1', 1), chestOf('lobby-1', 2), chestOf('lobby-2', 1)]
    const put = [change(64, { storage: one }), change(64, { storage: three })]
    const shown = (...rows: [storage: string, quantity: number, item?: string][]): Shown => ({
      quantities: rows.map(([storage, quantity, item = 'a:b']) => [storage, item, String(quantity)]),
    })
    const moves: [Shown, number][] = [
      [shown([one, 64], [three, 64]), 0],
      [shown([one, 20], [two, 44], [three, 64]), 44],
      [shown([two, 128]), 128],
      // Items that left the third chest and items that reached it look alike, so the count is a lower bound.
      [shown([one, 60], [three, 68]), 4],
    ]
    for (const [finals, moved] of moves) {
      const { findings, movedItems, tally } = result(put, finals, finals)
      t.strictSame([findings, movedItems, tally.lost, tally.duplicated], [[], { put: 128, moved }, 0, 0])
    }
    const halfMoved = shown([one, 20], [two, 43], [three, 64])
    t.match(result(put, halfMoved), { tally: { lost: 1, duplicated: 0 }, findings: [/all-chests\/a:b/] })
    t.match(result(put, shown([one, 64], [two, 44], [three, 64])).tally, { lost: 0, duplicated: 44 })
    t.match(
      result(put, shown([one, 118], [one, 10, 'c:d'])).tally,
      { lost: 10, duplicated: 10 },
      'another item',
    )
    t.match(
      result(put, shown([one, 127], ['quarry', 1])).tally,
      { lost: 1, duplicated: 1 },
      'outside the chests',
    )
    t.equal(
      result(put, moves[2]![0], moves[1]![0]).movedItems.moved,
      44,
      'the server that shows fewest counts',
    )
    const doubtful = [
      put[0]!,
      change(5, { storage: two, outcome: 'unknown' }),
      change(7, { storage: two, outcome: 'failed' }),
    ]
    t.strictSame(result(doubtful, shown([one, 64], [two, 5])).movedItems, { put: 64, moved: 0 })
    t.strictSame(result(doubtful, shown([two, 64])).movedItems, { put: 64, moved: 59 })
    t.strictSame(result([change(10)], 20).movedItems, { put: 0, moved: 0 }, 'other storages do not count')
  },
)

t.test('every acknowledged anchor and transfer must be on every server', async (t) => {
  const lines: HistoryLine[] = [
    { ...ATTEMPT, type: 'create-anchor', anchor: 'a' },
    { ...ATTEMPT, type: 'create-anchor', anchor: 'b', outcome: 'failed' },
    { ...ATTEMPT, type: 'create-transfer', transfer: 't', outcome: 'unknown' },
  ]
  const all = { anchors: ['a'], transfers: ['t'] }
  t.strictSame(result(lines, all, all).structure, {
    anchors: 1,
    transfers: 1,
    acknowledged: 1,
    lost: 0,
    unknown: { happened: 1, didNot: 0 },
  })
  t.match(result(lines, all, {}).structure, { lost: 1, anchors: 0, unknown: { happened: 0, didNot: 1 } })
})

t.test('provisional withdrawals count as what became of them', async (t) => {
  const lines = [
    change(100, { start: 0 }),
    change(-1),
    change(-2, { backed: false, settled: 'confirmed' }),
    change(-4, { backed: false, settled: 'compensated' }),
    change(-16, { outcome: 'failed' }),
  ]
  t.match(result(lines, 97), {
    withdrawals: { backed: 1, provisional: 2, confirmed: 1, compensated: 1 },
    servers: [{ operations: 5, acknowledged: 3, refused: 2, itemsIn: 100, itemsOut: 3, itemsSeen: 97 }],
    tally: { lost: 0, duplicated: 0 },
  })
  t.equal(result(lines, 93).tally.lost, 4, 'compensated items must be back')
})

t.test('an audit is balanced when every sum fits, on every server', async (t) => {
  const row: AuditRow = ['s a:b', '10', '5', '2', '0', '7', '7']
  t.match(judgeAudits([[row], [row]]), { isBalanced: true, overdrawn: 0, wrong: [] })
  for (const [place, value] of [
    [1, '11'],
    [4, '1'],
    [5, '8'],
    [6, '6'],
  ] as const) {
    const bad = row.with(place, value) as unknown as AuditRow
    t.match(judgeAudits([[bad], [bad]]), { isBalanced: false, wrong: [/a:b/] }, `column ${place}`)
  }
  const other: AuditRow = ['s a:b', '20', '15', '2', '0', '7', '7']
  t.match(judgeAudits([[row], [other]]), { isBalanced: false }, 'each fits, but they differ')
  t.match(judgeAudits([[row], []]), { isBalanced: false })
  const negative: AuditRow = ['s a:b', '1', '2', '0', '0', '-1', '-1']
  t.match(judgeAudits([[negative], [negative]]), { isBalanced: true, overdrawn: 1 })
})

t.test('logs go on with the old name of an item, and are judged by the new one', async (t) => {
  const lines = [change(10, { item: UPDATE.from })]
  t.match(result(lines, { quantities: [['s', UPDATE.to, '10']] }), {
    tally: { lost: 0, duplicated: 0 },
    renamed: 10,
  })
  t.match(result(lines, { quantities: [['s', UPDATE.from, '10']] }).tally, { lost: 10, duplicated: 10 })
})

t.test(
  'the last line of the demo has exactly the agreed fields, and its verdict needs all of them',
  async (t) => {
    const lines: HistoryLine[] = [
      change(10),
      { ...ATTEMPT, type: 'insert', login: 'l', storage: 'vault:steve', asked: { 'game:coin': 2 }, moved: 2 },
      { ...ATTEMPT, type: 'create-anchor', anchor: 'a' },
      ...['s1', 's1', 's2', 's1'].map(
        (leader, term) => ({ type: 'raft', server: 's1', at: 0, commit: 0, term, leader }) as const,
      ),
    ]
    const ending = (quantity: number, anchors = ['a'], more: readonly HistoryLine[] = []): DemoResult => ({
      ...result([...lines, ...more], { quantities: [['s', 'a:b', String(quantity)]], anchors }),
      movedItems: { put: 64, moved: 60 },
    })
    const base = ending(10)
    t.strictSame(toJson(base), {
      servers: 1,
      operations: 1,
      acknowledged: 1,
      converged: true,
      lost: 0,
      duplicated: 0,
      players: 0,
      logins: 0,
      logins_refused: 0,
      switches: 0,
      take_overs: 0,
      moves: 1,
      gifts: 0,
      unsaved_gifts_lost: 0,
      unsaved_gifts_duplicated: 0,
      kills: 1,
      cuts: 1,
      backend_kills: 0,
      anchors: 1,
      transfers: 0,
      items_moved: 60,
      strong_acknowledged: 1,
      strong_lost: 0,
      leader_changes: 2,
      withdrawals_backed: 0,
      withdrawals_provisional: 0,
      withdrawals_confirmed: 0,
      withdrawals_compensated: 0,
      overdrawn: 0,
      audit: 'balanced',
      convergence_ms: 5,
      seconds: 1.5,
    })
    const told = (result: typeof base) => {
      let text = ''
      const sink = { isTTY: false, write: (part: string) => (text += part) }
      printReport(sink, {}, result)
      return text
    }
    t.match(told(base), '1 anchor and 0 transfers on every server, 1 operation acknowledged, 0 lost')
    t.match(told(base), 'leadership passed on 2 times.')
    t.match(told({ ...base, leaderChanges: 1 }), 'leadership passed on once.')
    t.match(told(base), 'PASSED: 0 items lost, 0 duplicated')
    t.match(told(base), '(1 link cut, 1 server killed, 1.5 s)')
    t.equal(isGood(base), true)
    t.equal(isGood({ ...base, converged: false }), false)
    t.equal(isGood(ending(9)), false)
    t.equal(isGood(ending(11)), false)
    t.equal(isGood(ending(10, [])), false, 'the anchor is lost')
    t.equal(isGood({ ...base, audit: { ...base.audit, overdrawn: 1 } }), false)
    t.equal(isGood({ ...base, audit: { ...base.audit, isBalanced: false } }), false)
    t.equal(isGood(ending(9, ['a'], [change(-1, { backed: false })])), false, 'one is open')
    t.equal(isGood({ ...base, leaderChanges: 0 }), false, 'the kill of a leader changes it')
    t.equal(isGood({ ...base, players: { ...base.players, moves: 0 } }), false, 'no player did anything')
    t.equal(isGood({ ...base, movedItems: { put: 64, moved: 0 } }), false, 'nothing moved')
    t.equal(isGood({ ...base, structure: { ...base.structure, acknowledged: 0 } }), false, 'nothing built')
    t.equal(
      isGood({ ...base, servers: [{ ...base.servers[0]!, acknowledged: 0 }] }),
      false,
      'nothing done is nothing proven',
    )
  },
)
