import t from 'tap'
import { decodeTuple } from '../../src/base/codec/safe-cbor.js'
import { encodeMarks, marksFromTuple } from '../../src/durable/checkpoints/scope-marks.js'
import { encodePart, partFromTuple } from '../../src/durable/requests/request-part.js'

// Data directories hold these bytes, so they never change. Version 0.2 wrote the first record of each list.
const MARKS = [
  ['83184d68706c617965723a618185616d0709f501', {}],
  ['83184d68706c617965723a618186616d0709f50100', { stage: 'opening' }],
  ['83184d68706c617965723a618186616d0709f50101', { stage: 'open' }],
  ['83184d68706c617965723a618187616d0709f50101f5', { stage: 'open', withholds: true }],
  ['84185468706c617965723a618187616d0709f501f6f500', { withholds: true }],
  [
    '84185468706c617965723a618189616d0709f50101f46261620500',
    { stage: 'open', saveNumber: { line: 'ab', number: 5 } },
  ],
  [
    '84185468706c617965723a61818a616d0709f501f6f4f6f681820b0800',
    { abandoned: [{ madeMs: 11, firstMove: 8 }] },
  ],
] as const
const REQUESTS = [
  ['86185061670361648100627b7d', {}],
  ['87185061670361648100627b7d636f6e65', { instance: 'one' }],
] as const

const tupleOf = (hex: string) => decodeTuple(Buffer.from(hex, 'hex')) as Parameters<typeof marksFromTuple>[0]
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')

t.test(
  'the stage of a session, whether it withholds, its number and the sessions abandoned for it are optional last fields of its mark',
  async (t) => {
    for (const [hex, stage] of MARKS) {
      const mark = { text: 'm', at: 7, madeMs: 9, isKept: true, kind: 'managed', ...stage } as const
      const record = { scope: 'player:a', marks: [mark] }
      t.strictSame(marksFromTuple(tupleOf(hex)), record)
      t.equal(hexOf(encodeMarks(record)), hex)
    }
  },
)

t.test('the instance of a client is an optional last field of its request', async (t) => {
  for (const [hex, holder] of REQUESTS) {
    const part = { id: { client: 'g', sequence: 3, digest: 'd', ...holder }, indexes: [0], outcomes: ['{}'] }
    t.strictSame(partFromTuple(tupleOf(hex)), part)
    t.equal(hexOf(encodePart(part)), hex)
  }
})
