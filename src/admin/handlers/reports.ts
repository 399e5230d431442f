import type { AuditEntry } from '../../audit/item-audit.js'
import type { OverdrawnEntry, ServerAudit } from '../../audit/mesh-audit.js'
import type { AuditProgress } from '../../audit/mesh-auditor.js'
import { NotFoundError } from '../../base/model/errors.js'
import { RefusedError } from '../../base/model/program-errors.js'
import { LAST_SAVES_MS } from '../../base/model/timings.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { adminAccess } from '../../node/access/admin.js'
import type { LedgerSumOptions } from '../../node/api/ledger-view.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { countInTransit } from '../../node/status/storage-scan.js'
import type { Handlers } from '../handler.js'
import type { reportRoutes } from '../routes/reports.js'
import { toWire } from '../wire.js'
import { watch } from './watch.js'

/** Only every nth progress report of an audit is sent. */
const TICKS_A_LINE = 5

export function reportHandlers(
  node: MeshNode,
  scheduler: Scheduler,
  onLeave?: (hasLeft: boolean) => void,
): Handlers<typeof reportRoutes> {
  return {
    status: async () => {
      const { uptimeMs, ...status } = node.status()
      return toWire({ ...status, uptimeMs: Math.round(uptimeMs) })
    },
    members: async (_, send, signal) => {
      const { mayPlayOn, missingDisks } = adminAccess(node)
      const missing = new Set(missingDisks())
      const described = node.members.list().map(async (member) => ({
        ...toWire(member),
        ...(missing.has(member.serverId) && { may_lack_disk: true }),
        ...(member.status === 'dead' && {
          may_play_on: await mayPlayOn(member.serverId, member.silentMs ?? 0),
        }),
      }))
      for (const member of await Promise.all(described)) {
        if (signal.aborted) return
        await send(member)
      }
    },
    members_release: async ({ server_id: serverId }) => {
      await node.members.releaseName(serverId).durable
      return { server_id: serverId, released: true }
    },
    members_retire: async ({ server_ids: servers, timeout_ms: timeoutMs }) => {
      await node.members.retire(servers, { timeoutMs })
      return toWire({ retiring: node.status().retiring })
    },
    saves_dismiss: () => adminAccess(node).dismissLosses(),
    saves: async (_, send, signal) => {
      const { hasOpenMoves } = adminAccess(node)
      for (const { isOpen, scope } of node.saves.unreconciled()) {
        if (signal.aborted) return
        const remote = node.saves.remote.sessionOf(scope)
        const session = {
          is_open: isOpen,
          has_moves: hasOpenMoves(scope),
          ...(remote === 'unattended' && { stays_open: true }),
        }
        if ('player' in scope) await send({ kind: 'player', id: scope.player, ...session })
        else await send({ kind: 'world', id: scope.world, ...session })
      }
    },
    saves_reconcile: async () => {
      const { reconciler, remote } = node.saves
      await Promise.all([reconciler, remote.stranded].map((each) => each.reconcileWithin(LAST_SAVES_MS)))
      const remedy = remote.stranded.remedy() ?? reconciler.remedy
      return remedy === undefined ? {} : { remedy }
    },
    leave: async ({ give_up_saves: isGivenUp = false }) => {
      const { serverId } = node.identity
      // A player may never return to close a stranded save, so an operator can give those up.
      node.saves.stop.giveUpUnreconciled(isGivenUp)
      const { lostLines, notLeft } = await node
        .stop({ depart: true })
        .finally(() => node.saves.stop.giveUpUnreconciled(false))
      onLeave?.(!notLeft)
      if (notLeft)
        throw new RefusedError(`${serverId} has stopped, but its departure is not complete: ${notLeft}`)
      const { length } = node.saves.unreconciled()
      return {
        server_id: serverId,
        left: true,
        ...(length > 0 && { unreconciled_saves: length }),
        ...(lostLines !== undefined && { lost_lines: lostLines }),
      }
    },
    members_take_over: async () => {
      const { serverId, writtenElsewhere } = node.status()
      const stranded = adminAccess(node).strandedReplicas()
      await node.members.takeOver()
      return { server_id: serverId, taken_over: [...writtenElsewhere, ...stranded] }
    },
    audit: async (_, send, signal) => {
      for await (const entry of node.audit.items({ signal })) await send(describeSums(entry))
    },
    audit_mesh: async ({ timeout_ms: timeoutMs }, send, signal) => {
      let ticks = 0
      const onProgress = ({ done, total }: AuditProgress) => {
        if (++ticks % TICKS_A_LINE === 0) void send({ type: 'progress', done, total })
      }
      const { duplicates, otherGroups, outcome, servers } = await node.audit.mesh({
        timeoutMs,
        signal,
        onProgress,
      })
      for (const server of servers) await send({ type: 'server', ...describeServer(server) })
      await send({
        type: 'outcome',
        outcome,
        other_groups: toWire(otherGroups),
        duplicates: toWire(duplicates),
        in_transit: toWire(countInTransit(adminAccess(node).storages)),
      })
    },
    ledger: async (query, send, signal) => {
      for await (const entry of node.ledger.entries({ ...ledgerOptionsOf(query), signal }))
        await send(toWire(entry))
    },
    ledger_mesh: async ({ timeout_ms: timeoutMs, ...query }) =>
      toWire(await node.ledger.search({ ...ledgerOptionsOf(query), timeoutMs })),
    ledger_sums: async ({ group_by: groups, timeout_ms: timeoutMs, ...query }) => {
      const groupBy = (groups ? groups.split(',') : []) as NonNullable<LedgerSumOptions['groupBy']>
      return toWire(await node.ledger.sums({ ...ledgerOptionsOf(query), groupBy, timeoutMs }))
    },
    duplicates: async (_, send) => {
      for (const duplicate of node.duplicates.list()) await send(toWire(duplicate))
    },
    duplicate_resolve: async ({ storage, world, operation_id: operationId }) => {
      if (!node.duplicates.resolve({ storage, world, operationId }))
        throw new NotFoundError(
          `${storage} has no open duplicate ${JSON.stringify(operationId)}: see \`silo-mesh duplicate list\`, and give --world for a storage in a world`,
        )
      await node.flush()
      return toWire({ storage, world, operationId, resolved: true })
    },
    watch: watch(node, scheduler),
  }
}

interface AskedFilter {
  readonly since_ms?: number
  readonly until_ms?: number
  readonly exact_by?: boolean
  readonly exact_item?: boolean
}

/** Gives the filter of a route the names that the library uses. */
export function ledgerOptionsOf<Query extends AskedFilter>(query: Query) {
  const { since_ms: sinceMs, until_ms: untilMs, exact_by: exactBy, exact_item: exactItem, ...rest } = query
  return {
    ...rest,
    ...(sinceMs !== undefined && { sinceMs }),
    ...(untilMs !== undefined && { untilMs }),
    ...(exactBy && { exactBy }),
    ...(exactItem && { exactItem }),
  }
}

function describeSums({ rightsSum: rights, ...sums }: AuditEntry) {
  return toWire({ ...sums, rights })
}

function describeOverdrawn({ rightsSum: rights, ...sums }: OverdrawnEntry) {
  return toWire({ ...sums, rights })
}

function describeServer({ books, ...server }: ServerAudit) {
  return {
    ...toWire(server),
    books: books
      ? {
          ...toWire(books),
          wrong: books.wrong.map(describeSums),
          overdrawn: books.overdrawn.map(describeOverdrawn),
        }
      : null,
  }
}
