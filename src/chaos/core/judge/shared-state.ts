import type { Numbered } from '../history/history.js'
import type { StateUse } from '../history/records.js'
import { type Check, failIfAny, linesOf, named } from './check.js'

/**
 * A read of shared state may be stale, but a write of that value to that key must have begun before the read ended.
 */
export const sharedState: Check = ({ operations }) => {
  const ofType = (type: StateUse['type']) =>
    operations.filter((each): each is Numbered<StateUse> => each.type === type)
  const writes = new Map(ofType('set-state').map((write) => [write.id, write]))
  const reads = ofType('get-state').filter(({ value }) => value)
  const wrong = reads.filter(({ end = 0, key, value }) => {
    const write = writes.get(value!)
    return write?.key !== key || write.outcome === 'failed' || write.start > end
  })
  const findings = wrong.map((read) => ({
    text: `${named([read])} has read ${read.value}, which nobody had written there`,
    lines: linesOf([read]),
  }))
  return failIfAny('shared state has only written values', reads.length, findings)
}
