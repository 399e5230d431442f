import { serverOfReplica } from '../../src/base/model/identity.js'
import { topicKey } from '../../src/mesh/gossip/core/acknowledgements.js'
import { inspect } from '../../src/node/inspect.js'
import { isUpTo } from '../../src/state/model/fold.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { watchLateMembers } from '../run/late-members.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/**
 * When a fold begins, no known server holds more of the folded replicas than the one that folds them (F3).
 *
 * The known limit of F3: a server that nobody present knows, and that is away for longer than the grace time, may hold
 * more. What it brings later is refused, so such a run ends without a verdict.
 */
export function foldsComplete(run: Run): Checker {
  const joinedLate = watchLateMembers(run)
  const restores = new Map<number, number>()
  run.onRestored((server) => restores.set(server, (restores.get(server) ?? 0) + 1))
  run.probes.on('foldBegun', ({ partition: name, last }, server) => {
    const node = run.cluster.servers[server]?.node
    const partition = node && inspect(node).partitions.get(name)
    if (partition) check(server, inspect(node).knownServers(name), partition, last)
  })
  const check = (number: number, servers: readonly string[], partition: Partition, last: string) => {
    const known = new Set(servers)
    const isOwn = serverOfReplica(last) === run.serverId(number)
    for (const held of run.holdings.topicsElsewhere(number)) {
      const replica = held.topic.slice(held.topic.indexOf('\n') + 1)
      if (topicKey(partition.name, replica) !== held.topic || !isUpTo(replica, last)) continue
      run.checked('F3')
      if (partition.folds.isReleased(replica) || partition.known(replica) >= held.number) continue
      // What a server that is gone for good had not sent is lost with it (F7).
      const holderId = run.serverId(held.server)
      if (!isOwn && (!known.has(holderId) || joinedLate(last, holderId))) continue
      const holder = run.options.names[held.server]!
      const folder = run.options.names[number]!
      if ((restores.get(held.server) ?? 0) > 1)
        run.endWithout(`${holder} has reported from one backup, and may have been given a newer one since`)
      else if (known.has(holder)) {
        const here = partition.known(replica)
        run.fail('F3', `${folder} folds ${replica} up to ${here}, ${holder} has ${held.number}`, number)
      } else run.endWithout(`${folder} folds a replica of which ${holder} has more, whom nobody there knows`)
    }
  }
  return { invariants: ['F3'] }
}
