import { serverOfReplica } from '../../base/model/identity.js'
import type { ProbeEvents } from '../../base/ports/probe.js'
import { BORROW_TIMEOUT_MS } from '../../items/withdrawals/core/borrowing.js'
import { inspect } from '../../node/inspect.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Run } from '../run/run.js'
import { gamesOf } from '../run/saved-game.js'
import { travellersOf } from '../run/travellers.js'
import { naiveGrant, naiveRights } from '../withdrawals/naive-rights.js'
import { namesOf } from '../withdrawals/names-of.js'
import type { Checker } from './checker.js'

/** The longest time that a withdrawal of the workloads waits for rights. A retry counts from the first attempt. */
const LONGEST_WAIT_US = 15_000_000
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
 * A server asks others for rights when it owes items, or when its withdrawals wait for rights. All its open requests
 * together ask for no more than is missing (W17). The debt is counted from the cells. The waiting withdrawals are
 * counted from the harness's own ledger.
 */
export function borrowedAsNeeded(run: Run): Checker {
  const open = new Map<string, Map<string, Request>>()
  // A new process knows of no request of the one before.
  const keyOf = (server: number, { item, partition, storage }: Place) =>
    [server, run.cluster.servers[server]!.generation, partition, storage, item].join('\n')
  run.probes.on('rightsRequested', (request, server) => {
    const { node } = run.cluster.servers[server]!
    if (node === undefined || request.purpose !== 'debt') return
    // Skip runs with saves, whose undo operations also wait for rights but are not in the harness's ledger.
    if (gamesOf(run).length > 0 || travellersOf(run).length > 0 || run.options.workload === 'containers')
      return
    const key = keyOf(server, request)
    const requests = open.get(key) ?? new Map<string, Request>()
    open.set(key, requests)
    const untilUs = run.cluster.kernel.nowUs + (BORROW_TIMEOUT_MS * 1000) / FASTEST_CLOCK
    const partition = inspect(node).partitions.get(request.partition)!
    const known = partition.known(request.donor)
    requests.set(request.donor, { event: request, partition, known, untilUs })
    const asked = underWay(run, requests)
    const missing = owed(node, request) + waiting(run, server, request)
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
  let sum = 0n
  for (const name of namesOf(node, item)) {
    for (const [replica, held] of naiveRights(inspect(node).partitions.get(partition)!, storage, name)) {
      if (held < 0n && serverOfReplica(replica) === serverOfReplica(receiver)) sum -= held
    }
  }
  return sum
}

/** The total of recent withdrawals that may still be waiting for rights. */
function waiting(run: Run, server: number, { item, storage }: ProbeEvents['rightsRequested']): bigint {
  const { entries } = run.ledger
  let sum = 0n
  for (let place = entries.length - 1; place >= 0; place--) {
    const entry = entries[place]!
    if (entry.atUs < run.cluster.kernel.nowUs - LONGEST_WAIT_US) break
    const isWaiting = entry.kind === 'withdraw' && entry.durableUs === undefined && !entry.void
    const isIt = entry.item === item || run.renamed.get(entry.item) === item
    if (isWaiting && entry.server === server && entry.storage === storage && isIt) sum += entry.amount
  }
  return sum
}
