import type { PartitionStatus } from '../../src/node/status/status.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** Servers that have seen the same writes hold the same state (S1); they say so themselves, too. */
export function equalVectors(run: Run): Checker {
  const observe = () => {
    // The workload that alters cells compares them itself.
    if (!run.alterations.isEmpty) return
    const states = new Map<string, { checksum: number; server: number }>()
    for (const { server, status } of run.statuses()) {
      for (const partition of status.partitions) {
        if (!partition.complete) continue
        const key = vectorKey(partition)
        const other = states.get(key)
        if (other === undefined) {
          states.set(key, { checksum: partition.checksum, server: server.number })
          continue
        }
        run.checked('S1')
        if (other.checksum !== partition.checksum) {
          run.fail(
            'S1',
            `s${other.server} and ${server.name} have equal vectors and unequal state in partition ` +
              `"${partition.partition}": ${key}`,
            server.number,
          )
        }
      }
    }
  }
  return { invariants: ['S1'], observe, atEnd: observe }
}

/** A cache, because several checkers ask for the key of the same status. */
const keys = new WeakMap<PartitionStatus, string>()

/** Equal for equal vectors of one partition. */
export function vectorKey(status: PartitionStatus): string {
  let key = keys.get(status)
  if (key === undefined) {
    const rows: string[] = []
    for (const [replica, number] of Object.entries(status.versionVector))
      if (number > 0) rows.push(`${replica}:${number}`)
    key = `${status.partition}|${rows.sort().join(' ')}`
    keys.set(status, key)
  }
  return key
}
