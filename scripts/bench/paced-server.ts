import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Redis } from 'ioredis'
import { serveParent } from './child.js'
import { NetworkLoad, PLAYERS } from './network-load.js'
import { fill, node, start, total } from './stocked-node.js'
import { processCpuMs, threadCpuMs } from './thread-time.js'
import { TurnWatch } from './turn-watch.js'

export const TICK_MS = 50
export const OPERATIONS_A_TICK = 100
export const STALL_MS = 5
/** Each player is saved every five seconds. */
const SAVES_A_TICK = PLAYERS / (5_000 / TICK_MS)

/** Shares of a core, from 0 to 1. */
export interface Cost {
  readonly inCalls: number
  readonly mainThread: number
  readonly otherThreads: number
}

let load: NetworkLoad
let players: { scope: { player: string }; by: string }[]
let saves = 0
const withdrawals = { made: 0, refused: 0 }

async function stock(storages: number): Promise<void> {
  load = new NetworkLoad(storages)
  players = Array.from({ length: PLAYERS }, (_, number) => {
    const player = `${node.status().serverId}-${number}`
    return { scope: { player }, by: `player:${player}` }
  })
  await fill(load)
  await settle()
}

/** Writes of one server arrive in order, so the others hold all of them once they hold one more. */
function settle(): Promise<void> {
  return node.state.set(node.status().serverId, new Uint8Array(1)).reached('STRONG', { timeoutMs: 300_000 })
}

function tick(): void {
  for (let count = 0; count < OPERATIONS_A_TICK; count++) {
    const { change, item, number, storage } = load.next()
    const options = players[number % PLAYERS]!
    if (change > 0) node.storage(storage).deposit(item, 1, options)
    else withdrawals[node.storage(storage).tryWithdraw(item, 1, options) ? 'made' : 'refused'] += 1
  }
  const marks = Array.from(
    { length: SAVES_A_TICK },
    () => node.checkpoints.begin(players[saves++ % PLAYERS]!.scope).mark,
  )
  void node.flush().then(() => {
    for (const mark of marks) node.checkpoints.commit(mark)
  })
}

async function paced(seconds: number, work: () => void): Promise<Cost> {
  const [startMs, threadMs, processMs] = [performance.now(), threadCpuMs(), processCpuMs()]
  let inCallsMs = 0
  for (let ticks = 0; ticks * TICK_MS < seconds * 1_000; ticks++) {
    const beforeMs = threadCpuMs()
    work()
    inCallsMs += threadCpuMs() - beforeMs
    await delay(Math.max(0, startMs + (ticks + 1) * TICK_MS - performance.now()))
  }
  const elapsedMs = performance.now() - startMs
  const mainThread = (threadCpuMs() - threadMs) / elapsedMs
  const otherThreads = (processCpuMs() - processMs) / elapsedMs - mainThread
  return { inCalls: inCallsMs / elapsedMs, mainThread, otherThreads }
}

/** Also returns the share of withdrawals that were refused, each of which has fetched rights. */
async function play(seconds: number) {
  const before = { ...withdrawals }
  const cost = await paced(seconds, tick)
  const refused = withdrawals.refused - before.refused
  return { ...cost, refused: refused / (refused + withdrawals.made - before.made) }
}

/** The watch samples every millisecond, which would distort the shares, so it has a run of its own. */
async function stalls(seconds: number) {
  const watch = new TurnWatch(STALL_MS)
  await paced(seconds, tick)
  return watch.stop()
}

/** What the same tick costs a game that sends it to Redis as one pipeline, and logs each operation in a stream. */
async function playRedis({ port, script, seconds }: { port: number; script: string; seconds: number }) {
  const client = new Redis(port, '127.0.0.1')
  const own = new NetworkLoad(load.storages.length)
  const cost = await paced(seconds, () => {
    const pipeline = client.pipeline()
    for (let count = 0; count < OPERATIONS_A_TICK; count++) {
      const { change, item, number, storage } = own.next()
      pipeline.evalsha(script, 1, storage, item, change, players[number % PLAYERS]!.by)
    }
    void pipeline.exec().then((answers) => {
      const refused = answers!.find(([error, answer]) => error !== null || answer === 0)
      if (refused) throw new Error('Redis refused an operation', { cause: refused[0] })
    })
  })
  await client.quit()
  return cost
}

const handlers = {
  start,
  stock,
  settle,
  idle: (seconds: number) => paced(seconds, () => undefined),
  play,
  stalls,
  playRedis,
  total,
  expectedTotal: () => load.expectedTotal + withdrawals.refused,
}
export type PacedServerChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url)) serveParent(handlers, async () => await node?.stop())
