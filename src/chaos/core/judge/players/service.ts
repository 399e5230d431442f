import type { Numbered } from '../../history/history.js'
import type { Move } from '../../history/plays.js'
import { type Check, type Finding, failIfAny, linesOf, named } from '../check.js'
import { loginsOf } from './gifts.js'

/** Once all faults have ended, every player can log in, and every save is reconciled. Only a lost or copied disk needs an operator. */
export const playersReturn: Check = (history) => {
  const { faults, inventories, run } = history
  const names = run.players?.names ?? []
  const logins = [...loginsOf(history).values()]
  const findings = names.flatMap((player): Finding[] => {
    const inventory = inventories.find((each) => each.player === player)
    if (inventory?.awaited.length === 0) return []
    if (inventory) {
      const text = `${inventory.awaited.join(' and ')} never reconciled the save of ${player}`
      return [{ text, lines: [inventory.line] }]
    }
    const last = logins.filter((login) => login.player === player).slice(-1)
    const text = `${player} cannot log in after the faults, ${last[0]?.error ?? 'without an answer'}: ${named(last)}`
    return [{ text, lines: linesOf(last) }]
  })
  const accepted = logins.filter(
    ({ accepted, end = Number.POSITIVE_INFINITY }) =>
      accepted &&
      !faults.some(({ cloned, lostDisk, start }) => (cloned || lostDisk.length > 0) && start <= end),
  )
  if (accepted.length > 0)
    findings.push({
      text: `saves had to be accepted, though no disk was lost or copied: ${named(accepted)}`,
      lines: linesOf(accepted),
    })
  return failIfAny('every player can log in again', names.length, findings)
}

/** What a script has had a player put away comes back in full when the script asks for it. */
export const vaultsOpen: Check = ({ plays }) => {
  const due = plays.filter((play): play is Numbered<Move> => play.type === 'take' && play.isDue === true)
  const short = due.filter(({ asked, moved }) => moved !== Object.values(asked)[0])
  const why = short[0]?.shortfall ?? short[0]?.error ?? 'without an answer'
  const text = `${short.length} of ${due.length} vaults were out of reach (${why}): ${named(short)}`
  return failIfAny(
    'what was put away can be taken back',
    due.length,
    short.length > 0 ? [{ text, lines: linesOf(short) }] : [],
  )
}

/** A server that lacks a vault's items may wait, or say that it is loading, but never that there are none. */
export const fullVaultsShow: Check = ({ plays }) => {
  const opened = plays.filter((play): play is Numbered<Move> => play.type === 'take' && play.isFull === true)
  const wrong = opened.filter(({ toldEmpty }) => toldEmpty)
  const text = `${wrong.length} of ${opened.length} full vaults were called empty, the first on a server that was ${wrong[0]?.standing}: ${named(wrong)}`
  return failIfAny(
    'no full vault is called empty',
    opened.length,
    wrong.length > 0 ? [{ text, lines: linesOf(wrong) }] : [],
  )
}
