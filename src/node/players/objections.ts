/** Finds the changes of a restore that may double an item, and where each unique item that would return is now. */
import { jsonSafe } from '../../base/util/json-safe.js'
import type { NodeCore } from '../node-core.js'
import type { ItemHistory } from '../rollback/core/item-history.js'
import type { Count } from './core/restoration.js'
import { type ItemFacts, mayOverlap, type UniqueItems } from './core/unique-items.js'
import { type Objection, surplusOf, uniquesIn, withhold } from './core/withholding.js'
import { type Place, type RankedHolder, scanSaves, scanStoredItems, whileWanted } from './holders.js'
import type { LinesAfterMark } from './lines-after-mark.js'
import type { PlanRequest, WithheldChange } from './restore-plan.js'
import type { ItemAmount } from './save-reader.js'

/** The most holders of one item, and the most unreadable saves, that a plan names. */
const MAX_NAMED = 10

export interface PlacedObjection extends Objection {
  readonly holders: readonly RankedHolder[]
}

export interface Inventories {
  /** What the restore would change. */
  readonly changes: readonly ItemAmount[]
  readonly earlier: readonly Count[]
  /** What the player has now. */
  readonly current: readonly Count[]
  /** What a full restore would take away, and one that is limited to a pattern lets the player keep. */
  readonly kept: readonly Count[]
  factsOf(item: string): ItemFacts
}

const RETURNS_ONCE: PlacedObjection = {
  cause: 'held',
  reason: 'the player has taken it from a storage since, and gets it back only once',
  holders: [],
}

/** Divides the changes into those that the restore makes, and those that lack the owner's consent. */
export function divideChanges(
  inventories: Inventories,
  found: ReadonlyMap<string, PlacedObjection>,
  { acceptDoubling, acceptItems = [] }: PlanRequest,
): { made: ItemAmount[]; withheld: WithheldChange[] } {
  const { changes, factsOf } = inventories
  const accepted = new Set(acceptItems)
  const standing = [...found].filter(([, { cause }]) => !(cause === 'doubt' && acceptDoubling))
  const leftBy = (objections: readonly (readonly [string, PlacedObjection])[]) =>
    withhold(
      changes.filter(({ item }) => !accepted.has(item)),
      new Map(objections),
      factsOf,
    )
  // What is left out anyway is no reason to cut another state of the same item.
  const leftAnyway = leftBy(standing)
  const surplus = surplusOf(
    changes.filter(({ item }) => !leftAnyway.has(item)),
    { ...inventories, accepted },
    factsOf,
  )
  const whole = changes.filter(({ amount, item }) => surplus.get(item) === amount)
  const left = leftBy([...whole.map(({ item }) => [item, RETURNS_ONCE] as const), ...standing])
  const made: ItemAmount[] = []
  const withheld: WithheldChange[] = []
  for (const change of changes) {
    const { amount, item } = change
    const cut = left.has(item) ? amount : (surplus.get(item) ?? 0n)
    if (cut !== amount) made.push(jsonSafe({ ...change, amount: amount - cut }))
    if (cut !== 0n) withheld.push(jsonSafe({ ...change, amount: cut, ...(left.get(item) ?? RETURNS_ONCE) }))
  }
  return { made, withheld }
}

/** A change that the owner has accepted is made although an opposite one may stay out for the sake of another box. */
export function contentsAtRisk(
  made: readonly Count[],
  withheld: readonly Count[],
  factsOf: Inventories['factsOf'],
): string[] {
  const kindOf = (item: string) => factsOf(item).identity ?? factsOf(item).id
  const shareContents = (one: string, other: string) =>
    [...factsOf(one).kinds].some(
      (kind) => factsOf(other).kinds.has(kind) && (kind !== kindOf(one) || kind !== kindOf(other)),
    )
  return withheld.flatMap(({ amount, item }) => {
    const opposite = made.find((each) => each.amount * amount < 0n && shareContents(each.item, item))
    // A change that is only cut brings its contents back once.
    if (!opposite || made.some((each) => each.item === item)) return []
    return amount < 0n
      ? `the player keeps ${item}, and some of that also returns with ${opposite.item}`
      : `the player gives up ${opposite.item}, and loses what would have returned with ${item}`
  })
}

/** By key, the items whose amounts rest on a guess. */
export function doubtedItems(
  { byClock, lines }: LinesAfterMark,
  history: ItemHistory,
  { changes, factsOf, kept }: Inventories,
): Map<string, PlacedObjection> {
  const doubts = new Map<string, PlacedObjection>()
  const doubt = (item: string, reason: string) => doubts.set(item, { cause: 'doubt', reason, holders: [] })
  for (const { item } of changes) {
    const other = kept.find((each) => mayOverlap(factsOf(each.item), factsOf(item)))
    if (other) doubt(item, `the player keeps ${other.item}, which may be or hold the same item`)
  }
  for (const { item, scopes = [], timeMs } of lines)
    if (scopes.filter((scope) => scope.startsWith('player:')).length > 1)
      doubt(
        history.present(item, timeMs),
        'an operation names several players, and counts wholly for this one',
      )
  for (const { item, serverId, timeMs } of byClock)
    doubt(
      history.present(item, timeMs),
      `the clocks cannot tell whether a move on server ${serverId} came before the save or after it`,
    )
  // A move of a worn item decides whether its earlier state returns.
  for (const [item, objection] of [...doubts]) {
    const { identity } = factsOf(item)
    for (const change of identity ? changes : [])
      if (factsOf(change.item).identity === identity) doubts.set(change.item, objection)
  }
  return doubts
}

/**
 * Looks through all storages and saves for the unique items that the changes would bring back.
 * @throws AbortedError, NotRunningError, and what the store throws
 */
export async function heldItems(
  core: NodeCore,
  request: PlanRequest,
  uniques: UniqueItems,
  { changes, current, factsOf }: Inventories,
): Promise<{ objections: Map<string, PlacedObjection>; unsearched: string[] }> {
  const objections = new Map<string, PlacedObjection>()
  const returning = [...uniquesIn(changes, factsOf)].filter(([, amount]) => amount > 0n)
  if (returning.length === 0) return { objections, unsearched: [] }
  const found = new Map(returning.map(([identity]) => [identity, new Map<string, Finding>()]))
  const note = (place: Place | undefined, identity: string, quantity: bigint) => {
    const places = found.get(identity)
    if (places && quantity > 0n && places.size < MAX_NAMED) places.set(nameOf(place), { place, quantity })
  }
  for (const [identity, quantity] of uniquesIn(current, factsOf))
    note({ kind: 'player', id: request.id, world: undefined }, identity, quantity)

  const requireWanted = whileWanted(core, request.signal)
  const lookInStorages = () =>
    scanStoredItems(core, requireWanted, (place, item, quantity) => {
      const { text } = core.saves.itemParts.describeItem(item)
      if (!uniques.mayBeIn(text)) return
      for (const [identity, count] of uniques.factsOf(text).uniques) note(place, identity, count * quantity)
    })
  await lookInStorages()
  const mayMatch = (item: string) => uniques.mayBeIn(item)
  const unreadable: string[] = []
  let unreadableSaves = 0
  const onUnreadable = (id: string) => {
    if (++unreadableSaves <= MAX_NAMED) unreadable.push(`the save of player ${id}, which cannot be read`)
  }
  // The plan has its own reading of this player, and takes nothing from a damaged save.
  await scanSaves(
    core,
    request.saves,
    { requireWanted, mayMatch, onUnreadable, skipped: request.id },
    (place, held) => {
      const counts = held.map(({ amount, text }) => ({ item: text, amount }))
      for (const [identity, quantity] of uniquesIn(counts, (text) => uniques.factsOf(text)))
        note(place, identity, quantity)
    },
  )
  // An item may have moved between a storage and a save meanwhile, in either direction.
  const unreadableStorages = await lookInStorages()

  for (const { amount, item } of changes) {
    const identities = amount > 0n ? [...factsOf(item).uniques.keys()] : []
    const places = new Map(identities.flatMap((identity) => [...(found.get(identity) ?? [])]))
    if (places.size === 0) continue
    const holders = [...places.values()].flatMap(({ place, quantity }) =>
      place ? { ...place, quantity } : [],
    )
    const isItself = found.get(factsOf(item).identity ?? '')?.size
    const reason = `${isItself ? 'it' : 'an item in it'} is now ${[...places.keys()].slice(0, MAX_NAMED).join(', and ')}`
    objections.set(item, { cause: 'held', reason, holders: holders.slice(0, MAX_NAMED) })
  }
  const unsearched = [
    ...placesOutOfReach(core),
    ...(unreadableStorages > 0 ? [`${unreadableStorages} storages that cannot be read`] : []),
    ...unreadable,
    ...(unreadableSaves > MAX_NAMED
      ? [`${unreadableSaves - MAX_NAMED} further saves that cannot be read`]
      : []),
  ]
  return { objections, unsearched }
}

interface Finding {
  readonly place: Place | undefined
  readonly quantity: bigint
}

function nameOf(place: Place | undefined): string {
  if (!place) return 'in transit between worlds'
  if (place.kind === 'player') return `with player ${place.id}`
  return `in storage ${place.id}${place.world === undefined ? '' : ` of world ${place.world}`}`
}

function placesOutOfReach(core: NodeCore): string[] {
  const { directory, durableState, saves, view } = core
  const hosted = new Set(durableState.partitions.worlds())
  const worlds = new Set([...directory.members()].flatMap(([, record]) => record.worlds))
  const live = new Set(view.liveServers())
  const away = view.otherServers().filter((server) => !live.has(server) && !view.standingReportOf(server))
  return [
    ...[...worlds]
      .filter((world) => !hosted.has(world))
      .map((world) => `the world ${world}, which this server does not host`),
    ...away.map((server) => `whatever has last moved on server ${server}, which is away`),
    ...(saves.stores.list().some(({ holds }) => holds.includes('world')) ? ['the saves of chunks'] : []),
  ]
}
