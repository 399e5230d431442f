import { contentHash } from '../../base/util/content-hash.js'
import type { Spelling } from './spellings.js'

/** What a store says of itself when a login reads it. */
export interface StoreLabel {
  /** The store's random id. It is absent from a game's own store, and if the database's privileges do not allow one. */
  readonly identity?: string | undefined
  /** For people, such as `table player_saves of the database game`. */
  readonly place: string
}

/** Writes and finds *tokens*, the random values that distinguish a store from its copies. A *probe* is a temporary token. */
export interface StoreTokens {
  /** Resolves to false if the privileges do not allow it, or if it has no room. */
  write(token: string, signal: AbortSignal): Promise<boolean>
  /** Rejects where an absence proves nothing, as on a replica. */
  has(token: string, signal: AbortSignal): Promise<boolean>
  /** Also removes the expired probes, as far as the privileges allow. */
  remove(probe: string, signal: AbortSignal): Promise<void>
}

/** A store that can be told from its copies. */
export interface ProbedStore {
  /** Reads the identity anew, and creates nothing. */
  label(signal: AbortSignal): Promise<StoreLabel>
  readonly tokens: StoreTokens
}

/** What a store of the package tells a login beyond its label. */
export interface OpenedStore extends StoreLabel {
  readonly keepsEarlier?: boolean
  readonly probed?: ProbedStore | undefined
  /** Whether the game has named a store from which the save moves here. */
  readonly hasFormer?: boolean
  /** Returns that store if it still has a save of this id which has not moved. */
  readonly findUnmoved?: ((signal: AbortSignal) => Promise<StoreLabel | undefined>) | undefined
  /** Undefined if the save's id has only one spelling. */
  readonly spelling?: Spelling | undefined
  /** Returns the name of the mesh that the store records, and first writes `claim` if it records none. */
  readonly meshOf?: (claim: string | undefined, signal: AbortSignal) => Promise<string | undefined>
}

export type SaveKind = 'player' | 'world'

/** The record that one server has opened saves of one kind in one store. */
export interface StoreUse extends StoreLabel {
  readonly holds: SaveKind
  readonly serverId: string
  /** Tells this server from a later one of the same name. */
  readonly replica: string
  /** The process that has used the store last. It is absent from the record that a restore leaves. */
  readonly process?: string
  /** The session has said, with `onlyMeshStore: false`, that this need not be the store of its mesh. */
  readonly isApart?: true
}

/** A store that the mesh remembers. */
export interface KnownStore extends StoreLabel {
  /** Its identity, or else a name that is derived from its place. */
  readonly id: string
  readonly holds: SaveKind[]
  readonly servers: string[]
  /** Where the servers' latest processes have found it. Several places are either one store under several names, or copies. */
  readonly places: string[]
}

/** Servers that keep their players in the same stores. */
export interface StoreGroup {
  readonly servers: string[]
  readonly stores: StoreLabel[]
}

export function idOfStore({ identity, place }: StoreLabel): string {
  return identity ?? `unidentified-${contentHash(place).slice(0, 8)}`
}

/** Groups the uses by store. They must be oldest first, so that each store gets the place at which it was seen last. */
export function storesOf(uses: readonly StoreUse[]): KnownStore[] {
  const stores = new Map<string, KnownStore>()
  const latest = new Set(ofLatestProcesses(uses))
  for (const use of uses) {
    const id = idOfStore(use)
    const { holds = [], places = [], servers = [] } = stores.get(id) ?? {}
    stores.set(id, {
      id,
      identity: use.identity,
      place: use.place,
      places: latest.has(use) ? [...new Set([...places, use.place])] : places,
      holds: [...new Set([...holds, use.holds])].sort(),
      servers: [...new Set([...servers, use.serverId])].sort(),
    })
  }
  return [...stores.values()]
}

/** Keeps the uses of each server's latest process, since a restart may have changed its settings. `uses` is oldest first. */
export function ofLatestProcesses(uses: readonly StoreUse[]): StoreUse[] {
  const ofProcesses = uses.filter(({ process }) => process !== undefined)
  const latest = new Map(ofProcesses.map(({ holds, process, serverId }) => [`${holds} ${serverId}`, process]))
  return ofProcesses.filter(({ holds, process, serverId }) => latest.get(`${holds} ${serverId}`) === process)
}

/** Divides the servers into groups that share no store of players. `uses` is oldest first. */
export function groupsOfPlayers(uses: readonly StoreUse[]): StoreGroup[] {
  const present = ofLatestProcesses(uses).filter(({ holds, identity }) => holds === 'player' && identity)
  let groups: StoreGroup[] = []
  for (const { identity, place, servers } of storesOf(present)) {
    const joined = groups.filter((group) => group.servers.some((server) => servers.includes(server)))
    groups = groups.filter((group) => !joined.includes(group))
    groups.push({
      servers: [...new Set([...joined.flatMap((group) => group.servers), ...servers])].sort(),
      stores: [...joined.flatMap((group) => group.stores), { identity, place }],
    })
  }
  return groups
}
