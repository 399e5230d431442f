import { partitionOfWorld, SHARED_PARTITION } from '../../src/durable/commit/partitions.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Run } from '../run/run.js'
import { naiveRights } from '../withdrawals/naive-rights.js'
import type { Checker } from './checker.js'

/** The raw partition, because `Storage.quantity` would show a negative quantity as zero. */
function sharedPartition(node: MeshNode): Partition {
  return inspect(node).partitions.get(SHARED_PARTITION)!
}

function partitionOf(node: MeshNode, world: string | undefined): Partition | undefined {
  return inspect(node).partitions.get(world === undefined ? SHARED_PARTITION : partitionOfWorld(world))
}

/** Transfers neither lose nor make items, and never move what they have no right to (T1). */
export function transfersKept(run: Run): Checker {
  run.probes.on('itemsMoved', ({ amount, half, item, source, sourceWorld, transferId }, server) => {
    // Another server has moved it into transit.
    if (half === 'put') return
    run.transfers.recordMove(server, { transferId, item, amount, atUs: run.nowUs })
    const { node } = run.cluster.servers[server]!
    const partition = node && partitionOf(node, sourceWorld)
    if (partition === undefined) return
    const left = naiveRights(partition, source, item).get(partition.ownReplica.replica) ?? 0n
    run.checked('T1')
    if (left >= 0n) return
    run.fail('T1', `s${server} moved ${amount} ${item}, ${-left} of them without the rights`, server)
  })
  return {
    invariants: ['T1'],
    atEnd() {
      if (run.transfers.storages.size === 0) return
      const bounds = run.transfers.bounds()
      for (const server of run.cluster.servers) {
        if (server.node === undefined) continue
        const partition = sharedPartition(server.node)
        const { table } = partition
        const found = new Map<string, bigint>()
        for (const storage of run.transfers.storages) {
          for (const [item, entry] of table.findNamespace(CellKind.counter, storage)?.entries ?? []) {
            const quantity = BigInt(table.total(entry))
            // Players make only backed withdrawals in this workload, so negative rights must come from a transfer.
            for (const [replica, rights] of partition.rightsOf(entry)) {
              if (rights >= 0) continue
              const what = `${rights} ${item} in ${storage}`
              run.fail('T1', `${replica} has rights to ${what}, as ${server.name} sees it`, server.number)
            }
            found.set(item, (found.get(item) ?? 0n) + quantity)
          }
        }
        for (const [item, { least, most }] of bounds) {
          const sum = found.get(item) ?? 0n
          if (sum >= least && sum <= most) continue
          const allowed = `what was put in and taken out allows ${least} to ${most}`
          run.fail('T1', `${server.name} shows ${sum} ${item} in all storages; ${allowed}`, server.number)
        }
      }
    },
  }
}
