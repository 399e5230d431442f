import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'
import { lostDisks } from './lost-disks.js'

/** Every published event reaches every server, also one that was down meanwhile. */
export const events: Check = (history) => {
  const { run, operations, notices, faults, starts } = history
  const mayBeLost = lostDisks(history)
  const published = operations.filter(
    (each) => each.type === 'publish' && each.outcome === 'ok' && !mayBeLost(each),
  )
  const findings: Finding[] = []
  for (const server of run.servers) {
    // A server that lost its disk also lost its subscription.
    if (faults.some(({ lostDisk }) => lostDisk.includes(server))) continue
    if (run.departed?.includes(server)) continue
    const seen = new Set(
      notices.flatMap((notice) =>
        notice.type === 'event' && notice.server === server ? [notice.subject] : [],
      ),
    )
    // The events of a server go with its retirement, so a server that joins later may never get them.
    const joinedAt = starts.find((start) => start.server === server)?.at ?? 0
    const goneBefore = (run.departed ?? []).filter((name) =>
      faults.every(({ end, servers }) => !servers.includes(name) || end < joinedAt),
    )
    // So may a member whose standing report has let a retirement end without it.
    const goneMeanwhile = faults
      .filter(({ down }) => down.includes(server) && run.standing?.includes(server))
      .flatMap((stop) => faults.filter(({ end, start }) => stop.start < start && end < stop.end))
      .flatMap(({ lostDisk }) => lostDisk.filter((name) => run.disposable?.includes(name)))
    const gone = [...goneBefore, ...goneMeanwhile]
    const missing = published.filter((each) => !seen.has(each.id) && !gone.includes(each.server))
    if (missing.length === 0) continue
    const text = `${server} never got ${missing.length} of ${published.length} events: ${named(missing)}`
    findings.push({ text, lines: linesOf(missing) })
  }
  return failIfAny('events reach every server', published.length, findings)
}
