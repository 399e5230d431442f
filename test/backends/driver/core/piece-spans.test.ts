import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { isWithin, replacedBy, type Span } from '../../../../src/backends/driver/core/piece-spans.js'
import { nonEmpty } from '../../../non-empty.js'

const LENGTH = 100
const END = 2_000

/** A whole state in pieces; the first one is `shift` shorter than the others. */
function copyOf(shift: number): Span[] {
  const pieces = []
  for (let from = 0, to = LENGTH - shift; from < END; from = to, to = Math.min(END, to + LENGTH))
    pieces.push({ from, to })
  return pieces
}

function offer(stored: readonly Span[], piece: Span, replaced: typeof replacedBy): readonly Span[] {
  if (stored.some((other) => isWithin(piece, other) && !isWithin(other, piece))) return stored
  const gone = replaced(piece, stored)
  return [...stored.filter((other) => !gone.includes(other)), piece]
}

/** How far a reader comes that begins with nothing. */
function readable(stored: readonly Span[]): number {
  const sorted = stored.toSorted((left, right) => left.to - right.to)
  return sorted.reduce((known, { from, to }) => (from <= known ? to : known), 0)
}

t.test('a store that has kept many copies shrinks at the next one, and has no gap meanwhile', async () => {
  const onlyWithin: typeof replacedBy = (piece, stored) => stored.filter((other) => isWithin(other, piece))
  const shifts = fc.uniqueArray(fc.nat(LENGTH - 1), { minLength: 10, maxLength: 30 })
  fc.assert(
    fc.property(shifts, ([last, ...earlier]) => {
      let stored: readonly Span[] = []
      for (const piece of earlier.flatMap(copyOf)) stored = offer(stored, piece, onlyWithin)
      assert.ok(stored.length > (5 * END) / LENGTH)
      for (const piece of nonEmpty(copyOf(last!))) {
        stored = offer(stored, piece, replacedBy)
        assert.equal(readable(stored), END)
      }
      // Old pieces near the two ends may stay until a later copy.
      const inner = stored.filter(({ to }) => to > LENGTH && to <= END - LENGTH)
      assert.ok(inner.length <= (2 * END) / LENGTH, `${inner.length} pieces`)
    }),
  )
})
