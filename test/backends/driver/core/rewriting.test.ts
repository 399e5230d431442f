import assert from 'node:assert/strict'
import t from 'tap'
import { MAX_PIECES, MIN_PIECES, Rewriting } from '../../../../src/backends/driver/core/rewriting.js'

/** It has just offered everything again: a megabyte, in so many pieces. */
function afterRewriting(pieces: number): Rewriting {
  const rewriting = new Rewriting()
  rewriting.isDue('', MIN_PIECES + 1)
  rewriting.offered('', 1_000_000)
  assert.ok(!rewriting.isDue('', pieces), `${pieces} pieces are as few as there can be`)
  return rewriting
}

t.test('a server offers everything again once it has offered as much since', async (t) => {
  const rewriting = afterRewriting(100)
  rewriting.offered('', 999_999)
  t.notOk(rewriting.isDue('', MAX_PIECES))
  rewriting.offered('', 1)
  t.notOk(rewriting.isDue('', MIN_PIECES), 'few pieces cost little')
  t.ok(rewriting.isDue('', MIN_PIECES + 1))
})

t.test('many small pieces are replaced sooner', async (t) => {
  t.ok(afterRewriting(100).isDue('', 100 + MAX_PIECES + 1))
})

t.test('a state that needs more pieces than the bound is not offered again and again', async (t) => {
  const rewriting = afterRewriting(3 * MAX_PIECES)
  t.notOk(rewriting.isDue('', 3 * MAX_PIECES + 1))
  t.ok(rewriting.isDue('', 4 * MAX_PIECES + 1))
})
