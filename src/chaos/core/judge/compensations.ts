import type { Numbered } from '../history/history.js'
import type { Notice, Withdrawal } from '../history/records.js'
import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'
import { addTo } from './groups.js'
import { lostDisks } from './lost-disks.js'

/**
 * Each compensation is reported to its server once, so that the game takes the items back from the player once. It
 * may be reported again after a restart, since the server may have died before acting on it.
 */
export const compensations: Check = (history) => {
  const { operations, notices, starts } = history
  const mayBeLost = lostDisks(history)
  const reports = new Map<string, Numbered<Notice>[]>()
  for (const notice of notices) {
    if (notice.type !== 'compensation') continue
    addTo(reports, notice.subject, notice)
  }
  const provisional = operations.filter(
    (each): each is Numbered<Withdrawal> => each.type === 'withdraw' && each.withdrawal !== undefined,
  )
  const findings: Finding[] = []
  for (const withdrawal of provisional) {
    const all = reports.get(withdrawal.withdrawal!) ?? []
    const say = (text: string) =>
      findings.push({
        text: `${named([withdrawal])} ${text}`,
        lines: [...linesOf([withdrawal]), ...linesOf(all)],
      })
    if (withdrawal.settled === 'compensated' && all.length === 0 && !mayBeLost(withdrawal))
      say('was taken back, and its server got no report')
    if (withdrawal.settled === 'confirmed' && all.length > 0)
      say('was confirmed, and also reported as taken back')
    const isDoubled = all.some((notice, position) => {
      const before = all[position - 1]
      if (!before) return false
      return !starts.some(({ server, at }) => server === notice.server && at > before.at && at <= notice.at)
    })
    if (isDoubled) say('was reported as taken back twice, with no restart between the two')
  }
  return failIfAny('each compensation once', provisional.length, findings)
}
