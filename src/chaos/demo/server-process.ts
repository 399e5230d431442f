/** The process that the harness forks for each server of the demo. */
import type { AuditEntry } from '../../audit/item-audit.js'
import { SiloMeshError } from '../../base/model/errors.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Handlers } from '../processes/calls.js'
import { everyId } from '../processes/server-state.js'
import { serveNode } from '../servers/serve-node.js'
import type { Workload, WorkloadContext } from '../servers/workload.js'
import type { AuditRow } from './audit-verdict.js'
import { Builder } from './builder.js'
import { Game } from './game.js'

/** The calls that a server of the demo answers in addition to those of the harness. */
export type DemoMethods = {
  /** Stops the builders. The players go on, and so do the transfers. */
  readonly restBuilders: { params: undefined; result: unknown }
  /** Renames an item, and returns false if the caller should try again. */
  readonly rename: { params: { readonly from: string; readonly to: string }; result: boolean }
  /** Counts the transfers that have no owner, and this server's transfers that still have items to move. */
  readonly busyTransfers: { params: undefined; result: number }
  /** Serves the dashboard on that port, and returns its address. */
  readonly dashboard: { params: { readonly port: number }; result: string }
  readonly audit: { params: undefined; result: readonly AuditRow[] }
}

interface DemoWorkload extends Workload {
  readonly node: MeshNode
  readonly builder: Builder
}

serveNode(openGame, handlersOf)

function openGame(context: WorkloadContext): DemoWorkload {
  const game = new Game(context)
  const builder = new Builder(context, game)
  return {
    node: context.node,
    builder,
    get completed() {
      return game.acknowledged
    },
    play: () => {
      game.play()
      builder.build()
    },
    rest: async () => {
      await Promise.all([game.rest(), builder.rest()])
    },
    conclude: () => game.conclude(),
  }
}

function handlersOf(running: () => DemoWorkload): Handlers<DemoMethods> {
  return {
    restBuilders: async () => running().builder.rest(),
    rename: async ({ from, to }) => {
      try {
        await running().node.renames.create(from, to)
        return true
      } catch (error) {
        if (error instanceof SiloMeshError && (error.retryable || error.indeterminate)) return false
        throw error
      }
    },
    busyTransfers: async () => {
      const { transfers } = running().node
      const runs = (await everyId(transfers)).map((id) => transfers.status(id))
      return runs.filter(
        ({ owner, progress }) => owner === undefined || (progress && progress.state !== 'idle'),
      ).length
    },
    dashboard: async ({ port }) => {
      const { serveAdmin } = await import('../../admin/serve-admin.js')
      return (await serveAdmin(running().node, { http: `127.0.0.1:${port}` })).dashboardUrl!
    },
    audit: async () => {
      const rows: AuditRow[] = []
      for await (const entry of running().node.audit.items()) rows.push(auditRow(entry))
      return rows.sort(([left], [right]) => (left < right ? -1 : 1))
    },
  }
}

function auditRow(entry: AuditEntry): AuditRow {
  const { storage, item, deposited, withdrawn, compensated, provisional, rightsSum, quantity } = entry
  return [
    `${storage} ${item}`,
    `${deposited}`,
    `${withdrawn}`,
    `${compensated}`,
    `${provisional}`,
    `${rightsSum}`,
    `${quantity}`,
  ]
}
