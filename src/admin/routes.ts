import type { Output } from './route.js'
import { backupRoutes } from './routes/backup.js'
import { browseRoutes } from './routes/browse.js'
import { healthRoutes } from './routes/health.js'
import { homeRoutes } from './routes/home.js'
import { inventoryRoutes } from './routes/inventory.js'
import { itemRoutes } from './routes/items.js'
import { playerRoutes } from './routes/players.js'
import { reportRoutes } from './routes/reports.js'
import { rollbackRoutes } from './routes/rollback.js'
import { saveRoutes } from './routes/saves.js'
import { structureRoutes } from './routes/structure.js'
import { supplyRoutes } from './routes/supply.js'
import { trustRoutes } from './routes/trust.js'
import { worldRoutes } from './routes/worlds.js'

/** Everything that a running server answers on its control socket. */
export const routes = {
  ...reportRoutes,
  ...itemRoutes,
  ...structureRoutes,
  ...worldRoutes,
  ...homeRoutes,
  ...trustRoutes,
  ...healthRoutes,
  ...browseRoutes,
  ...inventoryRoutes,
  ...supplyRoutes,
  ...playerRoutes,
  ...rollbackRoutes,
  ...saveRoutes,
  ...backupRoutes,
}

export type Routes = typeof routes
/** What a route gives: its response, or a line of its stream. */
export type Given<Name extends keyof Routes> = Output<Routes[Name]>
