import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { coreOf } from '../../src/node/internals.js'
import { serveParent } from './child.js'
import { type Turns, TurnWatch } from './large-turns.js'
import { NetworkLoad } from './network-load.js'
import { fill, node, start, total } from './stocked-node.js'

const POLL_MS = 50
/** Freed buffers go back to the system in the background, a moment after a collection. */
const SETTLE_MS = 200

let watch: TurnWatch

/** A node takes a snapshot only when its journal has grown enough, and has no public way to ask for one. */
async function snapshot(): Promise<void> {
  const state = coreOf(node).durableState as unknown as {
    snapshotting: Promise<void> | undefined
    snapshot(): Promise<void>
  }
  await state.snapshotting
  await state.snapshot()
}

/** Which replica this server writes as, and how far it is. */
function position(): { replica: string; number: number } {
  const { replica, partitions } = node.status()
  return { replica, number: partitions[0]!.versionVector[replica]! }
}

async function caughtUp({ replica, number }: ReturnType<typeof position>): Promise<void> {
  while ((node.status().partitions[0]!.versionVector[replica] ?? 0) < number) await delay(POLL_MS)
}

/** Resident memory as it is, and after a full collection. */
async function memory(): Promise<{ residentMb: number; collectedMb: number }> {
  const residentMb = process.memoryUsage.rss() / 1e6
  globalThis.gc?.()
  await delay(SETTLE_MS)
  return { residentMb, collectedMb: process.memoryUsage.rss() / 1e6 }
}

function watchTurns(limitMs: number): void {
  watch = new TurnWatch(limitMs)
}

const handlers = {
  start,
  stock: (storages: number) => fill(new NetworkLoad(storages)),
  snapshot,
  position,
  caughtUp,
  total,
  memory,
  watchTurns,
  turns: (): Turns => watch.stop(),
  cpuSeconds: (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6,
}
export type LargeServerChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url)) serveParent(handlers, async () => await node?.stop())
