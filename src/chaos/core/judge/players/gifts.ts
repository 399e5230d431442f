import type { History, Numbered } from '../../history/history.js'
import type { Gift, Login } from '../../history/plays.js'
import { type Check, failIfAny } from '../check.js'

/** A gift can be this old and still unsaved when a disk fills: an autosave's interval, and as long again for a busy machine. */
const UNSAVED_BEFORE_MS = 10_000
/** A server notices a full disk only at its next write. */
const NOTICE_MS = 3_000

/** A gift that the final save of the giver, of the receiver, or of both lacks. */
export interface UnsavedGift {
  readonly gift: Numbered<Gift>
  /** The logins whose side of it is missing. */
  readonly lacking: readonly Login[]
  /** Positive if both players have the items, negative if neither has, and 0 if the giver has them again. */
  readonly surplus: number
  /** Whether a crash explains it. Nothing explains half a deal. */
  readonly isRisked: boolean
}

/** How much of a session has lasted: its gifts up to this number, which a later login loaded at that time. */
interface Kept {
  readonly gift: number
  readonly movedAt?: number
  readonly loadedAt: number
}

/** A gift is in both saves at the end, unless its server crashed before it could save them. A deal is then in neither. */
export const giftsAreKept: Check = (history) => {
  const findings = unsavedGifts(history)
    .filter(({ isRisked }) => !isRisked)
    .map(({ gift: { amount, id, isDeal, item, line, server }, lacking, surplus }) => {
      const players = lacking.map(({ player }) => player).join(' and ')
      const result =
        surplus > 0 ? 'both have them' : surplus < 0 ? 'neither has them' : 'the giver has them again'
      const though =
        isDeal && surplus !== 0 ? 'it was to be stored in both saves or in none' : `${server} had not crashed`
      const text = `${players} went back to a save from before the gift of ${amount} ${item} (${id}, line ${line}), though ${though}: ${result}`
      return { text, lines: [line] }
    })
  const gifts = history.plays.filter(({ type }) => type === 'gift')
  return failIfAny('only a crash takes a gift back', gifts.length, findings)
}

export function loginsOf({ plays }: History): Map<string, Numbered<Login>> {
  return new Map(plays.flatMap((play) => (play.type === 'login' ? [[play.id, play]] : [])))
}

export function unsavedGifts(history: History): UnsavedGift[] {
  const logins = loginsOf(history)
  const kept = keptSessions(history, logins)
  const counted = new Set(history.inventories.map(({ player }) => player))
  return history.plays.flatMap((gift) => {
    if (gift.type !== 'gift' || gift.outcome === 'failed') return []
    const [from, to] = [logins.get(gift.from)!, logins.get(gift.to)!]
    const lacks = ({ id }: Login) => (kept.get(id)?.gift ?? 0) < gift.number
    const lacking = [from, to].filter(lacks)
    if (lacking.length === 0 || !counted.has(from.player) || !counted.has(to.player)) return []
    const surplus = gift.amount * (Number(lacks(from)) - Number(lacks(to)))
    const isTorn = gift.isDeal === true && surplus !== 0
    const isRisked = !isTorn && lacking.every((login) => isCutShort(history, login, kept.get(login.id), gift))
    return [{ gift, lacking, surplus, isRisked }]
  })
}

/** Follows each final inventory back through the saves that it descends from. */
export function keptSessions(
  { inventories }: History,
  logins: ReadonlyMap<string, Login>,
): Map<string, Kept> {
  const kept = new Map<string, Kept>()
  for (const inventory of inventories) {
    let login = logins.get(inventory.login)
    while (login?.loaded && !kept.has(login.loaded.login)) {
      kept.set(login.loaded.login, { ...login.loaded, loadedAt: login.loadedAt! })
      login = logins.get(login.loaded.login)
    }
  }
  return kept
}

/** Returns whether the session had no chance to write its last save before the player's next login loaded an older one. */
function isCutShort(
  { crashes, faults, run, starts }: History,
  login: Login,
  kept: Kept | undefined,
  gift: Gift,
): boolean {
  const { savedAt, server, start } = login
  if (!kept || savedAt !== undefined) return false
  const { loadedAt } = kept
  const restart = starts.find((each) => each.server === server && each.at > start)
  const untilMs = Math.min(loadedAt, restart?.at ?? loadedAt)
  if (crashes.some((crash) => crash.server === server && crash.at >= start && crash.at <= untilMs))
    return true
  return faults.some((fault) => {
    // A copy that links under the server's name cannot be told from a restart, which is evidence of a crash.
    if (fault.cloned === server) return fault.start <= loadedAt && fault.end >= start
    // A disposable server that is cut off cannot save, and its retirement ends its sessions as a crash would.
    if (run.disposable?.includes(server) && fault.lostDisk.includes(server)) return fault.start <= loadedAt
    const isAway = fault.down.includes(server) || fault.sides?.flat().includes(server)
    const awayMs = Math.min(fault.end, loadedAt) - fault.start
    if (!isAway || fault.end < start) return false
    const { silentMs, unsavedStayMs } = run.players!
    if (!fault.isDiskFull || unsavedStayMs === undefined) return awayMs >= silentMs
    // A server that has stepped aside ends the sessions that it cannot save, which takes back only their last seconds.
    if (awayMs < unsavedStayMs) return false
    const sinceOnsetMs = gift.start - fault.start
    return sinceOnsetMs >= -UNSAVED_BEFORE_MS && sinceOnsetMs <= unsavedStayMs + NOTICE_MS
  })
}
