import type { Numbered } from '../history/history.js'
import type { Operation, Withdrawal } from '../history/records.js'
import { keyOf } from './books.js'
import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'
import { addTo } from './groups.js'
import { lostDisks } from './lost-disks.js'

interface Event {
  readonly at: number
  readonly amount: number
  readonly operation: Numbered<Operation>
}

/**
 * A backed withdrawal is final. The escrow must therefore ensure that backed withdrawals never take more than has
 * been deposited, however the network is split.
 */
export const backedWithdrawals: Check = (history) => {
  const { operations } = history
  // If a withdrawal is lost with its disk, its rights become available again.
  const mayBeLost = lostDisks(history)
  const items = new Map<string, Event[]>()
  const enter = (key: string, event: Event) => addTo(items, key, event)
  const backed: Numbered<Withdrawal>[] = []
  for (const operation of operations) {
    if (operation.outcome === 'failed') continue
    const { start, end = Number.POSITIVE_INFINITY } = operation
    if (operation.type === 'deposit')
      enter(keyOf(operation), { at: start, amount: operation.amount, operation })
    else if (operation.type === 'batch') {
      for (const change of operation.changes) {
        // To avoid false alarms, a deposit counts from its start and a withdrawal only from its acknowledgement.
        if (change.amount > 0) enter(keyOf(change), { at: start, amount: change.amount, operation })
        else if (operation.outcome === 'ok' && !mayBeLost(operation))
          enter(keyOf(change), { at: end, amount: change.amount, operation })
      }
    } else if (operation.type === 'withdraw' && operation.backed && operation.outcome === 'ok') {
      backed.push(operation)
      if (!mayBeLost(operation)) enter(keyOf(operation), { at: end, amount: -operation.amount, operation })
    }
  }
  const takenBack = backed.filter(({ settled }) => settled === 'compensated')
  const findings = [...items].flatMap(([key, events]) => overdraw(key, events))
  if (takenBack.length > 0)
    findings.push({ text: `backed, and yet taken back: ${named(takenBack)}`, lines: linesOf(takenBack) })
  return failIfAny('backed withdrawals never overdraw', backed.length, findings)
}

function overdraw(key: string, events: readonly Event[]): Finding[] {
  let sum = 0
  const taken: Numbered<Operation>[] = []
  // At equal times, deposits come first.
  for (const { amount, operation, at } of [...events].sort((a, b) => a.at - b.at || b.amount - a.amount)) {
    sum += amount
    if (amount < 0) taken.push(operation)
    if (sum >= 0) continue
    const last = taken.slice(-2)
    const text = `${key.replace('\n', '/')}: ${-sum} more taken than put in until ${Math.round(at)} ms, by the backed withdrawals ${named(last)}`
    return [{ text, lines: linesOf(last) }]
  }
  return []
}
