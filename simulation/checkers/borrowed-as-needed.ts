import { serverOfReplica } from '../../src/base/model/identity.js'
import { BORROW_TIMEOUT_MS } from '../../src/base/model/timings.js'
import type { ProbeEvents } from '../../src/base/ports/probe.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Run } from '../run/run.js'
import { naiveGrant, naiveRights } from '../withdrawals/naive-rights.js'
import { namesOf } from '../withdrawals/names-of.js'
import { neededForUndo } from '../withdrawals/needed-for-undo.js'
import type { Checker } from './checker.js'

/** The clock of the server may be this much faster. */
const FASTEST_CLOCK = 1.2

type Place = Pick<ProbeEvents['rightsRequested'], 'item' | 'partition' | 'storage'>

interface Request {
  readonly event: ProbeEvents['rightsRequested']
  /** The requesting server's partition. */
  readonly partition: Partition
  /** The donor's sequence number that the requester knew at the time. */
  readonly known: number
  readonly untilUs: number
}

/**
 * A server's open requests for its debts, which outrank all others, together ask for no more than it owes (W17). The
 * debt is counted from the cells, and the undo log bounds the unsaved insertions that hide a part of it.
 */
export function borrowedAsNeeded(run: Run): Checker {
  const open = new Map<string, Map<string, Request>>()
  // A new process knows of no request of the one before.
  const keyOf = (server: number, { item, partition, storage }: Place) =>
    [server, run.cluster.servers[server]!.generation, partition, storage, item].join('\n')
  run.probes.on('rightsRequested', (request, server) => {
    const { node } = run.cluster.servers[server]!
    if (node === undefined || request.purpose !== 'debt') return
    const key = keyOf(server, request)
    const requests = open.get(key) ?? new Map<string, Request>()
    open.set(key, requests)
    const untilUs = run.cluster.kernel.nowUs + (BORROW_TIMEOUT_MS * 1000) / FASTEST_CLOCK
    const partition = inspect(node).partitions.get(request.partition)!
    const known = partition.known(request.donor)
    requests.set(request.donor, { event: request, partition, known, untilUs })
    const asked = underWay(run, requests)
    const missing = owed(node, request)
    run.checked('W17')
    if (asked <= missing) return
    run.fail('W17', `asks for ${asked} ${request.item}, and ${missing} are missing`, server)
  })
  run.probes.on('rightsReceived', (answer, server) => {
    const requests = open.get(keyOf(server, answer))
    const request = requests?.get(answer.donor)
    if (request && answer.total < request.event.target) requests!.delete(answer.donor)
  })
  // What was granted may have been passed on before the next request.
  run.probes.on('deltaMerged', ({ replica }) => {
    for (const [key, requests] of open) {
      const request = requests.get(replica)
      if (request && missingOf(request) <= 0n) requests.delete(replica)
      if (requests.size === 0) open.delete(key)
    }
  })
  return { invariants: ['W17'] }
}

/** Rights that were requested and have not arrived. Removes requests that were granted or that no answer will reach. */
function underWay(run: Run, requests: Map<string, Request>): bigint {
  let sum = 0n
  for (const [donor, request] of requests) {
    const missing = missingOf(request)
    if (request.untilUs <= run.cluster.kernel.nowUs || missing <= 0n) requests.delete(donor)
    else sum += missing
  }
  return sum
}

function missingOf({ event, known, partition }: Request): bigint {
  return BigInt(event.target) - naiveGrant(partition, event, event.donor, event.receiver, known)
}

/** Rights that the replicas of the asking server lack. */
function owed(
  node: MeshNode,
  { item, partition, receiver, storage }: ProbeEvents['rightsRequested'],
): bigint {
  let sum = neededForUndo(inspect(node), { item, partition, storage }).most
  for (const name of namesOf(node, item)) {
    for (const [replica, held] of naiveRights(inspect(node).partitions.get(partition)!, storage, name)) {
      if (held < 0n && serverOfReplica(replica) === serverOfReplica(receiver)) sum -= held
    }
  }
  return sum
}
