import type { Numbered } from '../history/history.js'
import type { LockUse } from '../history/records.js'
import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'
import { addTo } from './groups.js'

type Held = Numbered<LockUse> & Required<Pick<LockUse, 'token' | 'held'>>

/**
 * The fencing tokens of a lock are distinct and grow in the order of acquisition. Two successful holders never
 * overlap.
 */
export const locks: Check = ({ operations }) => {
  const held = operations.filter(
    (each): each is Held => each.type === 'lock' && each.token !== undefined && each.held !== undefined,
  )
  const byLock = new Map<string, Held[]>()
  for (const use of held) addTo(byLock, use.lock, use)
  const findings = [...byLock.values()].flatMap((uses) => checkLock(uses))
  return failIfAny('locks are exclusive', held.length, findings)
}

function checkLock(uses: readonly Held[]): Finding[] {
  const findings: Finding[] = []
  const inOrder = [...uses].sort((left, right) => left.token - right.token)
  const say = (text: string, pair: readonly Held[]) =>
    findings.push({ text: `${pair[0]!.lock}: ${named(pair)} ${text}`, lines: linesOf(pair) })
  let lastEnded: Held | undefined
  let lastGot: Held | undefined
  for (const [position, use] of inOrder.entries()) {
    const before = inOrder[position - 1]
    if (before?.token === use.token) say(`both had the fencing token ${use.token}`, [before, use])
    // A client asked for the lock after this token was issued, and yet got a lower one.
    else if (lastGot && use.held[0] < lastGot.start)
      say(`have tokens against the order in which they got the lock`, [lastGot, use])
    else if (use.outcome === 'ok' && lastEnded && use.held[0] < lastEnded.held[1])
      say('held the lock at the same time', [lastEnded, use])
    if (use.outcome === 'ok' && use.held[1] > (lastEnded?.held[1] ?? 0)) lastEnded = use
    if (use.start > (lastGot?.start ?? -1)) lastGot = use
  }
  return findings
}

/** Servers that have left do not cost the majority: after the last fault, each server that asks for locks gets one. */
export const locksOutlastDepartures: Check = ({ faults, operations, run }) => {
  const name = 'locks work after servers have left'
  if (!run.departed) return failIfAny(name, 0, [])
  const calmFrom = Math.max(...faults.map(({ end }) => end))
  const asked = operations.filter(({ start, type }) => type === 'lock' && start > calmFrom)
  if (asked.length === 0)
    return {
      name,
      verdict: 'unknown',
      checked: 0,
      findings: [{ text: 'nobody asked for a lock after the last fault', lines: [] }],
    }
  const findings = run.servers.flatMap((server) => {
    const own = asked.filter((each) => each.server === server)
    if (own.length === 0 || own.some(({ outcome }) => outcome === 'ok')) return []
    return [{ text: `${server} got no lock after the last fault: ${named(own)}`, lines: linesOf(own) }]
  })
  return failIfAny(name, asked.length, findings)
}
