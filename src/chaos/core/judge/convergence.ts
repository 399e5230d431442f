import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'

/** After everything was healed all servers show the same. */
export const convergence: Check = ({ run, reads, operations }) => {
  const findings: Finding[] = []
  const [first, ...others] = reads.map(
    ({ server, line, quantities, anchors, transfers = [], state = {} }) => ({
      server,
      line,
      shown: new Map([
        ...quantities.map(([storage, item, quantity]) => [`${storage}/${item}`, quantity] as const),
        ...anchors.map((anchor) => [`anchor ${anchor}`, 'there'] as const),
        ...transfers.map((transfer) => [`transfer ${transfer}`, 'there'] as const),
        ...Object.entries(state).map(([key, value]) => [`state ${key}`, value] as const),
      ]),
    }),
  )
  for (const other of others) {
    const keys = new Set([...first!.shown.keys(), ...other.shown.keys()])
    const differing = [...keys].filter((key) => first!.shown.get(key) !== other.shown.get(key))
    const [key] = differing
    if (key === undefined) continue
    const last = operations
      .filter((each) => 'item' in each && `${each.storage}/${each.item}` === key)
      .slice(-3)
    const seen = ({ shown }: { shown: ReadonlyMap<string, string> }) => shown.get(key) ?? 'nothing'
    const text = `${first!.server} and ${other.server} differ in ${differing.length} places, such as ${key}: ${seen(first!)} and ${seen(other)}; the last operations there are ${named(last)}`
    findings.push({ text, lines: [first!.line, other.line, ...linesOf(last)] })
  }
  if (run.converged === undefined && findings.length === 0 && reads.length > 0)
    findings.push({ text: 'the servers show the same, and their states have not become equal', lines: [] })
  const missing = run.servers.filter(
    (server) => !run.departed?.includes(server) && !reads.some((read) => read.server === server),
  )
  if (missing.length > 0) findings.push({ text: `no final read of ${missing.join(', ')}`, lines: [] })
  return failIfAny('all servers become equal', reads.length, findings)
}
