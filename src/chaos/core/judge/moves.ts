import { MOVED_FROM, MOVED_TO } from '../history/records.js'
import { bookItems, keyOf } from './books.js'
import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'

/**
 * A transfer delivers no more of an item than was deposited at its source. Conservation checks the sum of both ends.
 */
export const moves: Check = (history) => {
  const books = bookItems(history)
  const moved = new Set<string>()
  const findings: Finding[] = []
  for (const { line, quantities, server } of history.reads) {
    for (const [storage, item, quantity] of quantities) {
      const book = storage === MOVED_TO && books.get(keyOf({ storage: MOVED_FROM, item }))
      if (!book) continue
      moved.add(item)
      if (Number(quantity) <= book.most) continue
      const deposits = book.changes.map(({ operation }) => operation)
      const text = `${server} shows that ${quantity} of ${item} were moved, though ${named(deposits)} put in ${book.most}`
      findings.push({ text, lines: [line, ...linesOf(deposits)] })
    }
  }
  return failIfAny('each move once', moved.size, findings)
}
