import type { History } from '../history/history.js'
import { bookItems, deviationOf, outcomesOf, shownBy } from './books.js'
import { miscounts } from './players/count.js'

/** The headline figures of a run. */
export interface Tally {
  /** Items that are missing at the end, whatever became of the operations with an unknown outcome. */
  readonly lost: number
  /** Items at the end that no operation explains. */
  readonly duplicated: number
  /** What the final quantities reveal about the changes with an unknown outcome. */
  readonly unknown: { readonly happened: number; readonly didNot: number; readonly unclear: number }
}

/** Compares the final quantities with the history. Where servers disagree about an item, the worst of them counts. */
export function tallyItems(history: History): Tally {
  const books = bookItems(history)
  const finals = history.reads.map(shownBy)
  const unknown = { happened: 0, didNot: 0, unclear: 0 }
  let lost = 0
  let duplicated = 0
  for (const key of new Set([...books.keys(), ...finals.flatMap((shown) => [...shown.keys()])])) {
    const book = books.get(key)
    const seen = finals.map((shown) => shown.get(key) ?? 0)
    const deviations = book ? seen.map((quantity) => deviationOf(book, quantity)) : seen
    lost -= Math.min(0, ...deviations)
    duplicated += Math.max(0, ...deviations)
    if (!book) continue
    const open = book.changes.filter(({ isCertain }) => !isCertain).length
    const [happened, ...alternatives] = outcomesOf(book)?.get(seen[0] ?? 0) ?? []
    if (happened === undefined || alternatives.length > 0) unknown.unclear += open
    else {
      unknown.happened += happened
      unknown.didNot += open - happened
    }
  }
  for (const { surplus } of miscounts(history)) {
    if (surplus < 0) lost -= surplus
    else duplicated += surplus
  }
  return { lost, duplicated, unknown }
}

export function describeTally({ lost, duplicated }: Tally): string {
  return `${lost.toLocaleString('en')} ${lost === 1 ? 'item' : 'items'} lost, ${duplicated.toLocaleString('en')} duplicated`
}
