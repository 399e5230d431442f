/** The order of a declaration is the order on the wire, and a round trip cannot notice a change of it. These bytes can. */
import t, { type Test } from 'tap'
import {
  type Inquiry,
  inquiryFromTuple,
  inquiryToTuple,
  type Reply,
  replyFromTuple,
  replyToTuple,
} from '../../../src/audit/core/inquiry-messages.js'
import { type AuditAnswer, answerFromTuple, answerToTuple } from '../../../src/audit/core/messages.js'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import type { WireTuple } from '../../../src/base/codec/wire-value.js'
import * as check from '../../../src/items/retries/core/check-messages.js'
import * as trust from '../../../src/mesh/trust/core/entries.js'
import * as witness from '../../../src/saves/copies/witness-messages.js'
import { parseSaveMark } from '../../../src/saves/core/save-mark.js'
import * as hold from '../../../src/saves/hold/core/hold-messages.js'

const KEY = new Uint8Array(32).fill(7)
const LINES = Uint8Array.of(1, 2, 3)
const PLACE = { partition: 'p', replica: 's@1' }
const ITEM = {
  partition: 'p',
  storage: 's',
  item: 'i',
  deposited: 1n,
  withdrawn: 2n,
  compensated: 3n,
  underWay: 4n,
  provisional: 5n,
  rights: -6n,
  quantity: 7n,
}
const RUN = { id: 'r', replica: 's@1', beganMs: 1, previous: 'q' }
const SPAN = {
  run: RUN,
  after: 2,
  upTo: 3,
  sinceMs: 4,
  untilMs: 5,
  end: 'left',
  lacksMachines: true,
  lacksWorlds: ['w'],
  clockOffsetMs: -6,
  unsavedSinceMs: 7,
  predecessor: 's@0',
} as const
const FILTER = { item: 'i', storage: 's', by: 'b', sinceMs: 1, untilMs: 2, loose: true }
const SEARCH = {
  type: 'ledger',
  ...FILTER,
  limit: 3,
  withUndos: false,
  before: 4,
  groupBy: undefined,
  scope: undefined,
  withSpans: undefined,
  ranges: undefined,
  definitions: undefined,
  pattern: undefined,
} as const
const DETAILS = {
  positions: [1],
  hasOlder: false,
  keptSinceMs: 2,
  sums: [{ by: 'b', storage: 's', world: undefined, item: 'i', deposited: 3n, withdrawn: -4n }],
  gaps: 5,
  hasScopes: true,
}
const HOLD = { step: 'hold', id: 'h', limitMs: 9 } as const

type Vectors<Value> = readonly (readonly [value: NoInfer<Value>, hex: string])[]

function checkBytes<Value>(
  t: Test,
  encode: (value: Value) => Uint8Array,
  decode: (bytes: Uint8Array) => unknown,
  vectors: Vectors<Value>,
): void {
  for (const [value, hex] of vectors) {
    t.equal(Buffer.from(encode(value)).toString('hex'), hex)
    t.same(decode(Uint8Array.from(Buffer.from(hex, 'hex'))), value)
  }
}

function checkTuples<Value>(
  t: Test,
  write: (value: Value) => WireTuple,
  read: (tuple: WireTuple) => unknown,
  vectors: Vectors<Value>,
): void {
  checkBytes<Value>(
    t,
    (value) => encodeMessage(write(value)),
    (bytes) => read(decodeTuple(bytes)),
    vectors,
  )
}

t.test('the answers of an audit keep their bytes', async (t) => {
  checkTuples<AuditAnswer>(t, answerToTuple, answerFromTuple, [
    [{ id: 1, type: 'working', done: 2, total: 3 }, '851401000203'],
    [{ id: 1, type: 'busy' }, '83140101'],
    [
      {
        id: 1,
        type: 'verdict',
        verdict: {
          items: 2,
          wrongCount: 3,
          wrong: [ITEM],
          overdrawnCount: 4,
          overdrawn: [{ ...ITEM, spenders: [{ replica: 's@1', withdrawn: 8n }] }],
          altered: [PLACE],
          forgeries: [{ ...PLACE, number: 5, state: 'unsigned', carriers: ['c'] }],
        },
      },
      '8a1401030203818a61706173616961316132613361346135622d36613704818b61706173616961316132613361346135622d3661378182637340316138818261706373403181856170637340310502816163',
    ],
    [
      {
        id: 1,
        type: 'sums',
        sums: [{ partition: 'p', rows: [{ replica: 's@1', known: 2, sum: -3 }] }],
        more: true,
      },
      '85140102818261708183637340310222f5',
    ],
    [
      {
        id: 1,
        type: 'cells',
        ...PLACE,
        known: 2,
        isTruncated: false,
        from: 3,
        cells: [{ kind: 4, namespace: 'n', key: 'k', number: 5, hash: -6 }],
        more: true,
      },
      '8a14010561706373403102f403818504616e616b0525f5',
    ],
  ])
})

t.test('inquiries keep their bytes', async (t) => {
  const write = (inquiry: Inquiry) => inquiryToTuple(1, inquiry)
  checkTuples(t, write, (tuple) => inquiryFromTuple(tuple)?.inquiry, [
    [{ type: 'clock' }, '83130110'],
    [{ type: 'save', scope: 's' }, '841301166173'],
    [{ type: 'health' }, '83130112'],
    [{ type: 'health', isRoutine: true }, '84130112f5'],
    [{ type: 'cut', ...FILTER, knowsScopes: false }, '891301136169617361620102f5'],
    [{ type: 'cut', ...FILTER, knowsScopes: true }, '8a1301136169617361620102f5f5'],
    [{ type: 'pass', batch: undefined }, '84130114f6'],
    [
      { type: 'pass', batch: { span: SPAN, follows: 8, needs: [{ ...PLACE, number: 9 }], lines: LINES } },
      '84130114848b846172637340310161710203040501f58161772507637340300881836170637340310943010203',
    ],
    [SEARCH, '8d13011161696173616201f50302f404f6'],
    [
      {
        ...SEARCH,
        groupBy: ['player', 'item'],
        scope: 'c',
        withSpans: 'all',
        ranges: new Map([['r', [[5, 6] as const]]]),
        definitions: ['d'],
      },
      '9213011161696173616201f50302f4048200016163f5028182617281820506816164',
    ],
    [{ ...SEARCH, pattern: '*' }, '9313011161696173616201f50302f404f6f6f400f6f6612a'],
    [{ ...SEARCH, deals: true }, '9413011161696173616201f50302f404f6f6f400f6f6f6f5'],
    [{ ...SEARCH, exactBy: true }, '9613011161696173616201f50302f404f6f6f400f6f6f6f6f6f5'],
    [{ ...SEARCH, exactItem: true }, '9713011161696173616201f50302f404f6f6f400f6f6f6f6f6f6f5'],
  ])
})

t.test('replies keep their bytes', async (t) => {
  const write = (reply: Reply) => replyToTuple(1, reply)
  checkTuples(t, write, (tuple) => replyFromTuple(tuple)?.reply, [
    [{ type: 'clock', wallMs: 2 }, '8414011002'],
    [{ type: 'save', isBusy: false }, '84140116f4'],
    [{ type: 'failed', error: 'e' }, '841401156165'],
    [{ type: 'health', findings: 'f' }, '841401126166'],
    [{ type: 'health', findings: 'f', sessions: 's' }, '8514011261666173'],
    [{ type: 'pass', held: [{ run: 'r', upTo: 2, isEnded: true }] }, '841401148183617202f5'],
    [
      {
        type: 'cut',
        untilMs: 2,
        unsettled: [
          {
            reason: 'duplicate',
            storage: 's',
            world: 'w',
            item: 'i',
            by: undefined,
            operationId: 'o',
            sinceMs: 3,
          },
        ],
      },
      '8514011302818702617361776169f6616f03',
    ],
    [{ type: 'ledger', lines: undefined, isTruncated: false, details: undefined }, '86140111f6f4f6'],
    [
      { type: 'ledger', lines: LINES, isTruncated: true, details: DETAILS },
      '8614011143010203f5868101f402818661626173f661696133622d3405f5',
    ],
    [
      {
        type: 'ledger',
        lines: LINES,
        isTruncated: true,
        details: {
          ...DETAILS,
          runs: [{ ...RUN, start: 2, isShortened: false, upTo: 3, isCurrent: true }],
          copies: [SPAN],
          copiesSinceMs: 8,
        },
      },
      '8614011143010203f5898101f402818661626173f661696133622d3405f581858461726373403101617102f403f5818b846172637340310161710203040501f581617725076373403008',
    ],
  ])
})

t.test('the messages of a hold keep their bytes', async (t) => {
  checkTuples(t, hold.requestToTuple, hold.requestFromTuple, [[HOLD, '84182d01616809']])
  const write = (answer: hold.HoldAnswer) => hold.answerToTuple(HOLD, answer)
  checkTuples(t, write, hold.answerFromTuple, [
    [
      { instance: 'i', status: 'lasted', count: 3, names: ['n'], findings: [{ kind: 'k', detail: 'd' }] },
      '89182e016168096169020381616e8182616b6164',
    ],
  ])
})

t.test('the stored entries of trust keep their bytes', async (t) => {
  checkBytes(t, trust.encodeBinding, trust.decodeBinding, [
    [
      { role: 'voter', publicKey: KEY },
      '820058200707070707070707070707070707070707070707070707070707070707070707',
    ],
    [
      { role: 'member', publicKey: KEY, isOnlyInvited: true },
      '830158200707070707070707070707070707070707070707070707070707070707070707f5',
    ],
  ])
  checkBytes(t, trust.encodeRotation, trust.decodeRotation, [
    [
      { generation: 2, fingerprint: KEY, unbound: [KEY] },
      '8302582007070707070707070707070707070707070707070707070707070707070707078158200707070707070707070707070707070707070707070707070707070707070707',
    ],
  ])
  checkBytes(t, trust.encodeInvite, trust.decodeInvite, [
    [
      { role: 'observer', fingerprint: KEY, usesLeft: 3, expiresAtMs: 4, by: 'b', isRevoked: false },
      '86025820070707070707070707070707070707070707070707070707070707070707070703046162f4',
    ],
  ])
})

t.test('the checks of deposits keep their bytes', async (t) => {
  const subject = { partition: 'p', asker: 'a@1' }
  const request = { ...subject, upTo: 6 }
  const answer = { ...subject, seen: 7, replica: 'b@2', written: 8 }
  checkBytes(
    t,
    (value: check.CheckRequest) => encodeMessage(check.requestToTuple(value)),
    (bytes) => check.requestFromTuple(decodeTuple(bytes)),
    [[request, '84183361706361403106']],
  )
  checkBytes(
    t,
    (value: check.CheckAnswer) => encodeMessage(check.answerToTuple(value)),
    (bytes) => check.answerFromTuple(decodeTuple(bytes)),
    [[answer, '861834617063614031076362403208']],
  )
  t.throws(() => check.answerFromTuple(check.answerToTuple(answer).with(3, -1)), /depositAnswer.seen/)
})

t.test('the messages of witnesses keep their bytes', async (t) => {
  checkBytes(
    t,
    (value: witness.WitnessRequest) => encodeMessage(witness.requestToTuple(value, 100)),
    (bytes) => witness.requestFromTuple(decodeTuple(bytes), 100),
    [
      [{ id: 'i', scope: 'player:p', loss: undefined }, '841835616968706c617965723a70f6'],
      [
        { id: 'i', scope: 'player:p', loss: { keptMs: 1, savedMs: 2, atMs: 97 } },
        '841835616968706c617965723a7083010203',
      ],
    ],
  )
  const mark = parseSaveMark('save1:c0fa1715:open:000000000000:mark1:a:iaq:984be395dc9b:world:0,0')!
  const write = { mark, follows: 'f', line: 'l', number: 2, savedMs: 4, previousMs: 3, atMs: 95 }
  const writes = [{ ...write, burden: 'deal' as const }]
  const answer = {
    id: 'i',
    testimony: { writes, found: 'c', lacksMore: false, isUnreconciled: true, movedAfterMs: 7 },
  }
  checkBytes(
    t,
    ({ id, testimony }: ReturnType<typeof witness.answerFromTuple>) =>
      encodeMessage(witness.answerToTuple(id, testimony, 100)),
    (bytes) => witness.answerFromTuple(decodeTuple(bytes), 100),
    [
      [
        answer,
        '87183661698188784373617665313a63306661313731353a6f70656e3a3030303030303030303030303a6d61726b313a613a6961713a3938346265333935646339623a776f726c643a302c306166616c02040301056163f4f507',
      ],
    ],
  )
})

t.test('the tuples of earlier and later releases are read, and malformed ones are refused', async (t) => {
  const search = { ...SEARCH, deals: true, world: 'nether', exactBy: true, exactItem: true }
  const tuple = inquiryToTuple(1, search)
  t.strictSame(inquiryFromTuple([...tuple, 'later'])?.inquiry, search)
  t.strictSame(inquiryFromTuple(tuple.slice(0, 9))?.inquiry, {
    ...SEARCH,
    untilMs: undefined,
    before: undefined,
  })
  t.equal(inquiryFromTuple(tuple.with(2, 99)), undefined, 'an unknown question is ignored')
  t.throws(() => inquiryFromTuple(tuple.slice(0, 8)), /inquiry: fewer than 9 elements/)
  t.throws(() => inquiryFromTuple(tuple.with(10, null)), /inquiry.undos: boolean expected/)
  t.throws(() => inquiryFromTuple(tuple.with(12, [3])), /inquiry.group: integer of 0 to 2/)
  t.throws(() => inquiryFromTuple(tuple.with(12, [0, 0, 0, 0])), /inquiry.groups: more than 3/)
})
