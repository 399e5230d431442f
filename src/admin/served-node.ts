import type { Environment } from '../base/ports/environment.js'
import type { LentSaves } from '../desk/lent-saves.js'
import { itemSettings } from '../items/storage/amounts.js'
import type { LabelledCount } from '../items/storage/player-counts.js'
import { type AdminAccess, adminAccess } from '../node/access/admin.js'
import type { MeshNode } from '../node/mesh-node.js'
import type { Monitor } from '../node/status/monitor.js'

/** Running totals, from which readers compute rates. */
export interface Activity {
  readonly writes: readonly { readonly serverId: string; readonly count: number }[]
  /** Empty on a server without a ledger. */
  readonly operations: readonly { readonly type: string; readonly outcome: string; readonly count: number }[]
}

/** A node together with what exists only while operators can reach it. */
export class ServedNode {
  readonly access: AdminAccess
  readonly monitor: Monitor
  readonly environment: Environment
  /** The decimals of money, by canonical item id. */
  readonly itemScales: ReadonlyMap<string, number>
  /** The dashboard's address with its token, once the HTTP port is open. */
  dashboardUrl: string | undefined

  /** The database or folder in which `startServer` keeps the saves. Only the control socket may give it out. */
  placeOfSaves: { readonly place: string; readonly password?: string } | undefined

  /** See `AdminOptions.onLeave`. */
  onLeave: ((hasLeft: boolean) => void) | undefined

  constructor(
    readonly node: MeshNode,
    /** Handles `silo-mesh stop`. Without it the command is refused. */
    readonly onStop?: () => unknown,
    private readonly metricItems: readonly string[] = [],
    readonly saves: LentSaves = {},
  ) {
    this.access = adminAccess(node)
    const { config, environment } = this.access
    this.environment = environment
    this.itemScales = itemSettings(config.itemNamespace, config.itemScales).itemScales
    this.monitor = this.access.startMonitor()
    node.on('stopped', () => this.monitor.stop())
  }

  /** The latest totals of the items that are chosen as metrics, with money in whole units. */
  chosenSupply(): [item: string, total: number][] {
    const { latest } = this.monitor.supply
    // A total that is still loading would look like a loss, and then like growth.
    if (!latest?.isCaughtUp) return []
    const { itemNames } = this.access
    return this.metricItems.flatMap((item) => {
      const id = itemNames.current(item)
      const total = latest.items.get(id)?.total ?? (latest.uncounted > 0 ? undefined : 0)
      return total === undefined ? [] : [[item, Number(total) / 10 ** (this.itemScales.get(id) ?? 0)]]
    })
  }

  /** What players have noticed of this server. */
  players(): Record<'logins' | 'shortTakes', readonly LabelledCount[]> & {
    readonly openSessions: Readonly<Record<string, number>>
  } {
    const { logins, shortTakes } = this.access.playerCounts
    const openSessions = this.node.saves.status.openSessions()
    return { logins: logins.list(), shortTakes: shortTakes.list(), openSessions }
  }

  activity(): Activity {
    const { writes } = this.monitor
    writes.sample()
    return {
      writes: [...writes.writesBy].map(([serverId, count]) => ({ serverId, count })),
      operations: this.access.ledger?.counts.list() ?? [],
    }
  }
}
