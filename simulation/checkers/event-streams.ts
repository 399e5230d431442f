import type { SyncEvent } from '../../src/base/model/event.js'
import { serverOfReplica } from '../../src/base/model/identity.js'
import { worldOfPartition } from '../../src/durable/commit/partitions.js'
import { readStorageEvent } from '../../src/items/events/storage-event.js'
import { inspect } from '../../src/node/inspect.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Run } from '../run/run.js'
import { allNamespaces } from '../run/sleep-sooner.js'
import type { Checker } from './checker.js'

/**
 * The workloads that make every kind of change. Listeners cost time and event loop turns, so the other workloads run
 * without them.
 */
const WORKLOADS: ReadonlySet<string> = new Set([
  'mixed',
  'events',
  'withdrawals',
  'renames',
  'upper-case',
  'long-lives',
])

/** What one process has heard since it runs. */
interface Listener {
  readonly node: MeshNode
  /** World, storage and item → the quantity that its events lead to. */
  readonly sums: Quantities
  /** Kind of events, world and replica → the last write that made one. */
  readonly last: Map<string, number>
  /** The state was repaired, or events were dropped: the sums mean nothing any more. */
  hasMissed: boolean
}

/** By `keyOf`. */
type Quantities = Map<string, bigint>

/**
 * The events of one replica and world come in their order (E4). From any moment on, deposits less withdrawals are the change
 * of each quantity, whatever folds, renames and repetitions there were (E5).
 */
export function eventStreams(run: Run): Checker {
  const listeners = new Map<number, Listener>()
  run.onRunning((server, node) => {
    if (!WORKLOADS.has(run.options.workload)) return
    const listener: Listener = { node, sums: quantitiesOf(node), last: new Map(), hasMissed: false }
    listeners.set(server.number, listener)
    const heard = (event: SyncEvent) => {
      const { entityType, type } = event
      if (type === 'STORAGE_SYNC_FULL' && entityType !== 'simulated') listener.hasMissed = true
      else if (isStorageEvent(event)) add(listener, event)
      // Skip the server's own events, whose sequence numbers are provisional and may change after a restart.
      if (listener.hasMissed || event.origin === node.identity.serverId) return
      const write = writeOf(event)
      if (write === undefined) return
      run.checked('E4')
      const key = `${isStorageEvent(event)} ${event.world} ${write.replica}`
      const before = listener.last.get(key) ?? 0
      listener.last.set(key, write.number)
      // Equal numbers are allowed, because one write may produce both a deposit and a withdrawal event.
      if (write.number < before)
        run.fail(
          'E4',
          `${server.name} heard ${event.type} of ${write.replica} ${write.number} after ${before}`,
          server.number,
        )
    }
    node.events.listen({ onEvent: heard })
    node.events.listen({ types: ['STORAGE_DEPOSIT', 'STORAGE_WITHDRAW'], onEvent: heard })
  })
  return {
    invariants: ['E4', 'E5'],
    atEnd() {
      for (const { name, node, number } of run.cluster.servers) {
        const listener = listeners.get(number)
        if (listener === undefined || listener.node !== node || listener.hasMissed) continue
        const sums = underPresentNames(node, listener.sums)
        for (const [key, quantity] of underPresentNames(node, quantitiesOf(node))) {
          run.checked('E5')
          const sum = sums.get(key) ?? 0n
          if (sum !== quantity)
            run.fail('E5', `${name} has ${quantity} of ${key}, its events say ${sum}`, number)
        }
      }
    },
  }
}

function isStorageEvent({ type }: SyncEvent): boolean {
  return type === 'STORAGE_DEPOSIT' || type === 'STORAGE_WITHDRAW'
}

function add({ sums }: Listener, event: SyncEvent): void {
  const { amount, item } = readStorageEvent(event)
  const key = keyOf(event.world, event.entityId, item)
  const before = sums.get(key) ?? 0n
  sums.set(key, event.type === 'STORAGE_DEPOSIT' ? before + amount : before - amount)
}

/** The write that made the event: of its server, the latest replica in its clock. */
function writeOf({ origin, vectorClock }: SyncEvent) {
  const own = Object.keys(vectorClock).filter((replica) => serverOfReplica(replica) === origin)
  const replica = own.sort().at(-1)
  return replica === undefined ? undefined : { replica, number: vectorClock[replica]! }
}

function keyOf(world: string | undefined, storage: string, item: string): string {
  return JSON.stringify([world ?? '', storage, item])
}

/** What the cells of each item add up to. */
function quantitiesOf(node: MeshNode): Quantities {
  const quantities: Quantities = new Map()
  for (const { folds, name: partition, table } of inspect(node).partitions.values()) {
    for (const { entries, kind, name } of allNamespaces(table)) {
      if (kind !== CellKind.counter) continue
      for (const entry of entries.values()) {
        const key = keyOf(worldOfPartition(partition), name, table.keyOf(entry))
        quantities.set(key, BigInt(folds.books(entry).sum))
      }
    }
  }
  return quantities
}

/** Items may have been renamed since. */
function underPresentNames(node: MeshNode, quantities: Quantities): Quantities {
  const { names } = coreOf(node).registry
  const present: Quantities = new Map()
  for (const [key, quantity] of quantities) {
    const [world, storage, item] = JSON.parse(key) as [string, string, string]
    const now = keyOf(world, storage, names.current(item))
    present.set(now, (present.get(now) ?? 0n) + quantity)
  }
  return present
}
