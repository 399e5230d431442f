import type { Container } from '../../items/containers/container.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { SaveSession } from '../../saves/session/save-session.js'
import type { LoadedChunk } from '../../server/game-server.js'
import { addItems, type Items, PLAYER_ITEMS } from '../core/history/plays.js'
import { SHARED_ENTITIES } from '../core/history/records.js'
import { containerOf } from './log-in.js'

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

export type Hoppers = Record<(typeof HOPPERS)[number]['direction'], Items>

export function containersOf({ input, output }: Hoppers): Record<keyof Hoppers, Container> {
  return { input: containerOf(input), output: containerOf(output) }
}

/** A chunk with two hoppers at one storage, in a session of its own, as the recipe for a hopper has it. */
export class HopperChunk {
  constructor(
    private readonly node: MeshNode,
    private readonly loaded: LoadedChunk<Hoppers>,
  ) {}

  get session(): SaveSession {
    return this.loaded.session
  }

  /** Returns the items of the hoppers less what they owe, and unloads the chunk. */
  async countAndClose(): Promise<Items> {
    const { session, state } = this.loaded
    const items: Items = {}
    for (const [item, amount] of Object.values(state).flatMap((each) => Object.entries(each)))
      addItems(items, item, amount)
    for (const { amount, text } of session.debts) addItems(items, text, Number(amount))
    await session.close()
    return items
  }

  /** Changes whenever a hopper has moved items. */
  get contents(): string {
    return JSON.stringify(this.loaded.state)
  }

  /** Builds the hoppers unless they exist, and lets them run until the session ends. */
  async run(): Promise<void> {
    const { loaded, node } = this
    const anchor = SHARED_ENTITIES.quarry
    await node.anchors.create(
      { id: anchor, storage: 'quarry', world: WORLD, position: { x: 0, y: 64, z: 8 } },
      SET_UP,
    )
    for (const hopper of HOPPERS) {
      await node.containerTransfers.create({ ...hopper, anchor, world: WORLD }, SET_UP)
      await loaded.attach(hopper.direction, { world: WORLD, position: hopper.position })
    }
  }
}
