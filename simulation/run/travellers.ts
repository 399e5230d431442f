import type { MeshNode } from '../../src/node/mesh-node.js'
import { unwrapState } from '../../src/saves/core/save-envelope.js'
import type { StoredSave } from '../../src/saves/save-options.js'
import type { Run } from './run.js'

/** The one item that travellers carry and exchange through the storages. */
export const TRAVELLERS_ITEM = 'sim:carried'
/** What a traveller owns at the first login. */
export const STARTING_ITEMS = 100
export const TRAVELLERS_STORAGES = ['vault', 'bank'] as const
/** Travellers with take-over also use this storage, wherever its world is hosted. */
export const TRAVELLERS_DEN = { storage: 'den', world: 'nether' } as const

/** A player who moves between servers. The save lies in a store that all servers share and that never loses it. */
export interface Traveller {
  readonly scope: { readonly player: string }
  /** The state is an envelope around the number of items in the inventory, or around an object with those `items`. */
  stored: StoredSave<unknown> | undefined
  /** The option of most of the traveller's sessions. The others stand for servers that have turned take-over off. */
  readonly takeOverAfterMs: number | undefined
  readonly takeOverSilentAfterMs?: number | undefined
  /** Until this time a stalled write holds the lock on the save's row. */
  lockedUntilUs?: number
  /** The mark of a save whose server has left the mesh, which the next login loads as it is. */
  accepted?: string
  /** The last logout of the run has been saved. */
  hasLeft: boolean
}

/** The items in a traveller's stored save, and the sum of its debts. */
export function savedItems({ scope, stored }: Traveller): { items: number; owed: number } {
  const { debts, state } = unwrapState(stored?.state ?? STARTING_ITEMS, `player:${scope.player}`)
  const items = typeof state === 'number' ? state : (state as { items: number }).items
  return { items, owed: debts.reduce((sum, { amount }) => sum + Number(amount), 0) }
}

const travellers = new WeakMap<Run, Traveller[]>()

const withholdingRuns = new WeakSet<Run>()

/** From now on, all sessions of the travellers have their unsaved insertions withheld. */
export function withholdForTravellers(run: Run): void {
  withholdingRuns.add(run)
}

export function travellersWithhold(run: Run): boolean {
  return withholdingRuns.has(run)
}

/** The travellers of a run. Only the workloads of saves have any. */
export function travellersOf(run: Run): Traveller[] {
  const all = travellers.get(run) ?? []
  travellers.set(run, all)
  return all
}

/** How many of the travellers' items each running server sees in the storages. For the den it may have to go by a host. */
export function storedOnEachServer(run: Run): bigint[] {
  const { storage, world } = TRAVELLERS_DEN
  const nodes = run.cluster.servers.flatMap(({ node }) => node ?? [])
  return nodes.map((node) => {
    const host = [node, ...nodes].find(({ worlds }) => worlds.list().includes(world))
    const inDen = host?.storage(storage, { world }).visible(TRAVELLERS_ITEM) ?? 0n
    return TRAVELLERS_STORAGES.reduce((sum, id) => sum + node.storage(id).visible(TRAVELLERS_ITEM), inDen)
  })
}

/** How many of the travellers' items the node has in its own storages. */
export function inStorages(node: MeshNode): number {
  const { storage, world } = TRAVELLERS_DEN
  const dens = node.worlds.list().includes(world) ? [node.storage(storage, { world })] : []
  const storages = [...TRAVELLERS_STORAGES.map((id) => node.storage(id)), ...dens]
  return storages.reduce((sum, each) => sum + Number(each.visible(TRAVELLERS_ITEM)), 0)
}
