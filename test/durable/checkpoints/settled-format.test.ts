import t from 'tap'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import { encodeMarks, marksFromTuple } from '../../../src/durable/checkpoints/scope-marks.js'

const MARK = { text: 'm', at: 1, madeMs: 5, isKept: true, kind: 'managed' } as const

/** Only the record of a settled save has the type 83, which version 0.3 refuses. */
const RECORDS = [
  ['83184d68706c617965723a618185616d0105f501', MARK],
  ['84185368706c617965723a618185616d0105f50109', { ...MARK, finalBelow: 9 }],
] as const

t.test('the records of marks keep their bytes', async (t) => {
  for (const [hex, mark] of RECORDS) {
    const marks = { scope: 'player:a', marks: [mark] }
    t.equal(Buffer.from(encodeMarks(marks)).toString('hex'), hex)
    t.same(marksFromTuple(decodeTuple(Buffer.from(hex, 'hex'))), marks)
  }
})
