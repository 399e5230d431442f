import type { MeshNode } from '../../../src/index.js'
import type { TestMesh, TestNodeOptions } from '../../../src/testing.js'
import type { Site } from './floor.js'

/** The id of the storage that all farms fill and all machines empty. */
export const POOL = 'pool'

/** One game server of the mesh. Each hosts a world of its own, which is named after it. */
export interface Host {
  readonly mesh: TestMesh
  readonly site: Site
  readonly options: TestNodeOptions
}

/** A server that runs, and has yet to connect its farms and machines. */
export interface Started {
  readonly node: MeshNode
  /** Creates the server's transfers, if it has any, and sets them going. */
  connect?(): Promise<void>
  /** What the game itself does after each cycle. */
  serve?(): Promise<void> | void
}

/** A way in which a game moves items between its blocks and the pool. */
export type Way = (host: Host) => Promise<Started>

/** A transfer is this many times as fast as its farm or machine, so that it can catch up. */
const HEADROOM = 2

export function transferRate(itemsPerCycle: number): number {
  return Math.ceil(HEADROOM * itemsPerCycle)
}

export function depositHarvest(node: MeshNode, { farms }: Site): void {
  const pool = node.storage(POOL)
  for (const farm of farms) {
    const amount = farm.harvest()
    if (amount > 0) pool.deposit(farm.item, amount)
  }
}

/** The place of a block in a server's world. The anchor of the pool is block -1. */
export function placeOf({ id }: Site, block: number) {
  return { world: id, position: { x: block, y: 0, z: 0 } }
}

export async function createPoolAnchor(node: MeshNode, site: Site): Promise<string> {
  return (await node.anchors.create({ storage: POOL, ...placeOf(site, -1) })).id
}

/** The blocks of a large factory are created this many at a time, so that no strong write waits for long. */
const AT_ONCE = 100

export async function createForEach<Block>(
  blocks: readonly Block[],
  create: (block: Block, number: number) => Promise<unknown>,
): Promise<void> {
  for (let first = 0; first < blocks.length; first += AT_ONCE)
    await Promise.all(
      blocks.slice(first, first + AT_ONCE).map((block, index) => create(block, first + index)),
    )
}
