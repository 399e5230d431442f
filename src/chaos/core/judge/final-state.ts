import type { History, Numbered } from '../history/history.js'
import { type FinalRead, SHARED_ENTITIES } from '../history/records.js'
import { type Check, type Finding, failIfAny, linesOf, MAX_NAMED, named } from './check.js'
import { lostDisks } from './lost-disks.js'

/** Servers may agree on a state and still be wrong. Each final value, anchor and transfer must stem from an operation. */
export const finalState: Check = (history) => {
  const findings = history.reads.flatMap((read) => [
    ...wrongValues(history, read),
    ...strangers(history, read),
  ])
  const sizes = history.reads.map(
    ({ anchors, transfers = [], state = {} }) =>
      anchors.length + transfers.length + Object.keys(state).length,
  )
  return failIfAny('the final state was written', Math.max(0, ...sizes), findings)
}

function wrongValues(history: History, { line, server, state = {} }: Numbered<FinalRead>): Finding[] {
  const mayBeLost = lostDisks(history)
  return Object.entries(state).flatMap(([key, value]) => {
    const writes = history.operations.filter(
      (each) => each.type === 'set-state' && each.key === key && each.outcome !== 'failed',
    )
    if (writes.some(({ id }) => id === value)) return []
    if (value !== '')
      return [{ text: `${server} ends with ${value} as ${key}, which nobody wrote there`, lines: [line] }]
    const kept = writes.filter((each) => each.outcome === 'ok' && !mayBeLost(each))
    const text = `${server} ends without a value of ${key}, though ${named(kept)} wrote one`
    return kept.length > 0 ? [{ text, lines: [line, ...linesOf(kept)] }] : []
  })
}

function strangers(
  { operations }: History,
  { anchors, line, server, transfers = [] }: Numbered<FinalRead>,
): Finding[] {
  const created = new Set<string>(Object.values(SHARED_ENTITIES))
  for (const each of operations) {
    if (each.outcome === 'failed') continue
    if (each.type === 'create-anchor') created.add(each.anchor)
    if (each.type === 'create-transfer') created.add(each.transfer)
  }
  const unexplained = [...anchors, ...transfers].filter((id) => !created.has(id))
  const text = `${server} ends with ${unexplained.length} anchors or transfers that nobody created, such as ${unexplained.slice(0, MAX_NAMED).join(', ')}`
  return unexplained.length > 0 ? [{ text, lines: [line] }] : []
}
