import { deepStrictEqual } from 'node:assert'
import { deflateRawSync } from 'node:zlib'
import fc from 'fast-check'
import t from 'tap'
import { PieceTable } from '../../../src/backends/nats/core/piece-table.js'
import { decodeTable, encodeTable } from '../../../src/backends/nats/table-codec.js'
import { encodeMessage } from '../../../src/base/codec/encode.js'

t.test(
  'small and large tables come back as they were, with overlaps and sequences in any order',
  async (t) => {
    const offer = fc.record({ back: fc.nat(20), length: fc.integer({ min: 1, max: 900 }), part: fc.nat() })
    const offers = fc.uniqueArray(offer, { maxLength: 200, size: 'max', selector: ({ part }) => part })
    const versions = new Set<number | undefined>()
    fc.assert(
      fc.property(offers, (drawn) => {
        let table = PieceTable.EMPTY
        for (const { back, length, part } of drawn) {
          const span = { from: Math.max(0, table.end - back), to: table.end + length }
          table = table.with({ ...span, bytes: length, parts: [2 * part + 1, 2 * part + 2] })
        }
        const bytes = encodeTable(table)
        versions.add(bytes[1])
        deepStrictEqual(decodeTable(bytes), table)
      }),
    )
    t.same([...versions].sort(), [1, 2])
  },
)

t.test('the table of a million cells takes a few kilobytes at most', async (t) => {
  const pieces = Array.from({ length: 2_000 }, (_, at) => ({
    from: at * 500,
    to: (at + 1) * 500,
    bytes: 16_000 + (at % 97),
    parts: [2 * at + 1],
  }))
  t.ok(encodeTable(new PieceTable(pieces)).length < 4_000)
})

t.test('something else than a table is refused', async (t) => {
  const others = [
    Buffer.from('hello'),
    encodeMessage([3, []]),
    encodeMessage([2, Buffer.from('not deflated')]),
    encodeMessage([2, deflateRawSync(encodeMessage([2, []]))]),
    encodeMessage([2, deflateRawSync(new Uint8Array(10_000_000))]),
  ]
  for (const bytes of others) t.throws(() => decodeTable(bytes), { code: 'FRAME_MALFORMED' })
})

t.test('no table is written that could not be read', async (t) => {
  const tableOf = (length: number) =>
    new PieceTable(Array.from({ length }, (_, at) => ({ from: at, to: at + 1, bytes: 9, parts: [at + 1] })))
  t.equal(decodeTable(encodeTable(tableOf(16_384))).end, 16_384)
  t.throws(() => encodeTable(tableOf(16_385)), /at most 16384 pieces/)
})
