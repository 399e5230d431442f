import type { Container } from '../../items/containers/container.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { SaveSession } from '../../saves/save-session.js'
import { addItems, type Items, PLAYER_ITEMS } from '../core/history/plays.js'
import { SHARED_ENTITIES } from '../core/history/records.js'
import { containerOf } from './log-in.js'
import type { PlayerStore } from './player-store.js'

const WORLD = 'overworld'
export const CHUNK = `${WORLD}/0,0`
/** What the first hopper holds when it is built. No run lasts long enough to empty it. */
export const HOPPER_STOCK: Items = { [`${PLAYER_ITEMS}gravel`]: 1_000_000 }
const SET_UP = { timeoutMs: 60_000 }
/** The output is the slower one, so that both hoppers and their storage hold items. */
const HOPPERS = [
  { id: SHARED_ENTITIES.input, direction: 'input', rate: 60, position: { x: 0, y: 65, z: 8 } },
  { id: SHARED_ENTITIES.output, direction: 'output', rate: 20, position: { x: 0, y: 63, z: 8 } },
] as const

type Slots = Record<(typeof HOPPERS)[number]['direction'], Items>

/** A chunk with two hoppers at one storage, in a session of its own, as the recipe for a hopper has it. */
export class HopperChunk {
  private constructor(
    private readonly node: MeshNode,
    readonly session: SaveSession,
    private readonly slots: Slots,
    private readonly containers: ReadonlyMap<string, Container>,
  ) {}

  static async open(
    node: MeshNode,
    store: PlayerStore,
    options: { readonly ifOffline?: true; readonly signal?: AbortSignal } = {},
  ): Promise<HopperChunk> {
    const slots: Slots = { input: {}, output: {} }
    const containers = new Map(HOPPERS.map(({ direction }) => [direction, containerOf(slots[direction])]))
    const session = await node.saves.open<Slots>(
      { world: CHUNK },
      {
        ...store.ofChunk(CHUNK),
        ...options,
        refuseOutdated: true,
        autosaveMs: 30_000,
        inventory: containers,
        snapshot: () => slots,
        apply: (saved) => {
          Object.assign(slots.input, saved?.input ?? HOPPER_STOCK)
          Object.assign(slots.output, saved?.output)
        },
      },
    )
    return new HopperChunk(node, session, slots, containers)
  }

  /** Loads the chunk's save, and returns the items of its hoppers less what they owe. */
  static async count(node: MeshNode, store: PlayerStore): Promise<Items> {
    const { session, slots } = await HopperChunk.open(node, store)
    const items: Items = {}
    for (const [item, amount] of Object.values(slots).flatMap((each) => Object.entries(each)))
      addItems(items, item, amount)
    for (const { amount, text } of session.debts) addItems(items, text, Number(amount))
    await session.close()
    return items
  }

  /** Changes whenever a hopper has moved items. */
  get contents(): string {
    return JSON.stringify(this.slots)
  }

  /** Builds the hoppers unless they exist, and lets them run until the session ends. */
  async run(): Promise<void> {
    const { node, session } = this
    const anchor = SHARED_ENTITIES.quarry
    await node.anchors.create(
      { id: anchor, storage: 'quarry', world: WORLD, position: { x: 0, y: 64, z: 8 } },
      SET_UP,
    )
    for (const hopper of HOPPERS) {
      await node.containerTransfers.create({ ...hopper, anchor, world: WORLD }, SET_UP)
      node.containers.attach(this.containers.get(hopper.direction)!, {
        world: WORLD,
        position: hopper.position,
        session,
      })
    }
  }
}
