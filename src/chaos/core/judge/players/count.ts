import type { History } from '../../history/history.js'
import { addItems, type Items, type Login, PLAYER_ITEMS } from '../../history/plays.js'
import { type Check, failIfAny } from '../check.js'
import { lostDisks } from '../lost-disks.js'
import { keptSessions, loginsOf, unsavedGifts } from './gifts.js'

/** An item of which the game has more or fewer than were created. */
interface Miscount {
  readonly item: string
  /** Negative if some are lost. */
  readonly surplus: number
  /** The server that shows the storages so, and the line of its final read. */
  readonly server: string
  readonly line: number
}

/** Inventories, debts and storages together hold exactly the items that have entered the game. */
export const playersItems: Check = (history) => {
  const findings = miscounts(history).map(({ item, line, server, surplus }) => ({
    text: `inventories, debts and the storages on ${server} have ${Math.abs(surplus)} ${item} too ${surplus > 0 ? 'many' : 'few'}`,
    lines: [line],
  }))
  const kinds = isEverybodyCounted(history) ? Object.keys(history.run.players!.created).length : 0
  return failIfAny('inventories, debts and storages add up', kinds, findings)
}

/** Where servers disagree about an item, the worst of them counts. Gifts outside deals that a crash has cut in half are kept apart. */
export function miscounts(history: History): Miscount[] {
  if (!isEverybodyCounted(history)) return []
  const outside: Items = {}
  for (const [item, amount] of Object.entries(history.run.players!.created)) addItems(outside, item, -amount)
  for (const { items, debts } of history.inventories)
    for (const [item, amount] of [...Object.entries(items), ...Object.entries(debts)])
      addItems(outside, item, amount)
  for (const { gift, isRisked, surplus } of unsavedGifts(history))
    if (isRisked) addItems(outside, gift.item, -surplus)

  const doubtful = doubtfulItems(history)
  const worst = new Map<string, Miscount>()
  for (const { line, quantities, server } of history.reads) {
    const all = { ...outside }
    for (const [, item, quantity] of quantities)
      if (item.startsWith(PLAYER_ITEMS)) addItems(all, item, Number(quantity))
    for (const [item, difference] of Object.entries(all)) {
      const unexplained = Math.abs(difference) - (doubtful[item] ?? 0)
      if (unexplained > Math.abs(worst.get(item)?.surplus ?? 0))
        worst.set(item, { item, surplus: Math.sign(difference) * unexplained, server, line })
    }
  }
  return [...worst.values()]
}

function isEverybodyCounted({ inventories, run }: History): boolean {
  const { players } = run
  return players !== undefined && inventories.length === players.names.length + (players.chunk ? 1 : 0)
}

/**
 * Sums the moves of which one side may be missing for good: those that only a lost disk held, and those of sessions that a
 * server could no longer reconcile, because it had lost its disk or met its clone. On a disposable server, only the moves that no
 * save contains are in doubt.
 */
function doubtfulItems(history: History): Items {
  const logins = loginsOf(history)
  const mayBeLost = lostDisks(history)
  const isForgotten = ({ savedAt = Number.POSITIVE_INFINITY, server, start }: Login) =>
    history.faults.some(
      (fault) =>
        (fault.lostDisk.includes(server) || fault.cloned === server) &&
        start <= fault.end &&
        savedAt >= fault.start,
    )
  const kept = keptSessions(history, logins)
  const doubtful: Items = {}
  for (const move of history.plays) {
    if (!('asked' in move) || move.outcome === 'failed' || move.moved === 0) continue
    const isUnreconciled = isForgotten(logins.get(move.login)!)
    const isSaved = (move.end ?? Number.POSITIVE_INFINITY) <= (kept.get(move.login)?.movedAt ?? 0)
    const isInDoubt = history.run.disposable?.includes(move.server)
      ? isUnreconciled && !isSaved
      : isUnreconciled || mayBeLost(move)
    if (!isInDoubt) continue
    for (const [item, amount] of Object.entries(move.asked)) addItems(doubtful, item, amount)
  }
  return doubtful
}
