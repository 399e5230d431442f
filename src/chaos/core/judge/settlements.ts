import { isUnsettled } from '../history/records.js'
import { keyOf, shownBy } from './books.js'
import { type Check, failIfAny, linesOf, named } from './check.js'
import { forgottenWithDisk } from './lost-disks.js'

/** By the end of the run, every provisional withdrawal is confirmed or compensated. Otherwise its player keeps the items for free. */
export const withdrawalsSettle: Check = (history) => {
  const isForgotten = forgottenWithDisk(history)
  const provisional = history.operations.filter(
    (each) => each.type === 'withdraw' && each.outcome === 'ok' && !each.backed && !isForgotten(each),
  )
  const open = provisional.filter(isUnsettled)
  const items = open.reduce((sum, { amount }) => sum + amount, 0)
  const text = `${open.length} provisional withdrawals of ${items} items in all never settled: ${named(open)}`
  return failIfAny(
    'provisional withdrawals settle',
    provisional.length,
    open.length > 0 ? [{ text, lines: linesOf(open) }] : [],
  )
}

/** By the end of the run, every deposit that followed a checkpoint is undone, since its world went back to the save. */
export const checkpointsUndone: Check = (history) => {
  const isForgotten = forgottenWithDisk(history)
  const finals = history.reads.map(shownBy)
  const due = history.operations
    .filter((each) => each.type === 'checkpoint')
    .filter((each) => !isForgotten(each))
  // An attempt that failed may have ended before its deposit, so it counts only if the items are still there.
  const left = due.filter(
    (each) => !each.undone && (each.outcome === 'ok' || finals.some((shown) => shown.get(keyOf(each)))),
  )
  const text = `${left.length} checkpoints were never undone: ${named(left)}`
  return failIfAny(
    'checkpoints are undone',
    due.length,
    left.length > 0 ? [{ text, lines: linesOf(left) }] : [],
  )
}
