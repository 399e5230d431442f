import type { Limit } from '../base/util/deadline.js'
import { jsonSafe } from '../base/util/json-safe.js'
import { nextTurn } from '../base/util/next-turn.js'
import { type DealLine, isDeal, OUTSIDE_STORAGES, standingDeals } from '../durable/ledger/core/deals.js'
import type { LedgerLine } from '../durable/ledger/entry.js'
import type { MeshLedger, MeshLedgerEntry } from '../history/mesh-ledger.js'
import { type ReadEntry, readLines } from '../history/read-lines.js'
import { isKeptAsDamaged } from '../saves/core/save-envelope.js'
import { parseSaveMark } from '../saves/core/save-mark.js'
import { type EarlierSave, eachEarlier } from '../saves/writing/save-archive.js'
import { type SavePoint, sumRuns } from './core/deal-runs.js'
import { difference } from './core/restoration.js'
import type { DeskHost } from './desk-host.js'
import { type LentSaves, requireLent } from './lent-saves.js'
import { allOf, type HeldItems, type ItemAmount, NO_BELONGINGS, SaveReader } from './save-reader.js'
import { answerOfStore } from './store-reads.js'
import { type PlayerStatus, readPlayer, serversAwaitedBy, UnlistedItemsError } from './stored-player.js'

const LATEST_MOVES = 20
/** The latest deals are summed from about so many lines. */
const DEAL_LINES_READ = 2_000

/** The one search of `node.ledger` that a page needs. */
interface PlayersLedger {
  search(
    options: { scope: { player: string }; limit: number } & Pick<Limit, 'timeoutMs'>,
  ): Promise<MeshLedger>
}

/** An earlier save as a player's page lists it. */
export interface ListedEarlierSave extends Pick<EarlierSave, 'id' | 'keptFor' | 'reason' | 'timeMs'> {
  /** The server that wrote it. */
  readonly serverId: string
  /** The servers whose marks it carries. A save with any cannot be restored. */
  readonly awaitedServers: readonly string[]
  /** What the player had more or less in the next save, or for the newest one has now. Undefined if either cannot be read. */
  readonly changesAfter: readonly ItemAmount[] | undefined
}

/** What a support desk sees of a player. */
export interface PlayerPage {
  readonly status: PlayerStatus
  /** The server that wrote the stored save, which is where an online player is. */
  readonly serverId: string | undefined
  readonly items: readonly HeldItems[]
  readonly debts: readonly HeldItems[]
  readonly awaitedServers: readonly string[]
  /** Newest first, as are the moves. */
  readonly earlier: readonly ListedEarlierSave[]
  readonly moves: readonly Extract<MeshLedgerEntry, LedgerLine>[]
  /** The latest deals, with each run of clicks summed. One that was undone appears only as that. */
  readonly deals: readonly Extract<MeshLedgerEntry, LedgerLine>[]
  /** What the page lacks. */
  readonly notes: readonly string[]
}

/** @throws NotFoundError, SaveDamagedError, SaveCallbackError, ConfigError, and what `itemsOf` throws */
export async function playerPage(
  host: DeskHost,
  ledger: PlayersLedger,
  { id, saves, timeoutMs }: { readonly id: string; readonly saves: LentSaves } & Pick<Limit, 'timeoutMs'>,
): Promise<PlayerPage> {
  const store = requireLent(saves, 'store')
  const { awaitedServers, damage, mark, scope, state, status } = await answerOfStore(
    host,
    readPlayer(host, saves, id),
  )
  const reader = new SaveReader(host.saves.itemParts, saves)
  const current = damage ? NO_BELONGINGS : reader.read(state, scope)
  const notes = current.uncounted.map((item) => `the amount of ${item} is no whole number, and is left out`)
  if (damage) notes.push(damage.message)

  const earlier: ListedEarlierSave[] = []
  const savePoints: SavePoint[] = []
  let hasReadOne = false
  let next: HeldItems[] | undefined = damage ? undefined : allOf(current)
  async function* copies() {
    const all = eachEarlier(store, id)
    try {
      for (;;) {
        const { done, value } = await answerOfStore(host, all.next())
        if (done) return
        yield value
      }
    } catch (error) {
      notes.push(`the earlier saves cannot be read (${String(error)})`)
    }
  }
  for await (const save of copies()) {
    await nextTurn(host.environment.scheduler)
    let held: HeldItems[] | undefined
    try {
      if (!isKeptAsDamaged(save.state)) held = allOf(reader.read(save.state, scope))
    } catch (error) {
      notes.push(`the earlier save ${save.id} cannot be read (${String(error)})`)
    }
    earlier.push({ ...listed(save, scope), changesAfter: held && next && changesBetween(held, next) })
    const { checkpoint, owner } = parseSaveMark(save.mark)!
    savePoints.push({ serverId: owner, madeMs: checkpoint.madeMs, timeMs: save.timeMs })
    next = held
    hasReadOne ||= held !== undefined
  }
  if (damage instanceof UnlistedItemsError && !hasReadOne) throw damage.cause

  const { entries, shortfalls } = await ledger.search({
    scope: { player: id },
    limit: LATEST_MOVES,
    timeoutMs,
  })
  notes.push(
    ...shortfalls.flatMap(({ cause, message }) =>
      cause === 'machines' || cause === 'removed' ? [] : message,
    ),
  )
  const moves = entries.filter((entry) => entry.type !== 'gap').reverse()
  if (moves.length < entries.length) notes.push('the ledgers have gaps, so moves may be missing')
  const dealt = await readLines(host, { ...OUTSIDE_STORAGES, scope }, { timeoutMs }, DEAL_LINES_READ)
  const sums = sumRuns(shownDeals(dealt.entries), savePoints)
  if (dealt.hasOlder && sums.length <= LATEST_MOVES)
    notes.push('older deals are left out, so the oldest sums may be incomplete')
  const deals = sums
    .slice(-LATEST_MOVES)
    .reverse()
    .map(({ position: _position, run: _run, ...line }) => jsonSafe(line))
  const { debts, hasUnreadable, items } = current
  if (hasUnreadable) notes.push('the save also has items whose texts cannot be read')
  return { status, serverId: mark?.owner, items, debts, awaitedServers, earlier, moves, deals, notes }
}

function shownDeals(entries: readonly ReadEntry[]): (ReadEntry & DealLine)[] {
  const standing = new Set(standingDeals(entries))
  return entries.filter(isDeal).filter((line) => line.outcome === 'undone' || standing.has(line))
}

function listed({ id, keptFor, mark, reason, state, timeMs }: EarlierSave, scope: string) {
  return {
    id,
    timeMs,
    reason,
    keptFor,
    serverId: parseSaveMark(mark)!.owner,
    awaitedServers: serversAwaitedBy(state, scope),
  }
}

function changesBetween(from: readonly HeldItems[], to: readonly HeldItems[]): ItemAmount[] {
  const texts = new Map([...from, ...to].map(({ item, text }) => [item, text]))
  return difference(from, to).map((change) => jsonSafe({ ...change, text: texts.get(change.item)! }))
}
