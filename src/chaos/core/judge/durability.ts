import type { History, Numbered } from '../history/history.js'
import type { AnchorChange, FinalRead, TransferChange } from '../history/records.js'
import { bookItems, type ItemBook, keyOf, shownBy } from './books.js'
import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'

/** Every acknowledged deposit, anchor and transfer is there at the end, unless it was withdrawn or deleted. */
export const durability: Check = (history) => {
  const kept = [...bookItems(history).values()].filter(({ isWithdrawn }) => !isWithdrawn)
  const entities = lastChanges(history)
  const findings = history.reads.flatMap((read) => [
    ...missingItems(read, kept),
    ...wrongEntities(read, entities),
  ])
  return failIfAny('nothing acknowledged is lost', kept.length + entities.length, findings)
}

function missingItems(
  { server, quantities, line }: Numbered<FinalRead>,
  kept: readonly ItemBook[],
): Finding[] {
  const shown = shownBy({ quantities })
  return kept.flatMap((book) => {
    const quantity = shown.get(keyOf(book)) ?? 0
    if (quantity >= book.least) return []
    const deposits = book.changes.flatMap(({ operation, isCertain }) => (isCertain ? [operation] : []))
    const text = `${server} shows ${quantity} of ${book.storage}/${book.item}, though ${named(deposits)} put in ${book.least}`
    return [{ text, lines: [line, ...linesOf(deposits)] }]
  })
}

type EntityChange = Numbered<AnchorChange | TransferChange>

function wrongEntities(
  { server, anchors, transfers = [], line }: Numbered<FinalRead>,
  last: readonly EntityChange[],
): Finding[] {
  const shown = new Set([...anchors, ...transfers])
  const wrong = last.filter((change) => shown.has(entityOf(change)) === isDeletion(change))
  if (wrong.length === 0) return []
  return [{ text: `${server} does not show what ${named(wrong)} did`, lines: [line, ...linesOf(wrong)] }]
}

/** Acknowledged deletions, and acknowledged creations that no deletion may have followed. */
function lastChanges({ operations }: History): EntityChange[] {
  const changes = operations.filter((each): each is EntityChange => 'anchor' in each || 'transfer' in each)
  const deleted = new Set(
    changes.filter((each) => isDeletion(each) && each.outcome !== 'failed').map(entityOf),
  )
  // A client retries a creation that got no answer, and the retry may follow the deletion.
  const created = new Set(
    changes.filter((each) => !isDeletion(each) && each.outcome === 'ok' && !each.error).map(entityOf),
  )
  return changes.filter(
    (each) =>
      each.outcome === 'ok' &&
      (isDeletion(each) ? created.has(entityOf(each)) : !deleted.has(entityOf(each))),
  )
}

function entityOf(change: EntityChange): string {
  return 'anchor' in change ? change.anchor : change.transfer
}

function isDeletion({ type }: EntityChange): boolean {
  return type.startsWith('delete-')
}
