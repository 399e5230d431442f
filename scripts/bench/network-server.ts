import { fileURLToPath } from 'node:url'
import { serveParent } from './child.js'
import { NetworkLoad, operationId, PLAYERS, TICK, type Variant } from './network-load.js'
import { fill, node, start, total } from './stocked-node.js'

const STRONG = { timeoutMs: 300_000 }
const SCOPES = Array.from({ length: PLAYERS }, (_, number) => ({ player: `player-${number}` }))

let load: NetworkLoad

async function stock(storages: number): Promise<void> {
  load = new NetworkLoad(storages)
  await fill(load)
  await held()
}

/** Each tick waits for the disk, as a pipeline waits for its answers. The clock stops when the peer's journal has all. */
async function play({ seconds, variant }: { seconds: number; variant: Variant }): Promise<number> {
  const endMs = performance.now() + seconds * 1_000
  let operations = 0
  do {
    for (let count = 0; count < TICK; count++) {
      const { change, item, number, storage } = load.next()
      const options = optionsOf(variant, number)
      if (change > 0) node.storage(storage).deposit(item, 1, options)
      else if (!node.storage(storage).tryWithdraw(item, 1, options))
        throw new Error('a withdrawal was refused')
    }
    operations += TICK
    await node.flush()
  } while (performance.now() < endMs)
  await held()
  return operations
}

/** Changes every storage that many times, so that those which sleep wake. Returns the number of operations. */
async function wakeAll(times: number): Promise<number> {
  for (let round = 0; round < times; round++) {
    for (const [number, storage] of load.storages.entries()) {
      node.storage(storage).deposit(load.items[0]!, 1)
      if ((number + 1) % TICK === 0) await node.flush()
    }
    await held()
  }
  load.added += times * load.storages.length
  return times * load.storages.length
}

function optionsOf(variant: Variant, number: number) {
  if (variant === 'ids') return { operationId: operationId(number) }
  return variant === 'scopes' ? { scope: SCOPES[number % PLAYERS]! } : undefined
}

/** Every player is saved, which is what makes the node keep, and later release, the operations of a scope. */
async function save(): Promise<void> {
  const checkpoints = SCOPES.map((scope) => node.checkpoints.begin(scope))
  await node.flush()
  for (const { mark } of checkpoints) node.checkpoints.commit(mark)
}

/** Writes of one server arrive in order, so the peer holds all of them once it holds one more. */
function held(): Promise<void> {
  return node.state.set('bench', new Uint8Array(1)).reached('STRONG', STRONG)
}

const handlers = {
  start,
  stock,
  wakeAll,
  play,
  save,
  total,
  expectedTotal: () => load.expectedTotal,
  cpuMicroseconds: () => process.cpuUsage().user + process.cpuUsage().system,
}
export type NetworkServerChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url)) serveParent(handlers, async () => await node?.stop())
