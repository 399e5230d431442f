/** The places of farms and machines, and the transfers that connect them with the pool. */

import type { MeshNode } from '../../../src/node/mesh-node.js'
import { POOL } from '../../run/for-factory.js'
import type { Run } from '../../run/run.js'
import { inTurn, TIMEOUT_MS } from '../come-about.js'
import { uuidOf } from '../containers.js'
import { type FarmPlan, type MachinePlan, type Plan, perSecond, TICKS_A_SECOND } from './plan.js'

export type Block = FarmPlan | MachinePlan

/** A block has space for this many seconds of its items. */
const BUFFER_SECONDS = 5
/** A transfer is this many times as fast as its block. */
const HEADROOM = 2
const POOL_ANCHOR = uuidOf(0)
const LIMIT = { timeoutMs: TIMEOUT_MS }

export function isFarm(block: Block): block is FarmPlan {
  return 'item' in block
}

export function isPulsed(block: Block): boolean {
  return !isFarm(block) && block.isPulsed === true
}

export function blocksOf({ farms, machines }: Plan): Block[] {
  return [...farms, ...machines]
}

/** The item of a block that has a container or a storage. */
export function itemOf(block: Block): string {
  return isFarm(block) ? block.item : block.items[0]!
}

export function sizeOf(block: Block): number {
  return isPulsed(block) ? block.amount : BUFFER_SECONDS * rateOf(block)
}

export function worldOf({ options }: Run, server: number): string {
  return options.worlds[server]![0]!
}

export function placeOf(run: Run, plan: Plan, block: Block) {
  return { world: worldOf(run, block.server), position: { x: blocksOf(plan).indexOf(block), y: 64, z: 0 } }
}

/** Creates all anchors and transfers, however long the faults delay that. */
export function connectBlocks(run: Run, plan: Plan, done: () => void): void {
  const pool = { id: POOL_ANCHOR, storage: POOL, world: 'spawn', position: { x: 0, y: 64, z: 0 } }
  inTurn(
    run,
    [
      (node) => node.anchors.create(pool, LIMIT),
      (node) => Promise.all(blocksOf(plan).map((block) => connect(run, plan, node, block))),
    ],
    done,
  )
}

async function connect(run: Run, plan: Plan, node: MeshNode, block: Block): Promise<void> {
  if (block.way !== 'hopper' && block.way !== 'chunk' && block.way !== 'anchor') return
  const place = placeOf(run, plan, block)
  const transfer = {
    id: uuidOf(100 + place.position.x),
    items: [itemOf(block)],
    // The first visit moves one round's share of the rate, which has to be enough for a pulse.
    rate: isPulsed(block) ? block.amount * TICKS_A_SECOND : HEADROOM * rateOf(block),
  }
  if (block.way === 'anchor') {
    const to = uuidOf(200 + place.position.x)
    run.transfers.rates.set(transfer.id, transfer.rate)
    await node.storages.create(
      { id: block.name, world: place.world, capacity: { items: sizeOf(block) } },
      LIMIT,
    )
    await node.anchors.create({ id: to, storage: block.name, ownWorld: true, ...place }, LIMIT)
    await node.transfers.create({ ...transfer, from: POOL_ANCHOR, to }, LIMIT)
    return
  }
  const flow = isFarm(block)
    ? ({ direction: 'input' } as const)
    : ({ direction: 'output', keepInContainer: sizeOf(block) } as const)
  await node.containerTransfers.create({ ...transfer, ...place, ...flow, anchor: POOL_ANCHOR }, LIMIT)
}

function rateOf(block: Block): number {
  return isFarm(block) ? block.amount : perSecond(block)
}
