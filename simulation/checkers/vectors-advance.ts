import type { ReplicaId } from '../../src/base/model/identity.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** While a process lives, no number of its vectors goes back (V1). */
export function vectorsAdvance(run: Run): Checker {
  /** Process and partition → replica → its number when it was last looked at. */
  const seen = new Map<string, Map<string, number>>()
  // A world that is dropped and added again is loaded from the start.
  run.probes.on('hostingChanged', ({ partition }, server) => {
    seen.delete(`${server} ${run.cluster.servers[server]!.generation} ${partition}`)
  })
  return {
    invariants: ['V1'],
    observe() {
      for (const { server, status } of run.statuses()) {
        for (const { partition, versionVector } of status.partitions) {
          const key = `${server.number} ${server.generation} ${partition}`
          const numbers = seen.get(key) ?? new Map<string, number>()
          seen.set(key, numbers)
          for (const replica in versionVector) {
            const number = versionVector[replica as ReplicaId]!
            const before = numbers.get(replica) ?? 0
            run.checked('V1')
            if (number < before) {
              run.fail(
                'V1',
                `${server.name} went back from ${before} to ${number} of ${replica}`,
                server.number,
              )
            }
            if (number !== before) numbers.set(replica, number)
          }
        }
      }
    },
  }
}
