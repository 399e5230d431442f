import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { HistoryError, parseHistory } from '../../../src/chaos/core/history/history.js'
import type { Fault } from '../../../src/chaos/core/history/records.js'
import { readWitnessLog } from '../../../src/chaos/core/history/witness-log.js'
import { judge } from '../../../src/chaos/core/judge/judge.js'
import { matchesIn } from '../../matches-in.js'
import { ROOT } from '../../project.js'
import { example, FAULT, type Planted } from './example.js'

const VAULT = { storage: 'vault' } as const

const OPEN_WITHDRAWAL = {
  type: 'withdraw',
  id: 's1-open',
  item: 'bread',
  amount: 10,
  mode: 'optimistic',
  backed: false,
  withdrawal: 'w',
  ...VAULT,
} as const
const COMPENSATED = {
  type: 'withdraw',
  id: 's1-back',
  item: 'gem',
  amount: 1,
  mode: 'optimistic',
  withdrawal: 'w',
  settled: 'compensated',
  ...VAULT,
} as const
const LATER_LOCK = { type: 'lock', id: 's2-y', server: 's2', lock: 'l', start: 140, end: 161 } as const
const CHECKPOINT = { type: 'checkpoint', id: 's1-save', item: 'gem', amount: 3, mark: 'm', ...VAULT } as const
const SET_STATE = { type: 'set-state', id: 's1-set', key: 'motd' } as const

function findings(planted: Planted): {
  readonly verdict: string
  readonly failed: string[]
  readonly text: string
} {
  const { verdict, checks } = judge(example(planted))
  const wrong = checks.filter((check) => check.verdict === 'fail' || check.verdict === 'unknown')
  const text = wrong.flatMap((check) => check.findings.map((finding) => finding.text)).join('\n')
  return { verdict, failed: wrong.map(({ name }) => name), text }
}

t.test('a run in which all is well passes', async (t) => {
  t.same(findings({}), { verdict: 'pass', failed: [], text: '' })
  const operations = [
    { type: 'deposit', id: 's1-a', item: 'gem', amount: 9, ...VAULT },
    {
      type: 'withdraw',
      id: 's1-b',
      item: 'gem',
      amount: 4,
      mode: 'backed',
      backed: true,
      start: 200,
      end: 210,
      ...VAULT,
    },
    {
      type: 'withdraw',
      id: 's1-c',
      item: 'gem',
      amount: 5,
      mode: 'optimistic',
      withdrawal: 'w',
      settled: 'compensated',
      ...VAULT,
    },
    { type: 'create-anchor', id: 's1-d', anchor: 'a' },
    // A write without an answer takes effect late, and a read at the same time sees the value before.
    { type: 'write-key', id: 's1-g', key: 'anchor', outcome: 'unknown' },
    { type: 'write-key', id: 's2-h', key: 'anchor', version: 2, start: 200, end: 210 },
    { type: 'read-key', id: 's3-i', key: 'anchor', version: 1, value: '', start: 205, end: 220 },
    { type: 'read-key', id: 's3-j', key: 'anchor', version: 3, value: 's1-g', start: 300, end: 310 },
    { type: 'lock', id: 's1-e', lock: 'l', token: 1, held: [101, 105] },
    { type: 'lock', id: 's1-f', lock: 'l', token: 2, held: [106, 109] },
  ] as const
  const lines = [{ type: 'compensation', server: 's1', at: 300, subject: 'w' }] as const
  t.same(findings({ operations, lines, quantities: { gem: 5 }, anchors: ['a'] }), {
    verdict: 'pass',
    failed: [],
    text: '',
  })
})

/** Each with the check that must find it, and the operations that it must name. */
const DEFECTS: readonly (readonly [
  what: string,
  check: string,
  names: readonly string[],
  planted: Planted,
])[] = [
  [
    'a withdrawal that never settles',
    'provisional withdrawals settle',
    ['s1-open (withdraw', 'never settled', '10 too many'],
    { operations: [OPEN_WITHDRAWAL] },
  ],
  [
    'a withdrawal that never settles, though its items are gone',
    'provisional withdrawals settle',
    ['s1-open (withdraw'],
    { operations: [OPEN_WITHDRAWAL], quantities: { bread: 815 } },
  ],
  [
    'a checkpoint that is never undone',
    'checkpoints are undone',
    ['s1-save (checkpoint', '3 too many'],
    { operations: [{ ...CHECKPOINT, undone: false }], quantities: { gem: 3 } },
  ],
  [
    'a checkpoint whose undo is refused for good',
    'checkpoints are undone',
    ['s1-save (checkpoint'],
    { operations: [{ ...CHECKPOINT, outcome: 'failed' }], quantities: { gem: 3 } },
  ],
  [
    'a final value that nobody wrote',
    'the final state was written',
    ['s9-1 as motd'],
    { state: { motd: 's9-1' } },
  ],
  [
    'a final value that was written to another key',
    'the final state was written',
    ['s1-set as weather'],
    { operations: [SET_STATE], state: { weather: 's1-set' } },
  ],
  [
    'a final value whose write was refused',
    'the final state was written',
    ['s1-set as motd'],
    { operations: [{ ...SET_STATE, outcome: 'failed' }], state: { motd: 's1-set' } },
  ],
  [
    'a written key that ends empty',
    'the final state was written',
    ['s1-set (set-state'],
    { operations: [SET_STATE], state: { motd: '' } },
  ],
  [
    'an anchor that nobody created',
    'the final state was written',
    ['nobody created, such as ghost'],
    { anchors: ['ghost'] },
  ],
  [
    'a stale linearizable read',
    'strong keys are linearizable',
    ['s1-new (write-key', 's2-read (read-key'],
    {
      operations: [
        { type: 'write-key', id: 's1-old', key: 'anchor', version: 1 },
        { type: 'write-key', id: 's1-new', key: 'anchor', version: 2, start: 120, end: 130 },
        { type: 'read-key', id: 's2-read', key: 'anchor', version: 1, value: 's1-old', start: 131, end: 140 },
      ],
    },
  ],
  [
    'a read of a write that had not begun',
    'strong keys are linearizable',
    ['s2-read (', 's1-late ('],
    {
      operations: [
        { type: 'read-key', id: 's2-read', key: 'transfer', version: 1, value: 's1-late' },
        { type: 'write-key', id: 's1-late', key: 'transfer', outcome: 'unknown', start: 200, end: 300 },
      ],
    },
  ],
  [
    'two writes with one version',
    'strong keys are linearizable',
    ['s1-a (', 's2-b ('],
    {
      operations: [
        { type: 'write-key', id: 's1-a', key: 'anchor', version: 7 },
        { type: 'write-key', id: 's2-b', key: 'anchor', version: 7 },
      ],
    },
  ],
  [
    'a refused write that is read',
    'strong keys are linearizable',
    ['s1-a (', 's2-b ('],
    {
      operations: [
        { type: 'write-key', id: 's1-a', key: 'anchor', outcome: 'failed' },
        { type: 'read-key', id: 's2-b', key: 'anchor', version: 7, value: 's1-a' },
      ],
    },
  ],
  [
    'a deleted transfer that is back',
    'nothing acknowledged is lost',
    ['s1-b (delete-transfer'],
    {
      anchors: ['t'],
      operations: [
        { type: 'create-transfer', id: 's1-a', transfer: 't' },
        { type: 'delete-transfer', id: 's1-b', transfer: 't' },
      ],
    },
  ],
  [
    'an event out of order',
    'events of a replica come in order',
    ['s1-a (publish', 's1-b (publish'],
    {
      operations: [
        { type: 'publish', id: 's1-a', replica: 's1@1' },
        { type: 'publish', id: 's1-b', replica: 's1@1', start: 120, end: 130 },
      ],
      lines: ['s1', 's2', 's3'].flatMap((server) =>
        ['s1-b', 's1-a'].map((subject) => ({ type: 'event', server, at: 200, subject }) as const),
      ),
    },
  ],
  [
    'a move done twice',
    'each move once',
    ['s1-parcel (deposit'],
    {
      operations: [{ type: 'deposit', id: 's1-parcel', storage: 'hopper', item: 'parcel', amount: 1 }],
      elsewhere: [
        ['hopper', 'parcel', '-1'],
        ['chest', 'parcel', '2'],
      ],
    },
  ],
  [
    'an undo that has not happened',
    'conservation',
    ['s1-save (checkpoint'],
    {
      operations: [{ type: 'checkpoint', id: 's1-save', item: 'gem', amount: 3, undone: true, ...VAULT }],
      quantities: { gem: 3 },
    },
  ],
  [
    'state that nobody wrote',
    'shared state has only written values',
    ['s1-get (get-state'],
    {
      operations: [{ type: 'get-state', id: 's1-get', key: 'motd', value: 's9-1' }],
    },
  ],
  [
    'a refused withdrawal within rights',
    'withdrawals within rights are accepted',
    ['s1-take (withdraw'],
    {
      operations: [
        {
          type: 'withdraw',
          id: 's1-take',
          item: 'bread',
          amount: 1,
          mode: 'backed',
          within: 's1-0',
          outcome: 'failed',
          ...VAULT,
        },
      ],
    },
  ],
  [
    'a lost deposit',
    'nothing acknowledged is lost',
    ['s1-relic (deposit, line '],
    { operations: [{ type: 'deposit', id: 's1-relic', item: 'relic', amount: 1, ...VAULT }] },
  ],
  [
    'a deposit that counts twice',
    'conservation',
    ['s1-twice', '7 too many'],
    {
      operations: [{ type: 'deposit', id: 's1-twice', item: 'gem', amount: 7, ...VAULT }],
      quantities: { gem: 14 },
    },
  ],
  [
    'a withdrawal that counts twice',
    'conservation',
    ['s1-out', '3 lost'],
    {
      operations: [
        { type: 'deposit', id: 's1-in', item: 'gem', amount: 10, ...VAULT },
        {
          type: 'withdraw',
          id: 's1-out',
          item: 'gem',
          amount: 3,
          mode: 'backed',
          backed: true,
          start: 200,
          end: 210,
          ...VAULT,
        },
      ],
      quantities: { gem: 4 },
    },
  ],
  [
    'items out of nothing',
    'conservation',
    ['5 of vault/gold', 'nobody has put in'],
    { quantities: { gold: 5 } },
  ],
  [
    'the same items taken by two servers, both backed',
    'backed withdrawals never overdraw',
    ['s1-one', 's2-two', '10 more taken'],
    {
      operations: [
        { type: 'deposit', id: 's1-in', item: 'gem', amount: 10, ...VAULT },
        {
          type: 'withdraw',
          id: 's1-one',
          item: 'gem',
          amount: 10,
          mode: 'backed',
          backed: true,
          start: 200,
          end: 210,
          ...VAULT,
        },
        {
          type: 'withdraw',
          id: 's2-two',
          server: 's2',
          item: 'gem',
          amount: 10,
          mode: 'backed',
          backed: true,
          start: 200,
          end: 210,
          ...VAULT,
        },
      ],
    },
  ],
  [
    'a compensation that is reported twice',
    'each compensation once',
    ['s1-back', 'twice'],
    {
      operations: [COMPENSATED],
      lines: [300, 310].map((at) => ({ type: 'compensation', server: 's1', at, subject: 'w' }) as const),
    },
  ],
  [
    'a compensation without a report',
    'each compensation once',
    ['s1-back', 'no report'],
    {
      operations: [COMPENSATED],
    },
  ],
  [
    'two holders of a lock',
    'locks are exclusive',
    ['s1-x', 's2-y', 'at the same time'],
    {
      operations: [
        { type: 'lock', id: 's1-x', lock: 'l', token: 1, held: [100, 200], end: 201 },
        { type: 'lock', id: 's2-y', server: 's2', lock: 'l', token: 2, held: [150, 250], end: 251 },
      ],
    },
  ],
  [
    'a fencing token that was given out twice',
    'locks are exclusive',
    ['s1-x', 's2-y', 'token 7'],
    {
      operations: [
        { type: 'lock', id: 's1-x', lock: 'l', token: 7, held: [100, 110] },
        { ...LATER_LOCK, token: 7, held: [150, 160] },
      ],
    },
  ],
  [
    'a fencing token that is lower than an older one',
    'locks are exclusive',
    ['s1-x', 's2-y', 'against the order'],
    {
      operations: [
        { type: 'lock', id: 's1-x', lock: 'l', token: 9, held: [100, 110] },
        { ...LATER_LOCK, token: 8, held: [150, 160] },
      ],
    },
  ],
  [
    'a server that shows something else',
    'all servers become equal',
    ['s1 and s3 differ', 'vault/gem', 's1-gem'],
    {
      operations: [{ type: 'deposit', id: 's1-gem', item: 'gem', amount: 2, outcome: 'unknown', ...VAULT }],
      quantities: { gem: 2 },
      quantitiesOfS3: { gem: 0 },
    },
  ],
  [
    'a lost anchor',
    'nothing acknowledged is lost',
    ['s1-anchor (create-anchor'],
    { operations: [{ type: 'create-anchor', id: 's1-anchor', anchor: 'a' }] },
  ],
  [
    'an event that does not arrive',
    'events reach every server',
    ['s2 never got', 's1-event'],
    {
      operations: [{ type: 'publish', id: 's1-event' }],
      lines: [{ type: 'event', server: 's1', at: 300, subject: 's1-event' }],
    },
  ],
  [
    'a deposit that is refused during a cut',
    'deposits are accepted during faults',
    ['s2-no', 'DISK_FULL', 's1 is cut off'],
    {
      operations: [
        {
          type: 'deposit',
          id: 's2-no',
          server: 's2',
          item: 'gem',
          amount: 2,
          start: 300,
          outcome: 'failed',
          error: 'DISK_FULL',
          ...VAULT,
        },
      ],
    },
  ],
]

for (const [what, check, names, planted] of DEFECTS) {
  t.test(`${what} is found, and its operations are named`, async (t) => {
    const found = findings(planted)
    t.equal(found.verdict, 'fail')
    t.ok(found.failed.includes(check), `${check} among ${found.failed.join(', ')}`)
    for (const name of names) t.ok(found.text.includes(name), `${name} in: ${found.text}`)
  })
}

t.test('what nobody can know is held against nobody', async (t) => {
  const unknown = {
    type: 'deposit',
    id: 's1-u',
    item: 'gem',
    amount: 5,
    outcome: 'unknown',
    ...VAULT,
  } as const
  t.equal(findings({ operations: [unknown] }).verdict, 'pass')
  t.equal(findings({ operations: [unknown], quantities: { gem: 5 } }).verdict, 'pass')
  t.equal(
    findings({ operations: [unknown], quantities: { gem: 4 } }).verdict,
    'fail',
    'a deposit cannot happen in part',
  )
  t.equal(findings({ operations: [unknown], quantities: { gem: 6 } }).verdict, 'fail')
  const notices = [300, 310].map((at) => ({ type: 'compensation', server: 's1', at, subject: 'w' }) as const)
  const back = {
    type: 'withdraw',
    id: 's1-b',
    item: 'gem',
    amount: 1,
    mode: 'optimistic',
    withdrawal: 'w',
    settled: 'compensated',
    ...VAULT,
  } as const
  const restart = { type: 'start', server: 's1', at: 305 } as const
  t.equal(
    findings({ operations: [back], lines: [...notices, restart] }).verdict,
    'pass',
    'reported again after a restart',
  )
})

t.test('a lost disk excuses only what no majority held', async (t) => {
  const gem = { type: 'deposit', id: 's1-gem', item: 'gem', amount: 1, ...VAULT } as const
  const later = {
    type: 'deposit',
    id: 's1-later',
    item: 'pearl',
    amount: 1,
    start: 150,
    end: 160,
    majority: true,
    ...VAULT,
  } as const
  const loss: Fault = {
    type: 'fault',
    title: 's1 has lost its disk',
    start: 1_101,
    end: 1_110,
    servers: ['s1'],
    down: ['s1'],
    lostDisk: ['s1'],
    effects: ['3 files were lost'],
  }
  const during = { lines: [loss], quantities: { pearl: 1 } }
  // Its bread is counted as far as a majority held it: nothing is missing here.
  const noneEnough = (planted: Planted) =>
    judge(example(planted)).checks.find(({ name }) => name.startsWith('nothing'))!.verdict
  t.equal(noneEnough({ ...during, operations: [gem], quantities: {} }), 'pass', 'only that disk had it')
  t.equal(noneEnough({ ...during, operations: [gem, later] }), 'fail', 'a majority held what came later')
  t.equal(noneEnough({ operations: [gem] }), 'fail', 'no disk was lost')
})

t.test('only the loss of its own disk excuses a server from settling and undoing', async (t) => {
  const failed = (server: string, start: number, end = start + 5) => {
    const names = { servers: [server], down: [server], lostDisk: [server] }
    const loss: Fault = { type: 'fault', title: 'lost', start, end, effects: ['files'], ...names }
    const operations = [OPEN_WITHDRAWAL, { ...CHECKPOINT, outcome: 'unknown' } as const]
    return findings({
      operations,
      lines: [loss, { type: 'start', server, at: start + 4 }],
      quantities: { gem: 3 },
    }).failed.filter((name) => /settle|undone/.test(name))
  }
  t.same(failed('s1', 1_101), [])
  t.equal(failed('s2', 1_101).length, 2, 'the disk of another server')
  t.equal(failed('s1', 10).length, 2, 'a loss before the operations')
  t.equal(failed('s1', 90, 105).length, 2, 'operations just after the restart')
})

t.test('an ending that the operations explain passes', async (t) => {
  const verdict = (planted: Planted) => findings(planted).verdict
  t.equal(verdict({ operations: [{ ...CHECKPOINT, undone: true }] }), 'pass')
  t.equal(verdict({ operations: [{ ...CHECKPOINT, outcome: 'failed' }] }), 'pass', 'it made no deposit')
  t.equal(verdict({ operations: [SET_STATE], state: { motd: 's1-set', weather: '' } }), 'pass')
  for (const motd of ['', 's1-set'])
    t.equal(verdict({ operations: [{ ...SET_STATE, outcome: 'unknown' }], state: { motd } }), 'pass')
})

t.test('a run that shows nothing is unknown', async (t) => {
  t.match(findings({ effects: [] }), { verdict: 'unknown', text: /no effect was seen while s1 is cut off/ })
  const history = example()
  const quiet = { ...history, operations: history.operations.filter(({ server }) => server !== 's2') }
  const reads = history.reads.map((read) => ({ ...read, quantities: [['vault', 'bread', '550']] as const }))
  t.equal(judge({ ...quiet, reads }).verdict, 'unknown', 's2 has done nothing')
  t.equal(judge({ ...history, faults: [] }).verdict, 'unknown', 'nothing went wrong')
  t.ok(FAULT.end > FAULT.start)
})

t.test('a history that is damaged is refused', async (t) => {
  const run = '{"type":"run","servers":[]}'
  t.same(parseHistory(`${run}\n{"type":"end","lines":1}\n`).operations, [])
  t.throws(
    () => parseHistory(`${run}\n{"type":"deposit"}\n`),
    new HistoryError('the history is cut off after line 2: its last line is missing'),
  )
  t.throws(() => parseHistory(`${run}\n{"type":"dep`), /line 2 is no line of a history/)
  t.throws(() => parseHistory('{"type":"end","lines":0}'), /line 1: a history begins/)
})

t.test('a witness log keeps what a killed process had begun', async (t) => {
  const begun = '{"type":"deposit","id":"s1-1","outcome":"unknown"}'
  const text = `${begun}\n{"type":"publish","id":"s1-2","outcome":"unknown"}\n{"id":"s1-1","outcome":"ok","end":5}\n{"id":"s1-2","outc\n`
  t.match(readWitnessLog(text), [
    { id: 's1-1', type: 'deposit', outcome: 'ok', end: 5 },
    { id: 's1-2', outcome: 'unknown' },
  ])
})

t.test('the judge imports nothing of the product', async (t) => {
  for (const folder of ['judge', 'judge/players', 'history']) {
    const path = join(ROOT, 'src/chaos/core', folder)
    const names = readdirSync(path).filter((each) => each !== 'players')
    const read = (name: string) => readFileSync(join(path, name), 'utf8')
    for (const [name, from] of matchesIn(names, read, /from '([^']+)'/g))
      t.match(join(folder, from), /^(judge|judge\/players|history)\/[a-z-]+\.js$/, `${name} imports ${from}`)
  }
})
