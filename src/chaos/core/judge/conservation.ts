import { bookItems, deviationOf, type ItemBook, shownBy } from './books.js'
import { type Check, type CheckResult, type Finding, failIfAny, linesOf, MAX_NAMED, named } from './check.js'

/** The final quantity of each item equals its deposits minus its withdrawals. */
export const conservation: Check = (history): CheckResult => {
  const books = bookItems(history)
  const findings: Finding[] = []
  for (const { server, quantities, line } of history.reads) {
    const shown = shownBy({ quantities })
    for (const [key, book] of books) {
      const quantity = shown.get(key) ?? 0
      // The check of durability reports the loss of items that nobody has withdrawn.
      if (quantity < book.least && !book.isWithdrawn) continue
      if (deviationOf(book, quantity) !== 0) findings.push(explain(server, line, book, quantity))
    }
    for (const [key, quantity] of shown) {
      if (quantity === 0 || books.has(key)) continue
      const text = `${server} shows ${quantity} of ${key.replace('\n', '/')}, which nobody has put in`
      findings.push({ text, lines: [line] })
    }
  }
  return failIfAny('conservation', books.size, findings)
}

function explain(server: string, line: number, book: ItemBook, quantity: number): Finding {
  const deviation = deviationOf(book, quantity)
  const isLost = deviation < 0
  const missing = Math.abs(deviation)
  // The likely cause is an operation of exactly that amount, which was either dropped or applied twice.
  const fitting = book.changes.filter(({ amount }) => Math.abs(amount) === missing)
  const suspects = (fitting.length > 0 ? fitting : book.changes.slice(-MAX_NAMED)).map(
    ({ operation }) => operation,
  )
  const expected =
    book.least === book.most
      ? `${book.least}`
      : `${book.least} to ${book.most}, at the nearest ${quantity - deviation}`
  const what = isLost ? `${missing} lost` : `${missing} too many`
  const text = `${server} shows ${quantity} of ${book.storage}/${book.item} where the history gives ${expected}: ${what}. Look at ${named(suspects)}`
  return { text, lines: [line, ...linesOf(suspects)] }
}
