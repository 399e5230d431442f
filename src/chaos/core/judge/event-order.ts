import type { Numbered } from '../history/history.js'
import type { Publication } from '../history/records.js'
import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'

/** Each server gets the events of one replica in the order in which that replica published them. */
export const eventOrder: Check = ({ notices, operations }) => {
  const published = new Map(
    operations.flatMap((each) => (each.type === 'publish' ? [[each.id, each] as const] : [])),
  )
  const latest = new Map<string, Numbered<Publication>>()
  const findings: Finding[] = []
  let checked = 0
  for (const { line, server, subject, type } of notices) {
    const event = type === 'event' ? published.get(subject) : undefined
    if (event?.replica === undefined || event.end === undefined) continue
    checked += 1
    const key = `${server} ${event.replica}`
    const before = latest.get(key)
    if (before && event.end < before.start) {
      const text = `${server} got ${named([before, event])} in this order, and they were published in the other`
      findings.push({ text, lines: [line, ...linesOf([before, event])] })
    } else latest.set(key, event)
  }
  return failIfAny('events of a replica come in order', checked, findings)
}
