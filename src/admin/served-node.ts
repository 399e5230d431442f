import type { Environment } from '../base/ports/environment.js'
import { coreOf } from '../node/internals.js'
import type { MeshNode } from '../node/mesh-node.js'
import { Monitor } from '../node/status/monitor.js'

/** Running totals, from which readers compute rates. */
export interface Activity {
  readonly writes: readonly { readonly serverId: string; readonly count: number }[]
  /** Empty on a server without a ledger. */
  readonly operations: readonly { readonly type: string; readonly outcome: string; readonly count: number }[]
}

/** A node together with what exists only while operators can reach it. */
export class ServedNode {
  readonly monitor: Monitor
  readonly environment: Environment
  /** The dashboard's address with its token, once the HTTP port is open. */
  dashboardUrl: string | undefined

  constructor(
    readonly node: MeshNode,
    /** Handles `silo-mesh stop`. Without it the command is refused. */
    readonly onStop?: () => unknown,
  ) {
    const core = coreOf(node)
    this.environment = core.environment
    this.monitor = new Monitor(core)
    core.monitor = this.monitor
    node.on('stopped', () => this.monitor.stop())
  }

  activity(): Activity {
    const { writes } = this.monitor
    writes.sample()
    return {
      writes: [...writes.writesBy].map(([serverId, count]) => ({ serverId, count })),
      operations: coreOf(this.node).durableState.ledger?.counts.list() ?? [],
    }
  }
}
