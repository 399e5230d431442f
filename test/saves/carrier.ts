import type {
  Container,
  MeshNode,
  PreparedItem,
  SaveEnvelope,
  SaveSession,
  SessionOptions,
  StoredSave,
} from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { SAVED_BY_HAND, STEVE, twoServers } from './player.js'

export const EMERALD = 'minecraft:emerald'
export type Items = Record<string, number>

/** The stored save, and how often it was written. */
export interface Row {
  stored?: StoredSave<SaveEnvelope<Items>>
  writes: number
}

/** An inventory that holds `capacity` items of all kinds together. */
export class Bag implements Container {
  items: Items = {}
  capacity = 1_000

  contents() {
    return Object.entries(this.items).map(([item, amount]) => ({ item, amount }))
  }

  spaceFor() {
    return this.capacity - Object.values(this.items).reduce((sum, amount) => sum + amount, 0)
  }

  insert(item: PreparedItem, most: number) {
    return this.add(item, Math.max(0, Math.min(most, Bag.prototype.spaceFor.call(this))))
  }

  extract(item: PreparedItem, most: number) {
    return -this.add(item, -Math.min(most, this.items[item.text] ?? 0))
  }

  add({ text }: { text: string }, amount: number) {
    this.items[text] = (this.items[text] ?? 0) + amount
    if (this.items[text] === 0) delete this.items[text]
    return amount
  }
}

/** Two servers, and a player whose session has an inventory. A new player has 64 diamonds. */
export async function carrierOnTwoServers(ofNodes?: Parameters<typeof twoServers>[0]) {
  const world = await twoServers(ofNodes)
  const row: Row = { writes: 0 }
  const optionsFor = (bag: Bag): SessionOptions<Items> => ({
    ...SAVED_BY_HAND,
    read: () => row.stored as StoredSave<never> | undefined,
    write: (save) => {
      row.stored = save as never
      row.writes += 1
    },
    apply: (state) => {
      bag.items = { ...(state ?? { 'minecraft:diamond': 64 }) }
    },
    snapshot: () => bag.items,
    inventory: bag,
  })
  const login = async (node: MeshNode, options: Partial<SessionOptions<Items>> = {}, bag = new Bag()) => {
    const session: SaveSession = await world.mesh.passUntil(
      node.saves.open(STEVE, { ...optionsFor(bag), ...options }),
    )
    return { bag, session, vault: session.storage('vault') }
  }
  return { ...world, row, optionsFor, login }
}

/** A logger that collects the messages of its warnings. */
export function warningsOf() {
  const warnings: string[] = []
  const ignore = () => undefined
  const warn = (_fields: object, message: string) => void warnings.push(message)
  return { warnings, logger: { debug: ignore, info: ignore, warn, error: warn } }
}

/** Has a server leave no tallies of its moves, like one of 0.10.0. */
export function withoutTallies(node: MeshNode): MeshNode {
  coreOf(node).durableState.checkpoints.tallies = undefined
  return node
}
