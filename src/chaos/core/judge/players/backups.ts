import type { History, Numbered } from '../../history/history.js'
import { addItems, type Items } from '../../history/plays.js'
import type { Backup } from '../../history/records.js'
import { type Check, failIfAny } from '../check.js'
import { unsavedGifts } from './gifts.js'

const NAME = 'a backup restores exactly, or says that it may not'

/** A backup that is called consistent has every item once. One that has lost a server during its hold is not called so. */
export const backupsAreExact: Check = (history) => {
  const { backups } = history
  const findings = backups.flatMap((backup) =>
    faultsOf(history, backup).map((text) => ({ text, lines: [backup.line] })),
  )
  const undisturbed = backups.filter(({ killed }) => killed === undefined)
  const last = undisturbed.at(-1)
  if (last && last.gaps.length > 0)
    findings.push({
      text: `a healthy mesh has no consistent backup: ${last.gaps.join('; ')}`,
      lines: [last.line],
    })
  return failIfAny(NAME, backups.length, findings)
}

function faultsOf(history: History, backup: Numbered<Backup>): string[] {
  const { exitCode, gaps, items, killed, refused = [], start } = backup
  const faults: string[] = []
  if (exitCode !== (gaps.length > 0 ? 1 : 0))
    faults.push(`a backup with ${gaps.length} gaps has ended with exit code ${exitCode}`)
  if (killed !== undefined && !gaps.some((gap) => gap.startsWith(`${killed} `)))
    faults.push(`a backup does not name ${killed}, which was killed during its hold`)
  if (refused.length > 0) faults.push(`after a restore, the saves of ${refused.join(', ')} need a decision`)
  if (!items) return faults
  const surplus: Items = { ...items }
  for (const [item, amount] of Object.entries(history.run.players!.created)) addItems(surplus, item, -amount)
  // A hold saves both sides of every gift, except those that a crash had already cut in half in the live game.
  for (const { gift, isRisked, surplus: amount } of unsavedGifts(history))
    if (isRisked && gift.start < start) addItems(surplus, gift.item, -amount)
  for (const [item, amount] of Object.entries(surplus))
    if (amount !== 0)
      faults.push(`a restored backup has ${Math.abs(amount)} ${item} too ${amount > 0 ? 'many' : 'few'}`)
  return faults
}
