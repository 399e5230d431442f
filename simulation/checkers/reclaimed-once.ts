import { type ReplicaId, serverOfReplica } from '../../src/base/model/identity.js'
import { inspect } from '../../src/node/inspect.js'
import { coreOf } from '../../src/node/internals.js'
import { isUpTo } from '../../src/state/model/fold.js'
import { watchLateMembers } from '../run/late-members.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/**
 * One server at a time folds a server that is gone for good, in each partition (F6). When it begins, it has all that any member
 * has of that one (F7). Another server may go on only when the first is gone for good as well.
 */
export function reclaimedOnce(run: Run): Checker {
  const successors = new Map<string, string>()
  const joinedLate = watchLateMembers(run)
  run.probes.on('foldBegun', ({ last, partition: name }, server) => {
    const successor = run.serverId(server)
    if (serverOfReplica(last) === successor) return
    const node = run.cluster.servers[server]?.node
    // A successor that is cut off may not know that it has been retired. Its job has passed on, and no member merges its fold.
    if (node && hasBeenReclaimed(run, inspect(node).replica)) return
    run.checked('F6')
    const topic = `${name}\n${last}`
    const before = successors.get(topic)
    successors.set(topic, successor)
    if (!node) return
    const { knownServers, partitions } = inspect(node)
    const partition = partitions.get(name)!
    const { gone } = partition.folds
    if (before !== undefined && before !== successor && !gone.fenced.has(before) && !gone.retired.has(before))
      run.fail('F6', `${successor} reclaims ${last}, which ${before} reclaims`, server)
    run.checked('F7')
    const here = partition.known(last)
    const members = new Set(knownServers(name))
    for (const other of run.cluster.servers) {
      const there = other.node && inspect(other.node).partitions.get(name)
      // A member that is back from its retirement, and does not know it yet, is refused by all others.
      if (!there || !members.has(run.serverId(other.number)) || there.ownReplica.replica === last) continue
      if (gone.has(there.ownReplica.replica) || there.known(last) <= here) continue
      if (joinedLate(last, run.serverId(other.number))) continue
      run.fail(
        'F7',
        `${successor} reclaims ${last} up to ${here}, ${other.name} has ${there.known(last)}`,
        server,
      )
    }
  })
  return { invariants: ['F6', 'F7'] }
}

function hasBeenReclaimed(run: Run, replica: ReplicaId): boolean {
  return run.cluster.servers.some(({ node }) => {
    const entry = node && coreOf(node).retirements.get(serverOfReplica(replica))
    return entry !== undefined && entry.phase !== 'fenced' && isUpTo(replica, entry.last)
  })
}
