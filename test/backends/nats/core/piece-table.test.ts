import fc from 'fast-check'
import t from 'tap'
import { MemoryCells } from '../../../../src/backends/memory/memory-cells.js'
import { PieceTable } from '../../../../src/backends/nats/core/piece-table.js'
import { decodeTable, encodeTable } from '../../../../src/backends/nats/table-codec.js'
import type { CellPiece } from '../../../../src/index.js'

const query = { partition: '', replica: 'a@1', after: 0, maxBytes: 1_000_000 }

t.test('a table holds the pieces that the backend in memory holds', async (t) => {
  const span = fc.tuple(fc.nat(20), fc.integer({ min: 1, max: 20 }))
  fc.assert(
    fc.property(fc.array(span, { maxLength: 40 }), (spans) => {
      const memory = new MemoryCells()
      let table = PieceTable.EMPTY
      for (const [at, [from, length]] of spans.entries()) {
        const to = from + length
        const piece: CellPiece = { ...query, from, to, bytes: new Uint8Array(1) }
        const verdict = table.judge(piece)
        if (verdict === 'new') table = table.with({ from, to, bytes: 1, parts: [at + 1] })
        if (memory.offer([piece]) !== (verdict !== 'gap')) return false
      }
      const decoded = decodeTable(encodeTable(table))
      const spansOf = (pieces: readonly { from: number; to: number }[]) =>
        pieces.map(({ from, to }) => `${from}-${to}`).join()
      const [position] = memory.positions('')
      return (
        spansOf(decoded.pieces) === spansOf(memory.read(query)) &&
        decoded.end === (position?.to ?? 0) &&
        decoded.oldestPart === table.oldestPart
      )
    }),
  )
  t.pass('also after encoding')
})
