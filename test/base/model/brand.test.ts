import t from 'tap'
import type { JournalPosition } from '../../../src/base/model/brand.js'
import type { LogIndex, Term } from '../../../src/consensus/raft/types.js'

t.test('the compiler keeps values of different meaning apart', async (t) => {
  const term: Term = 3
  const index: LogIndex = 7
  const next: LogIndex = index + 1
  // Each of these directives is an error itself if the line below it compiles.
  // @ts-expect-error a term is no log index
  const fromTerm: LogIndex = term
  // @ts-expect-error a log index is no term
  const fromIndex: Term = index
  // @ts-expect-error a plain number is no journal position
  const position: JournalPosition = 5
  t.same([fromTerm, fromIndex, position, next], [3, 7, 5, 8])
})
