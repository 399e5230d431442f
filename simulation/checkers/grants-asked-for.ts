import { serverOfReplica } from '../../src/base/model/identity.js'
import type { ProbeEvents } from '../../src/base/ports/probe.js'
import { isCounterCell } from '../../src/state/model/cell.js'
import { itemKeyOf } from '../../src/state/table/grant-pages.js'
import { deltaOf } from '../run/delta-of.js'
import { Families } from '../run/families.js'
import type { Run } from '../run/run.js'
import { statusOf } from '../run/server-status.js'
import type { Checker } from './checker.js'

/**
 * A donor never grants a server more than the largest total that the server requested (W15). This holds however often
 * and in whatever order the requests arrive, before and after crashes. The checker reads the requests at the asking
 * server, and the grants in the cells that become durable. A donor whose numbering is held grants nothing (W7).
 */
export function grantsAskedFor(run: Run): Checker {
  const most = new Map<string, Map<string, bigint>>()
  const families = new Families(run)
  const note = (event: Omit<ProbeEvents['rightsHandedOver'], 'total'>, total: number | bigint) => {
    const { donor, item, receiver, storage } = event
    const key = [serverOfReplica(donor), serverOfReplica(receiver), storage, item].join('\n')
    const byReplicas = most.get(key) ?? new Map<string, bigint>()
    most.set(key, byReplicas)
    const pair = `${donor} ${receiver}`
    if (BigInt(total) > (byReplicas.get(pair) ?? 0n)) byReplicas.set(pair, BigInt(total))
  }
  run.probes.on('rightsRequested', (event) => note(event, event.target))
  // A server that leaves the mesh hands over its rights without a request.
  run.probes.on('rightsHandedOver', (event) => note(event, event.total))
  run.probes.on('rightsAnswered', ({ donor, granted, item }, server) => {
    const granting = run.cluster.servers[server]!
    if (granting.node === undefined || granted <= 0) return
    run.checked('W7')
    if (statusOf(granting, granting.node).status.numberingHeld)
      run.fail('W7', `${donor} grants ${granted} ${item} before it has heard from its peers`, server)
  })
  run.probes.on('writesCommitted', ({ delta, replica }, server) => {
    const donor = serverOfReplica(replica)
    for (const cell of deltaOf(delta).cells) {
      if (!isCounterCell(cell)) continue
      const item = itemKeyOf(cell)
      for (const [receiver, granted] of cell.value.granted) {
        const asker = serverOfReplica(receiver)
        // A fold adds up what its replicas were asked for, and what it renames.
        let asked = 0n
        for (const giver of families.of(donor))
          for (const taker of families.of(asker))
            for (const target of most.get([giver, taker, cell.namespace, item].join('\n'))?.values() ?? [])
              asked += target
        // A server grants rights to its own former incarnations without a request.
        if (asker !== donor) run.checked('W15')
        if (asker === donor || granted <= asked) continue
        const detail = `${donor} has granted ${granted} ${item} to ${receiver}, which asked for ${asked}`
        run.fail('W15', detail, server)
      }
    }
  })
  return { invariants: ['W7', 'W15'] }
}
