import { ConflictError, NotFoundError, SaveInUseError } from '../../base/model/errors.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import { contentHash } from '../../base/util/content-hash.js'
import type { Limit } from '../../base/util/deadline.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { isoTime } from '../../base/util/time-text.js'
import { effectOf } from '../../durable/ledger/sums.js'
import { LargeItemTexts } from '../../history/large-item-texts.js'
import { openingsOf, unwrapState } from '../../items/saves/core/save-envelope.js'
import { markOfStored, parseSaveMark } from '../../items/saves/core/save-mark.js'
import type { EarlierSave } from '../../items/saves/save-archive.js'
import type { NodeCore } from '../node-core.js'
import type { ItemHistory } from '../rollback/core/item-history.js'
import { itemHistoryOf } from '../rollback/item-history-of.js'
import { type Count, restoration } from './core/restoration.js'
import { type LentSaves, requireLent } from './lent-saves.js'
import { type LinesAfterMark, linesAfterMark } from './lines-after-mark.js'
import { allOf, type Belongings, type ItemAmount, SaveReader } from './save-reader.js'
import { readPlayer, type StoredPlayer, serversAwaitedBy } from './stored-player.js'

const REVISION_DIGITS = 16

/** What has moved between a player and one storage. */
export interface NetMove extends ItemAmount {
  /** The id of the storage. A positive `amount` has come out of it, and a negative one has gone into it. */
  readonly storage: string
  /** The storage's world, or undefined if all servers share it. */
  readonly world: string | undefined
}

/** What a restore would do. Whatever it gives back may exist twice, if the player has dropped it or handed it over. */
export interface RestorePlan {
  /** The earlier save. Its `state` is the game's own, so that the game can copy more than items from it. */
  readonly save: Omit<EarlierSave, 'mark'>
  /** Identifies the player's present save. See `RestoreOptions.revision`. */
  readonly revision: string
  /** What the player gets, or with a negative amount gives up. */
  readonly changes: readonly ItemAmount[]
  /** The moves through storages since the earlier save, which stay as they are. */
  readonly moves: readonly NetMove[]
  /** What has gone into storages although the earlier inventory lacks it. It stays there, and its ingredients return. */
  readonly unpaid: readonly ItemAmount[]
  /** Why `moves` may be incomplete or wrong. It is empty if the ledgers cover the span. */
  readonly uncovered: readonly string[]
  /** The keys of the items that stay as they are, because their amount is no whole number or their text is not known. */
  readonly skipped: readonly string[]
  /** Whether the restore would change something although `unpaid` or `uncovered` has entries. */
  readonly needsConsent: boolean
}

export interface PlanRequest extends Limit {
  readonly id: string
  readonly to: string | number
  readonly saves: LentSaves
}

/** A plan with what it rests on. */
export interface Draft {
  readonly plan: RestorePlan
  readonly player: StoredPlayer
  readonly current: Belongings
  readonly earlier: Belongings
  readonly reader: SaveReader
}

/** @throws as `Players.planRestore` */
export async function draftRestore(core: NodeCore, request: PlanRequest): Promise<Draft> {
  const { id, saves, to } = request
  const store = requireLent(saves, 'store')
  const player = await readPlayer(core, store, id)
  const { scope } = player
  requireRestorable(core, player)
  const copies = await store.earlier(id)
  const save = chosenSave(copies, to, scope)
  const reader = new SaveReader(core.saves.itemParts, saves)
  const history = itemHistoryOf(core)
  const earlier = reader.asOf(history, save.timeMs).read(save.state, scope)
  const current = reader.read(player.state, scope)

  const mark = markOfStored(save, scope)!.checkpoint.text
  // The server that restores dates the copy which it keeps.
  const visits = copies
    .filter((copy) => copy.reason !== 'restore' && (copy !== save || copy.reason === 'play'))
    .map(({ mark, timeMs }) => ({ serverId: parseSaveMark(mark)!.owner, timeMs }))
  const openings = { earlier: openingsOf(save.state), present: openingsOf(player.state) }
  const checkpoint = {
    mark,
    savedAtMs: save.timeMs,
    isDatedByOwner: save.reason !== 'restore',
    visits,
    openings,
  }
  const found = await linesAfterMark(core, checkpoint, request)
  const moves = netMovesOf(found, history)
  const result = restoration({ earlier: allOf(earlier), current: allOf(current), taken: moves })

  const texts = new Map([...allOf(earlier), ...allOf(current)].map(({ item, text }) => [item, text]))
  for (const { item } of moves)
    if (!texts.has(item)) texts.set(item, core.saves.itemParts.describeItem(item).text)
  const isUnknown = ({ item }: Count) => definitionHash(texts.get(item)!) !== undefined
  // A large item that was taken and then lost is in no save and no storage.
  const lost = result.changes.filter(isUnknown).map(({ item }) => item)
  for (const [item, text] of await new LargeItemTexts(core).find(lost, request)) texts.set(item, text)
  const withText = <Some extends Count>(count: Some) => jsonSafe({ ...count, text: texts.get(count.item)! })
  const unknown = result.changes.filter(isUnknown).map(({ item }) => item)
  const skipped = new Set([...earlier.uncounted, ...current.uncounted, ...unknown])
  const changes = result.changes.filter(({ item }) => !skipped.has(item)).map(withText)
  const uncovered = doubtsAbout(found)
  const plan = {
    save: {
      id: save.id,
      timeMs: save.timeMs,
      reason: save.reason,
      ...(save.keptFor !== undefined && { keptFor: save.keptFor }),
      state: unwrapState(save.state, scope).state,
    },
    revision: contentHash(player.mark?.text ?? '').slice(0, REVISION_DIGITS),
    changes,
    moves: moves.map(withText),
    unpaid: result.unpaid.map(withText),
    uncovered,
    skipped: [...skipped],
    needsConsent: changes.length > 0 && result.unpaid.length + uncovered.length > 0,
  }
  return { plan, player, current, earlier, reader }
}

/**
 * Only a closed save contains every move that the ledgers have. A retired server will never close one, so its ledger has to supply
 * the moves that the save lacks. Whether a name that was used again means the retired server shows only when the save is opened.
 * @throws SaveInUseError, ConflictError
 */
function requireRestorable({ view }: NodeCore, { awaitedServers, mark, scope, status }: StoredPlayer): void {
  if (status === 'online') throw new SaveInUseError(scope, mark!.owner)
  if (status !== 'offline' && !view.hasEverDeparted(mark!.owner))
    throw new ConflictError(
      `the save of ${scope} was not closed on server ${mark!.owner}, so the player is online or not reconciled; try again after a login and a logout, or once that server is retired`,
    )
  const awaited = awaitedServers.filter((server) => !view.hasEverDeparted(server))
  if (awaited.length > 0) throw awaitedError(scope, awaited)
}

export function awaitedError(scope: string, servers: readonly string[]): ConflictError {
  return new ConflictError(
    `server ${servers.join(', ')} has yet to reconcile the save of ${scope}; try again once it is retired, or once it is back and the player has logged in and out`,
  )
}

/** @throws NotFoundError, ConflictError */
function chosenSave(newestFirst: readonly EarlierSave[], to: string | number, scope: string): EarlierSave {
  const save = newestFirst.find(({ id, timeMs }) => (typeof to === 'number' ? timeMs <= to : id === to))
  if (!save) {
    const which =
      typeof to === 'number' ? `from ${isoTime(to)} or before` : `with the id ${JSON.stringify(to)}`
    const oldest = newestFirst.at(-1)
    const hint = oldest
      ? `the oldest is from ${isoTime(oldest.timeMs)}`
      : 'a store keeps them only with keepEarlier'
    throw new NotFoundError(`${scope} has no earlier save ${which}; ${hint}`)
  }
  const awaited = serversAwaitedBy(save.state, scope)
  if (awaited.length === 0) return save
  throw new ConflictError(
    `the earlier save ${save.id} carries the mark of server ${awaited.join(', ')}, so it lacks moves that came before it; choose another`,
  )
}

/** A rollback names no scope, so its lines are never among these. */
function netMovesOf({ lines }: LinesAfterMark, history: ItemHistory): Omit<NetMove, 'text'>[] {
  const sums = new Map<string, Omit<NetMove, 'text'>>()
  for (const line of lines) {
    const { deposited = 0n, withdrawn = 0n } = effectOf(line) ?? {}
    const { storage, world } = line
    const item = history.present(line.item, line.timeMs)
    const key = `${storage}\n${world ?? ''}\n${item}`
    sums.set(key, { storage, world, item, amount: (sums.get(key)?.amount ?? 0n) + withdrawn - deposited })
  }
  return [...sums.values()].filter(({ amount }) => amount !== 0n)
}

function doubtsAbout({ byClock, doubts: ofLedgers, lines }: LinesAfterMark): string[] {
  const isShared = ({ scopes = [] }: (typeof lines)[number]) =>
    scopes.filter((scope) => scope.startsWith('player:')).length > 1
  const doubts = [
    ...ofLedgers.map(({ message }) => message),
    ...byClock.map(
      ({ serverId }) =>
        `the clocks cannot tell whether a move on server ${serverId} came before the save or after it`,
    ),
    ...(lines.some(isShared) ? ['an operation names several players, and counts wholly for this one'] : []),
  ]
  return [...new Set(doubts)]
}
