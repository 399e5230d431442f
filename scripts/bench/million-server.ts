import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { MeshNode, MeshNodeOptions } from '../../src/index.js'
import { serveParent } from './child.js'
import { itemName, KINDS, storageName } from './million-storages.js'
import { threadCpuMs } from './thread-time.js'
import { type Turns, TurnWatch } from './turn-watch.js'

const POLL_MS = 50
const OPERATIONS_A_FLUSH = 2_000
/** This server holds all rights to the last kind of every storage. */
const OWN_KIND = KINDS - 1

let node: MeshNode
let watch: TurnWatch

/** Every `step`th storage, from `first` on. */
export interface Players {
  readonly first: number
  readonly step: number
  readonly count: number
}

const numbersOf = ({ count, first, step }: Players) =>
  Array.from({ length: count }, (_, at) => first + at * step)
const cpuSeconds = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6

/**
 * Starts a node from the bundle, as applications do. With a `scale` for the limits of packing, the node comes from the
 * single modules instead, which load more slowly and whose internals this process can reach.
 */
async function start({
  scale,
  watchesTurns,
  ...options
}: MeshNodeOptions & {
  readonly scale: number | undefined
  readonly watchesTurns?: number
}): Promise<string> {
  if (scale !== undefined) {
    const { DEFAULT_TUNING } = await import('../../src/base/model/tuning.js')
    const { createRealEnvironment } = await import('../../src/platform/real-environment.js')
    const dormancy = { ...DEFAULT_TUNING.dormancy }
    for (const limit of ['worthPackingCells', 'crowdedCells', 'backlogCells'] as const)
      dormancy[limit] *= scale
    options.environment = { ...createRealEnvironment(), tuning: { dormancy } }
  }
  const library: { MeshNode: typeof MeshNode } = await import(
    `../../${scale === undefined ? 'bundle' : 'src'}/index.js`
  )
  node = await library.MeshNode.start({ listen: { host: '127.0.0.1', port: 0 }, ...options })
  if (watchesTurns !== undefined) watch = new TurnWatch(watchesTurns)
  await node.ready
  return node.address
}

/** Returns the CPU time of the process up to its first withdrawal. */
async function firstWithdrawal(): Promise<number> {
  await node.storage(storageName(0)).withdraw(itemName(0, OWN_KIND), 1, { mode: 'backed' })
  return cpuSeconds()
}

/** Reads one quantity of each storage, and returns the median time in milliseconds. */
async function touch(players: Players): Promise<number> {
  const times: number[] = []
  for (const number of numbersOf(players)) {
    const [storage, item] = [storageName(number), itemName(number, 0)]
    const beganMs = performance.now()
    const quantity = node.storage(storage).visible(item)
    times.push(performance.now() - beganMs)
    if (quantity === 0n) throw new Error(`${storage} has no ${item}`)
    if (times.length % 100 === 0) await delay(1)
  }
  return times.sort((left, right) => left - right)[times.length >>> 1]!
}

/** Deposits one item at a time, going round the players and their kinds. */
async function play({ operations, players }: { players: Players; operations: number }): Promise<void> {
  const numbers = numbersOf(players)
  for (let done = 0; done < operations; done++) {
    const number = numbers[done % numbers.length]!
    node.storage(storageName(number)).deposit(itemName(number, Math.floor(done / numbers.length) % KINDS), 1)
    if (done % OPERATIONS_A_FLUSH === 0) await node.flush()
  }
  await node.flush()
}

/** Waits until nothing that is worth packing is left in memory, without waiting half a minute for storages to be idle. */
async function untilPacked(): Promise<void> {
  const { coreOf } = await import('../../src/node/internals.js')
  const { durableState } = coreOf(node)
  const { dormancy } = durableState.tuning
  Object.assign(dormancy, { idleMs: dormancy.crowdedIdleMs, pauseFactor: 0 })
  const { sleepers, table } = durableState.partitions.shared
  while (
    sleepers.cells.tailReplayCost + table.entryCount >= sleepers.worthPacking ||
    durableState.isSnapshotting
  )
    await delay(POLL_MS)
}

function contents(): { versionVector: Readonly<Record<string, number>>; checksum: number } {
  const { checksum, versionVector } = node.status().partitions[0]!
  return { versionVector, checksum }
}

async function caughtUp(goal: Readonly<Record<string, number>>): Promise<void> {
  const isBehind = ([replica, number]: [string, number]) => (contents().versionVector[replica] ?? 0) < number
  while (Object.entries(goal).some(isBehind)) await delay(POLL_MS)
}

/** The sum over all storages. */
async function supply(): Promise<number> {
  const { coreOf } = await import('../../src/node/internals.js')
  const { countSupply } = await import('../../src/node/status/supply-count.js')
  const { items } = await countSupply(coreOf(node), new AbortController().signal)
  return [...items.values()].reduce((sum, { total }) => sum + Number(total), 0)
}

/** Returns the seconds on the clock, since the deadline of a stop is in those. */
async function stop(): Promise<number> {
  const beganMs = performance.now()
  await node.stop()
  return (performance.now() - beganMs) / 1_000
}

const handlers = {
  start,
  firstWithdrawal,
  touch,
  play,
  untilPacked,
  contents,
  caughtUp,
  supply,
  cpuSeconds,
  threadCpuSeconds: (): number => threadCpuMs() / 1_000,
  stop,
  residentMb: (): number => process.memoryUsage.rss() / 1e6,
  peakMb: (): number => (process.resourceUsage().maxRSS * 1024) / 1e6,
  watchTurns(limitMs: number): void {
    watch = new TurnWatch(limitMs)
  },
  turns: (): Turns => watch.stop(),
}
export type MillionServerChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url)) serveParent(handlers, async () => await node?.stop())
