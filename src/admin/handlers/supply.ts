import type { Handlers } from '../handler.js'
import type { supplyRoutes } from '../routes/supply.js'
import type { ServedNode } from '../served-node.js'
import { reportSupply } from '../supply/report.js'
import { toWire } from '../wire.js'

export function supplyHandlers(served: ServedNode): Handlers<typeof supplyRoutes> {
  return {
    supply: async (query) => toWire(await reportSupply(served, query)),
  }
}
