import fc from 'fast-check'
import t from 'tap'
import type { Span } from '../../../../src/backends/driver/core/piece-spans.js'
import { MemoryCells } from '../../../../src/backends/memory/memory-cells.js'
import { takePieces } from '../../../../src/backends/sql/core/take-pieces.js'
import type { CellPiece } from '../../../../src/base/ports/backend.js'

const offers = fc.array(
  fc.array(
    fc
      .tuple(fc.nat(12), fc.integer({ min: 1, max: 6 }))
      .map(([from, length]) => ({ from, to: from + length })),
    { minLength: 1, maxLength: 5 },
  ),
  { maxLength: 8 },
)

t.test('a table takes the same pieces as a backend in memory', async (t) => {
  fc.assert(
    fc.property(offers, (offers) => {
      const cells = new MemoryCells()
      const table = new Map<number, Span>()
      let position = 0
      for (const offered of offers) {
        const pieces = offered.map((span): CellPiece => {
          return { ...span, partition: '', replica: 'a@1', bytes: Buffer.of(1) }
        })
        const first = Math.min(...offered.map(({ from }) => from))
        // The pieces that a transaction reads.
        const stored = position <= first ? [] : [...table.values()].filter(({ to }) => to >= first)
        const taken = takePieces(position, stored, offered)
        for (const end of taken.removed) if (!table.delete(end)) return false
        for (const span of taken.added) {
          if (table.has(span.to)) return false
          table.set(span.to, span)
        }
        position = taken.position
        if (cells.offer(pieces) !== taken.isWhole) return false
        if ((cells.positions('')[0]?.to ?? 0) !== position) return false
      }
      const spans = [...table.values()].sort((left, right) => left.to - right.to)
      const found = cells.read({ partition: '', replica: 'a@1', after: 0, maxBytes: 1000 })
      const text = (each: readonly Span[]) => each.map(({ from, to }) => `${from}-${to}`).join()
      return text(spans) === text(found)
    }),
    { numRuns: 2000 },
  )
  t.pass('in 2,000 histories')
})
