import type { SerialisedSave } from '../../src/save-stores/save-slot.js'
import type { SaveEnvelope } from '../../src/saves/core/save-envelope.js'
import type { GameOptions } from '../../src/server/game-server.js'
import type { Run } from './run.js'

/** These pass between any two saves, and through the storages. */
export const GOODS = ['sim:gold', 'sim:sword'] as const
/** It only goes from a player into a hopper and on to the depot, so the depot shows what the hoppers have passed on. */
export const ORE = 'sim:ore'
/** Hoppers fill the depot, dispensers empty the exchange, and players use both. */
export const DEPOT = 'depot'
export const EXCHANGE = 'exchange'

export type Counts = Record<string, number>

/** What a player owns at the first login. A chunk begins empty. */
export const KIT: Readonly<Counts> = { 'sim:gold': 30, 'sim:sword': 1, [ORE]: 1_000 }

/** A dealer is a player or a chunk that makes deals. */
export interface DealerState {
  readonly boxes: Record<string, Counts>
  /** By partner, the sum of the numbers of all deals with that partner. */
  readonly deals: Counts
}

export interface DealerRow extends SerialisedSave {
  readonly table: string
  readonly envelope: SaveEnvelope<DealerState>
}

interface Dealers {
  /** The stored saves of a fixed cast, by ids that are unique across the tables. */
  readonly rows: Map<string, DealerRow>
  dealsMade: number
}

export const DEALERS_GAME: GameOptions<DealerState, DealerState> = {
  player: { create: newPlayer, inventories: ({ boxes }) => boxes, deliverTo: () => ['bag'] },
  chunk: { create: newChunk, inventories: ({ boxes }) => boxes },
}

const dealers = new WeakMap<Run, Dealers>()

export function dealersOf(run: Run): Dealers {
  if (!dealers.has(run)) dealers.set(run, { rows: new Map(), dealsMade: 0 })
  return dealers.get(run)!
}

/** Whether some players cheat. */
export function hasCheats({ options }: Run): boolean {
  return options.workload === 'cheats'
}

export function newPlayer(): DealerState {
  return { boxes: { bag: { ...KIT }, hand: {} }, deals: {} }
}

function newChunk(): DealerState {
  return { boxes: { chest: {}, dispenser: {}, hopper: {} }, deals: {} }
}

export function isPlayer({ boxes }: DealerState): boolean {
  return 'bag' in boxes
}

export function heldIn({ boxes }: DealerState, item: string): number {
  return Object.values(boxes).reduce((sum, box) => sum + (box[item] ?? 0), 0)
}
