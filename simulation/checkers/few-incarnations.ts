import { serverOfReplica } from '../../src/base/model/identity.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/**
 * Each of two processes with one name takes a later incarnation only when it finds the other gone, so few are
 * needed.
 */
const MOST = 6

/** Two processes with one name do not keep superseding each other's incarnations forever (I5). */
export function fewIncarnations(run: Run): Checker {
  const { copyOf } = run.options
  return {
    invariants: ['I5'],
    atEnd() {
      if (copyOf === undefined) return
      const name = run.serverId(copyOf)
      for (const { server, status } of run.statuses()) {
        for (const { versionVector } of status.partitions) {
          const count = Object.keys(versionVector).filter(
            (replica) => serverOfReplica(replica) === name,
          ).length
          run.checked('I5')
          if (count > MOST) run.fail('I5', `${name} has written as ${count} incarnations`, server.number)
        }
      }
    },
  }
}
