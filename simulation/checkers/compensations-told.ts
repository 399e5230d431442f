import { serverOfReplica } from '../../src/base/model/identity.js'
import type { Run } from '../run/run.js'
import { provisionalsOf } from '../withdrawals/provisionals.js'
import type { Checker } from './checker.js'

/**
 * A node reports each compensated withdrawal to its game server until the game server acknowledges it (W11). So at the
 * end each running game server has received all that are not acknowledged, whenever it started. A node must not report
 * an acknowledged one again: simulation/run/application.ts checks that.
 */
export function compensationsTold(run: Run): Checker {
  return {
    invariants: ['W5', 'W10', 'W11'],
    atEnd() {
      for (const server of run.cluster.servers) {
        const { node } = server
        if (node === undefined) continue
        const told = run.withdrawals.told.get(`${server.number} ${server.generation}`)
        const listed = new Set(node.withdrawals.compensations().map(({ id }) => id))
        for (const { withdrawal } of provisionalsOf(node)) {
          const { id, replica, state } = withdrawal
          if (state !== 'compensated' || serverOfReplica(replica) !== run.serverId(server.number)) continue
          run.checked('W11')
          if (!told?.has(id)) run.fail('W11', `${server.name} did not report ${id}`, server.number)
          if (!listed.has(id)) run.fail('W11', `${server.name} does not list ${id}`, server.number)
        }
      }
    },
  }
}
