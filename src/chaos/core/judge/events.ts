import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'
import { lostDisks } from './lost-disks.js'

/** Every published event reaches every server, also one that was down meanwhile. */
export const events: Check = (history) => {
  const { run, operations, notices, faults } = history
  const mayBeLost = lostDisks(history)
  const published = operations.filter(
    (each) => each.type === 'publish' && each.outcome === 'ok' && !mayBeLost(each),
  )
  const findings: Finding[] = []
  for (const server of run.servers) {
    // A server that lost its disk also lost its subscription.
    if (faults.some(({ lostDisk }) => lostDisk.includes(server))) continue
    const seen = new Set(
      notices.flatMap((notice) =>
        notice.type === 'event' && notice.server === server ? [notice.subject] : [],
      ),
    )
    const missing = published.filter(({ id }) => !seen.has(id))
    if (missing.length === 0) continue
    const text = `${server} never got ${missing.length} of ${published.length} events: ${named(missing)}`
    findings.push({ text, lines: linesOf(missing) })
  }
  return failIfAny('events reach every server', published.length, findings)
}
