import { inTransit } from '../run/in-transit.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/**
 * Nothing crosses worlds twice, and nothing is lost between them (H4). What storages of all worlds have, and what is in transit,
 * is what was put in and taken out.
 */
export function crossedOnce(run: Run): Checker {
  return {
    invariants: ['H4'],
    atEnd() {
      const { places } = run.transfers
      const servers = run.cluster.servers.filter(({ node }) => node !== undefined)
      if (places.length === 0 || servers.length === 0) return
      const found = inTransit(servers[0]!.node!)
      for (const place of places) {
        const host = servers.find(({ number }) => run.hosts(number, place))
        if (host === undefined) {
          run.fail('H2', `nobody hosts ${place.world} any more`, undefined)
          return
        }
        const items = run.storage(host.node!, place).visibleItems()
        for (const { item, quantity } of items) found.set(item, (found.get(item) ?? 0n) + quantity)
      }
      for (const [item, { least, most }] of run.transfers.bounds()) {
        const sum = found.get(item) ?? 0n
        run.checked('H4')
        if (sum >= least && sum <= most) continue
        const allowed = `what was put in and taken out allows ${least} to ${most}`
        run.fail('H4', `there are ${sum} ${item} in all worlds together; ${allowed}`, undefined)
      }
    },
  }
}
