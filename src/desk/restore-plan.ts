import { ConflictError, NotFoundError, SaveInUseError } from '../base/model/errors.js'
import type { ItemHistory } from '../base/model/items/item-history.js'
import { ItemSearch } from '../base/model/items/item-search.js'
import { definitionHash } from '../base/model/items/large-item.js'
import type { Limit } from '../base/util/deadline.js'
import { jsonSafe } from '../base/util/json-safe.js'
import { isoTime } from '../base/util/time-text.js'
import { gainOf } from '../durable/ledger/core/deals.js'
import { LINE_LAG_MS } from '../durable/ledger/core/reversals.js'
import { effectOf } from '../durable/ledger/sums.js'
import { LargeItemTexts } from '../history/large-item-texts.js'
import {
  identityComponentOf,
  isKeptAsDamaged,
  openingsOf,
  openingsOfSave,
  unwrapState,
} from '../saves/core/save-envelope.js'
import { markOfStored, parseSaveMark } from '../saves/core/save-mark.js'
import { type EarlierSave, eachEarlier, type RawSave } from '../saves/writing/save-archive.js'
import { decide } from './core/decision.js'
import { objectionsTo } from './core/objections.js'
import { propose } from './core/proposal.js'
import { PutAway } from './core/put-away.js'
import type { Count } from './core/restoration.js'
import { revisionOf } from './core/revision.js'
import { UniqueItems } from './core/unique-items.js'
import { confirmDamage } from './damaged-save.js'
import { doubtsAboutDeals, type NetDeal, netDealsOf } from './deals-since.js'
import type { DeskHost } from './desk-host.js'
import { findUniques } from './find-uniques.js'
import type { RankedHolder } from './holders.js'
import { type LentSaves, requireLent } from './lent-saves.js'
import { type LinesAfterMark, linesAfterMark } from './lines-after-mark.js'
import { allOf, type Belongings, type ItemAmount, NO_BELONGINGS, SaveReader } from './save-reader.js'
import { readPlayer, type StoredPlayer, serversAwaitedBy, UnlistedItemsError } from './stored-player.js'

/** What has moved between a player and one storage. */
export interface NetMove extends ItemAmount {
  /** The id of the storage. A positive `amount` has come out of it, and a negative one has gone into it. */
  readonly storage: string
  /** The storage's world, or undefined if all servers share it. */
  readonly world: string | undefined
}

/** A change that a player's restore leaves out, unless `acceptItems` names its `item`. */
export interface WithheldChange extends ItemAmount {
  /** 'held': it is or holds a unique item that exists already. 'doubt': its amount may be wrong, or is `excess`, and `acceptDoubling` includes it too. */
  readonly cause: 'held' | 'doubt'
  /** Says in a sentence where the item is, or what is in doubt. */
  readonly reason: string
  /** Set if it is left out only because it may be another state of that item, or have gone into or come out of it. Consent to that one includes it. */
  readonly follows?: string | undefined
  /** Up to ten storages and players that have the unique item. Only `reason` names a chunk. */
  readonly holders: readonly RankedHolder[]
}

/**
 * What a player's restore would do. Whatever it gives back may exist twice, if the player has dropped it or handed it over,
 * unless the plan keeps that deal.
 */
export interface RestorePlan {
  /** The earlier save. Its `state` is the game's own, so that the game can copy more than items from it. */
  readonly save: Omit<EarlierSave, 'mark'>
  /** Identifies the player's present save, and which items need consent. See `RestoreOptions.revision`. */
  readonly revision: string
  /** Whether the present save is damaged. The player then gets the whole state of the earlier save, and `changes` lists all items. */
  readonly replacesDamaged: boolean
  /** What the player gets, or with a negative amount gives up. */
  readonly changes: readonly ItemAmount[]
  /** The further changes that need the owner's consent. The player's restore makes the others without them. */
  readonly withheld: readonly WithheldChange[]
  /**
   * By how much the player's restore would raise each kind above its amount in the earlier save, less what the player has
   * banked or dealt away since.
   * The player has got that many since, and may have used them up, placed them or crafted with them.
   * They are `withheld` unless the owner consents.
   */
  readonly excess: readonly ItemAmount[]
  /** What a whole restore would take away, and a `pattern` lets the player keep. If it was made of what returns, that is doubled. */
  readonly kept: readonly ItemAmount[]
  /** Where the plan could not look for the unique items that return. It never sees the ground, or the game's own chests. */
  readonly unsearched: readonly string[]
  /** The moves through storages since the earlier save, which stay as they are. */
  readonly moves: readonly NetMove[]
  /** What deals have given away and brought since the earlier save. */
  readonly deals: readonly NetDeal[]
  /** Whether those stay as they are, like `moves`. Otherwise the player's side of them is reversed, and the partners keep theirs. */
  readonly keepsDeals: boolean
  /** Where deals may lack their lines although the ledgers are whole. With `keepsDeals`, `uncovered` has these too. */
  readonly dealsUncovered: readonly string[]
  /** What has gone into storages, or into deals that stay, although the earlier inventory lacks it. It stays there, and its ingredients return. */
  readonly unpaid: readonly ItemAmount[]
  /** Why `moves` may be incomplete or wrong. It is empty if the ledgers cover the span. */
  readonly uncovered: readonly string[]
  /** The keys of the items that stay as they are, because their amount is no whole number or their text is not known. */
  readonly skipped: readonly string[]
  /**
   * Whether the player's restore refuses without `acceptDoubling`: the ledgers lack lines, items return beside `unpaid` ones, the ledgers leave
   * every change in doubt, or withholding the `excess` may destroy what was made of it. An excess alone is left out without a refusal.
   */
  readonly needsConsent: boolean
}

export interface PlanRequest extends Limit {
  readonly id: string
  readonly to: string | number
  readonly saves: LentSaves
  readonly pattern?: string | undefined
  readonly acceptItems?: readonly string[] | undefined
  readonly acceptDoubling?: boolean | undefined
  readonly reverseDeals?: boolean | undefined
}

/** The earlier save that is restored, among all of them. Only its state is kept, since the others' may not fit into memory. */
interface Choice {
  readonly save: EarlierSave
  readonly copies: readonly Omit<EarlierSave, 'state'>[]
}

/** A plan with what it rests on. */
export interface Draft {
  readonly plan: RestorePlan
  /** Why the plan needs consent, unless that is only for its `unpaid` items. */
  readonly concern: string | undefined
  readonly player: StoredPlayer
  readonly current: Belongings
  readonly earlier: Belongings
  readonly reader: SaveReader
  readonly choice: Choice
  /** The earlier save's state with its envelope. */
  readonly stored: unknown
  /** What the store holds of a damaged save. */
  readonly damaged: RawSave | undefined
  readonly identityComponent: string | undefined
  /** The names of the containers that the earlier save and the moves since show. */
  readonly containers: readonly (string | undefined)[]
}

/** @throws as `Players.planRestore` */
export async function draftRestore(host: DeskHost, request: PlanRequest, before?: Draft): Promise<Draft> {
  const { id, saves, to } = request
  const store = requireLent(saves, 'store')
  const search = request.pattern === undefined ? undefined : new ItemSearch(request.pattern, host.vocabulary)
  const player = await readPlayer(host, saves, id)
  const { scope } = player
  if (!player.damage) requireRestorable(host, player)
  // The copy of a logout since the first draft may have pushed the chosen save out.
  const choice = before?.choice ?? (await choose(eachEarlier(store, id), to, scope))
  const { save } = choice
  const reader = new SaveReader(host.saves.itemParts, saves)
  const history = host.itemHistory()
  const earlier = reader.asOf(history, save.timeMs).read(save.state, scope)
  // The earlier save is read first, so that a fault of `itemsOf` does not pass for damage.
  const damaged = player.damage && (await confirmDamage(host, player, request))
  const current = damaged ? NO_BELONGINGS : reader.read(player.state, scope)

  const ledgers = await linesAfterMark(host, checkpointOf(choice, player), request)
  const moves = netMovesOf(ledgers, history)
  const deals = netDealsOf(ledgers, history)
  const keepsDeals = !request.reverseDeals
  const dealsUncovered = doubtsAboutDeals(host, ledgers, {
    earlier: save.state,
    present: damaged ? undefined : player.state,
    presentMark: player.mark,
  })
  const texts = await textsOf(host, [...allOf(earlier), ...allOf(current)], [...moves, ...deals], request)
  const textOf = (item: string) => texts.get(item) ?? item
  // A save of version 0.6.0 does not say which component the game has.
  const identityComponent =
    identityComponentOf(player.state) ??
    identityComponentOf(save.state) ??
    host.saves.logins.identityComponent
  const uniques = new UniqueItems(identityComponent, host.vocabulary)
  const proposal = propose(
    {
      earlier: allOf(earlier),
      current: allOf(current),
      taken: keepsDeals ? [...moves, ...deals] : moves,
      putAway: putAwayOf(ledgers, history, keepsDeals),
      uncounted: [...earlier.uncounted, ...current.uncounted],
    },
    {
      factsOf: (item) => uniques.factsOf(textOf(item)),
      differInContents: (one, other) => uniques.differInContents(textOf(one), textOf(other)),
      hasText: (item) => definitionHash(textOf(item)) === undefined,
    },
    search && ((item) => search.countIn(textOf(item)) > 0n),
  )

  const { found, unsearched } = await findUniques(host, request, uniques, proposal)
  const objections = objectionsTo(proposal, found, guessesOf(ledgers, history, keepsDeals))
  const ofCounts = [
    ...doubtsAboutCount('earlier', earlier, current),
    ...doubtsAboutCount('present', current, earlier),
  ]
  const replacesDamaged = damaged !== undefined
  const decision = decide(
    proposal,
    {
      ...objections,
      gaps: [...gapsOf(ledgers, player), ...(keepsDeals ? dealsUncovered : []), ...ofCounts],
      replacesDamaged,
    },
    request,
  )

  const withText = <Some extends Count>(count: Some) => jsonSafe({ ...count, text: textOf(count.item) })
  const present = damaged ? Buffer.from(damaged.bytes).toString('base64') : (player.mark?.text ?? '')
  const plan: RestorePlan = {
    save: shownSave(save, scope),
    revision: revisionOf(present, save.id, objections, decision.excess),
    replacesDamaged,
    changes: decision.made.map(withText),
    withheld: decision.withheld.map(({ findings, ...change }) =>
      withText({ ...change, holders: findings.flatMap(({ holder }) => holder ?? []) }),
    ),
    excess: decision.excess.map(withText),
    kept: proposal.kept.map(({ amount, item }) => withText({ item, amount: -amount })),
    unsearched,
    moves: moves.map(withText),
    deals: deals.map(withText),
    keepsDeals,
    dealsUncovered,
    unpaid: decision.unpaid.map(withText),
    uncovered: decision.uncovered,
    skipped: proposal.skipped,
    needsConsent: decision.needsConsent,
  }
  const containers = containersOf(earlier, ledgers, scope)
  return {
    plan,
    concern: decision.concern,
    player,
    current,
    earlier,
    reader,
    choice,
    stored: save.state,
    damaged,
    containers,
    identityComponent,
  }
}

/** A player's restore leaves out what it cannot count, and would so change only one side of packing or crafting that. */
function doubtsAboutCount(which: string, { hasUnreadable, flaws }: Belongings, other: Belongings): string[] {
  if (!hasUnreadable && flaws.every((flaw) => other.flaws.includes(flaw))) return []
  const what = hasUnreadable ? 'an item that cannot be read' : 'an amount that is no whole number'
  return [
    `the ${which} save has ${what}, so whatever has gone into it or come out of it may be doubled or lost`,
  ]
}

/** Where the ledgers' lines begin that the earlier save lacks, and which servers may have such lines. */
function checkpointOf({ copies, save }: Choice, { mark, scope, state }: StoredPlayer) {
  // The server that restores dates the copy which it keeps.
  const visits = copies
    .filter((copy) => copy.reason !== 'restore' && (copy.id !== save.id || copy.reason === 'play'))
    .map(({ mark, timeMs }) => ({ serverId: parseSaveMark(mark)!.owner, timeMs }))
  return {
    mark: markOfStored(save, scope)!.checkpoint.text,
    savedAtMs: save.timeMs,
    isDatedByOwner: save.reason !== 'restore',
    visits,
    openings: { earlier: openingsOf(save.state), present: openingsOfSave({ mark, state }) },
  }
}

/** By key, why the ledgers may give a wrong amount for an item. */
function guessesOf(
  { byClock, lines }: LinesAfterMark,
  history: ItemHistory,
  keepsDeals: boolean,
): Map<string, string> {
  const guesses = new Map<string, string>()
  for (const { item, scopes = [], timeMs } of lines)
    if (scopes.filter((scope) => scope.startsWith('player:')).length > 1)
      guesses.set(
        history.present(item, timeMs),
        'an operation names several players, and counts wholly for this one',
      )
  for (const { item, serverId, timeMs } of byClock.filter(({ partners }) => keepsDeals || !partners))
    guesses.set(
      history.present(item, timeMs),
      `the clocks cannot tell whether a move on server ${serverId} came before the save or after it`,
    )
  return guesses
}

function gapsOf({ doubts }: LinesAfterMark, { damage }: StoredPlayer): string[] {
  const gaps = doubts.map(({ message }) => message)
  if (damage instanceof UnlistedItemsError)
    gaps.push(
      `the present save is taken for damaged only because the game cannot list its items (${String(damage.cause)})`,
    )
  return gaps
}

function shownSave({ id, keptFor, reason, state, timeMs }: EarlierSave, scope: string): RestorePlan['save'] {
  return {
    id,
    timeMs,
    reason,
    ...(keptFor !== undefined && { keptFor }),
    state: unwrapState(state, scope).state,
  }
}

function containersOf(earlier: Belongings, { lines }: LinesAfterMark, scope: string): Draft['containers'] {
  const named = [
    ...allOf(earlier).map(({ by }) => by),
    ...lines.map(({ by }) => (by === scope ? undefined : by)),
  ]
  return named.length > 0 ? [...new Set(named)] : [undefined]
}

/** By key, the full text of each item. A large one that no server knows any more keeps its key. */
async function textsOf(
  host: DeskHost,
  saved: readonly ItemAmount[],
  moves: readonly Count[],
  limit: Limit,
): Promise<Map<string, string>> {
  const texts = new Map(saved.map(({ item, text }) => [item, text]))
  for (const { item } of moves)
    if (!texts.has(item)) texts.set(item, host.saves.itemParts.describeItem(item).text)
  // A large item that was taken and then lost is in no save and no storage.
  const lost = [...texts].flatMap(([item, text]) => (definitionHash(text) === undefined ? [] : item))
  for (const [item, text] of await new LargeItemTexts(host).find(lost, limit)) texts.set(item, text)
  return texts
}

/**
 * Only a closed save contains every move that the ledgers have. A retired server will never close one, so its ledger has to supply
 * the moves that the save lacks. Whether a name that was used again means the retired server shows only when the save is opened.
 * @throws SaveInUseError, ConflictError
 */
function requireRestorable({ view }: DeskHost, { awaitedServers, mark, scope, status }: StoredPlayer): void {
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
async function choose(
  newestFirst: AsyncIterable<EarlierSave>,
  to: string | number,
  scope: string,
): Promise<Choice> {
  const copies: Omit<EarlierSave, 'state'>[] = []
  let save: EarlierSave | undefined
  for await (const { state, ...copy } of newestFirst) {
    if (isKeptAsDamaged(state)) continue
    copies.push(copy)
    if (typeof to === 'number' ? copy.timeMs <= to : copy.id === to) save ??= { ...copy, state }
  }
  if (!save) {
    const which =
      typeof to === 'number' ? `from ${isoTime(to)} or before` : `with the id ${JSON.stringify(to)}`
    const oldest = copies.at(-1)
    const hint = oldest
      ? `the oldest is from ${isoTime(oldest.timeMs)}`
      : 'a store keeps them only with keepEarlier'
    throw new NotFoundError(`${scope} has no earlier save ${which}; ${hint}`)
  }
  const awaited = serversAwaitedBy(save.state, scope)
  if (awaited.length === 0) return { save, copies }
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

function putAwayOf({ deals, lines }: LinesAfterMark, history: ItemHistory, keepsDeals: boolean): Count[] {
  const putAway = new PutAway()
  for (const line of lines) {
    const effect = effectOf(line)
    const item = history.present(line.item, line.timeMs)
    const timeMs = line.undoes ? line.undoes.timeMs + LINE_LAG_MS : line.timeMs
    if (effect) putAway.moved(`${line.storage}\n${line.world ?? ''}`, item, effect, timeMs)
  }
  for (const line of keepsDeals ? deals : [])
    putAway.gained({ item: history.present(line.item, line.timeMs), amount: gainOf(line) })
  return putAway.counts()
}
