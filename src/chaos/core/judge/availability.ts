import type { Numbered } from '../history/history.js'
import type { Deposit, Fault, Withdrawal } from '../history/records.js'
import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'

/** In a mesh with keepers, rights that have been unused for this long may be with a keeper. */
const IDLE_MS = 2_000

/** Returns whether a fault kept the server from working at any moment between `from` and `to`. */
function isDown(
  faults: readonly Fault[],
  server: string,
  from: number,
  to: number = Number.POSITIVE_INFINITY,
): boolean {
  return faults.some(({ down, start, end }) => down.includes(server) && start <= to && end >= from)
}

/** During every fault, each server that can work accepts all deposits. */
export const availability: Check = ({ faults, operations }) => {
  const findings: Finding[] = []
  let checked = 0
  const deposits = operations.filter((each): each is Numbered<Deposit> => each.type === 'deposit')
  for (const { title, start, end, line } of faults) {
    const during = deposits.filter(
      (each) =>
        each.start >= start && each.start <= end && !isDown(faults, each.server, each.start, each.end),
    )
    checked += during.length
    const refused = during.filter(({ outcome }) => outcome !== 'ok')
    if (refused.length === 0) continue
    const text = `while ${title}: ${refused.length} deposits were not accepted, ${refused[0]!.error ?? 'without an answer'}: ${named(refused)}`
    findings.push({ text, lines: [line, ...linesOf(refused)] })
  }
  return failIfAny('deposits are accepted during faults', checked, findings)
}

/** A server that can work accepts each withdrawal to which it has the rights, and never takes it back. */
export const withinRights: Check = ({ faults, operations, run }) => {
  // A server that meets its clone has no rights until it is clear which of the two goes on.
  const withClones = faults.map((fault) => (fault.cloned ? { ...fault, down: [fault.cloned] } : fault))
  const byId = new Map(operations.map((each) => [each.id, each]))
  const due = operations.filter((each): each is Numbered<Withdrawal> => {
    const deposit = each.type === 'withdraw' && each.within !== undefined ? byId.get(each.within) : undefined
    return deposit?.outcome === 'ok' && !isDown(withClones, each.server, deposit.start, each.end)
  })
  const mayBeWithKeeper = ({ end = 0, within }: Withdrawal) =>
    run.keepers !== undefined && end - byId.get(within!)!.start >= IDLE_MS
  const refused = due.filter(
    (each) =>
      each.outcome !== 'ok' ||
      each.settled === 'compensated' ||
      !(each.backed || each.numberingHeld || mayBeWithKeeper(each)),
  )
  const text = `${refused.length} withdrawals within rights were refused, or not final: ${named(refused)}`
  return failIfAny(
    'withdrawals within rights are accepted',
    due.length,
    refused.length > 0 ? [{ text, lines: linesOf(refused) }] : [],
  )
}
