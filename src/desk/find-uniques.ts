/** Searches the storages and the stored saves for the unique items that a player's restore would bring back. */
import type { IdentifiedSave } from '../saves/writing/save-archive.js'
import { type Finding, MAX_NAMED, returningUniques } from './core/objections.js'
import type { Proposal } from './core/proposal.js'
import { type UniqueItems, uniquesIn } from './core/unique-items.js'
import type { DeskHost } from './desk-host.js'
import { type Place, type RankedHolder, scanSaves, scanStoredItems, whileWanted } from './holders.js'
import type { LentSaves } from './lent-saves.js'

export interface HolderFinding extends Finding {
  /** Undefined for an item in transit or in a chunk. */
  readonly holder: RankedHolder | undefined
}

export interface UniqueSearch {
  /** By identity, up to `MAX_NAMED` places that have the item. */
  readonly found: ReadonlyMap<string, readonly HolderFinding[]>
  readonly unsearched: readonly string[]
}

interface SearchRequest {
  /** The player who is restored. */
  readonly id: string
  readonly saves: LentSaves
  readonly signal?: AbortSignal | undefined
}

/** @throws AbortedError, NotRunningError, and what a store throws */
export async function findUniques(
  host: DeskHost,
  { id: restored, saves, signal }: SearchRequest,
  uniques: UniqueItems,
  proposal: Proposal,
): Promise<UniqueSearch> {
  const findings = new Map(returningUniques(proposal).map((each) => [each, new Map<string, HolderFinding>()]))
  if (findings.size === 0) return { found: new Map(), unsearched: [] }
  const note = (counts: Iterable<[string, bigint]>, place: Place | undefined, where = whereIs(place)) => {
    for (const [identity, quantity] of counts) {
      const places = findings.get(identity)
      if (places && quantity > 0n && places.size < MAX_NAMED)
        places.set(where, { where, holder: place && { ...place, quantity } })
    }
  }
  const uniquesOf = (held: readonly { text: string; amount: bigint }[]) =>
    uniquesIn(
      held.map(({ amount, text }) => ({ item: text, amount })),
      (text) => uniques.factsOf(text),
    )
  const requireWanted = whileWanted(host, signal)
  const lookInStorages = () =>
    scanStoredItems(host, requireWanted, (place, item, amount) => {
      const { text } = host.saves.itemParts.describeItem(item)
      if (uniques.mayBeIn(text)) note(uniquesOf([{ text, amount }]), place)
    })
  const unreadable = new UnreadableSaves()
  const scan = { requireWanted, mayMatch: (item: string) => uniques.mayBeIn(item) }

  // The plan has its own reading of this player, and takes nothing from a damaged save.
  note(uniquesIn(proposal.current, proposal.factsOf), playerPlace(restored))
  await lookInStorages()
  await scanSaves(host, saves, {
    ...scan,
    kind: 'player',
    skipped: restored,
    onSave: (id, held) => note(uniquesOf(held), playerPlace(id)),
    onUnreadable: (save) => unreadable.add('player', save),
  })
  const chunksRead = await scanSaves(host, saves.chunks ?? {}, {
    ...scan,
    kind: 'world',
    onSave: (id, held) => note(uniquesOf(held), undefined, `in a machine of chunk ${id}`),
    onUnreadable: (save) => unreadable.add('chunk', save),
  })
  // An item may have moved between a storage and a save meanwhile, in either direction.
  const unreadableStorages = await lookInStorages()
  return {
    found: new Map([...findings].map(([identity, places]) => [identity, [...places.values()]])),
    unsearched: [
      ...placesOutOfReach(host, chunksRead > 0),
      ...(unreadableStorages > 0 ? [`${unreadableStorages} storages that cannot be read`] : []),
      ...unreadable.describe(),
    ],
  }
}

class UnreadableSaves {
  private readonly named: string[] = []
  private further = 0

  add(kind: 'player' | 'chunk', { id, isIdLost }: IdentifiedSave): void {
    // A save whose id is lost may be the very one that the player's restore replaces.
    const owner = isIdLost ? `an unknown ${kind}, in the directory ${id}` : `${kind} ${id}`
    if (this.named.length < MAX_NAMED) this.named.push(`the save of ${owner}, which cannot be read`)
    else this.further += 1
  }

  describe(): string[] {
    return this.further > 0
      ? [...this.named, `${this.further} further saves that cannot be read`]
      : this.named
  }
}

function playerPlace(id: string): Place {
  return { kind: 'player', id, world: undefined }
}

function whereIs(place: Place | undefined): string {
  if (!place) return 'in transit between worlds'
  if (place.kind === 'player') return `with player ${place.id}`
  return `in storage ${place.id}${place.world === undefined ? '' : ` of world ${place.world}`}`
}

function placesOutOfReach(host: DeskHost, hasReadChunks: boolean): string[] {
  const { directory, durableState, saves, view } = host
  const hosted = new Set(durableState.partitions.worlds())
  const worlds = new Set([...directory.members()].flatMap(([, record]) => record.worlds))
  const live = new Set(view.liveServers())
  const away = view.otherServers().filter((server) => !live.has(server) && !view.isKnownToBeOff(server))
  // Servers may keep their chunks in stores of their own, and a game lends only one.
  const storesOfChunks = saves.stores.list().filter(({ holds }) => holds.includes('world')).length
  const lacksChunks = storesOfChunks > (hasReadChunks ? 1 : 0)
  return [
    ...[...worlds]
      .filter((world) => !hosted.has(world))
      .map((world) => `the world ${world}, which this server does not host`),
    ...away.map((server) => `whatever has last moved on server ${server}, which is away`),
    ...(lacksChunks ? ['a store of chunks that this server has not been lent, or cannot read'] : []),
  ]
}
