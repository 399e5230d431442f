import { InvalidArgumentError, NotFoundError } from '../../base/model/errors.js'
import { whenAborted } from '../../base/util/abort.js'
import { uuidV7 } from '../../base/util/uuid.js'
import { adminAccess } from '../../node/access/admin.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { PlanReport } from '../../node/rollback/report.js'
import { RestoreNotices } from '../../node/rollback/restore-notices.js'
import { type Draft, type RollbackRequest, Rollbacks } from '../../node/rollback/rollbacks.js'
import type { Handlers, Send } from '../handler.js'
import type { HandlerInput, Output } from '../route.js'
import type { rollbackRoutes } from '../routes/rollback.js'
import { toWire } from '../wire.js'
import { ledgerOptionsOf } from './reports.js'

type Routes = typeof rollbackRoutes
type PlanLine = Exclude<Output<Routes['rollback_run']>, { type: 'progress' }>

/** They share one line of the answer. */
const ROWS_LISTED = 50
const DESTROYED_LISTED = 50

export function rollbackHandlers(node: MeshNode): Handlers<Routes> {
  const rollbacks = new Rollbacks(node)
  /**
   * One for each open response of `rollback_draft`, so at most MAX_STREAMS. The end of that response removes a draft, and
   * so does its run, even one that fails: the run may have recorded the plan, and only a new draft resumes that.
   */
  const drafts = new Map<string, Draft>()
  return {
    rollbacks: async ({ timeout_ms: timeoutMs }, send, signal) => {
      for (const rollback of await rollbacks.list({ timeoutMs, signal })) await send(toWire(rollback))
    },
    rollback_draft: async ({ timeout_ms: timeoutMs, ...asked }, send, signal) => {
      const draft = await rollbacks.draft(requestOf(asked), { timeoutMs, signal })
      await sendPlans(draft.plans, send)
      for (const by of draft.actors) await send({ type: 'actor', by })
      for (const place of draft.overfull) await send({ type: 'overfull', ...toWire(place) })
      for (const plan of draft.earlier) await send({ type: 'earlier', ...plan })
      for (const restore of draft.restores) await send({ type: 'restore', ...toWire(restore) })
      for (const { cause, error, offsetMs, serverId, sinceMs, timeMs } of draft.doubts)
        await send({
          type: 'doubt',
          ...toWire({ serverId, cause, timeMs }),
          ...(sinceMs !== undefined && { since_ms: sinceMs }),
          ...(offsetMs !== undefined && { offset_ms: offsetMs }),
          ...(error !== undefined && { error }),
        })
      for (const row of draft.skipped) await send({ type: 'skipped', ...toWire(row) })
      const id = uuidV7(adminAccess(node).environment)
      drafts.set(id, draft)
      try {
        const listed = (rows: Draft['halves']) =>
          rows.slice(0, ROWS_LISTED).map(({ sinceMs: _, ...row }) => toWire(row))
        await send({
          type: 'ready',
          draft: id,
          has_matched: draft.hasMatched,
          has_more: draft.hasMore,
          halves: listed(draft.halves),
          unsure: listed(draft.unsure),
          unsure_count: draft.unsure.length,
        })
        await whenAborted(signal)
      } finally {
        drafts.delete(id)
      }
    },
    restore_notice: async ({ backup_ms: backupMs, changes, storage: name, timeout_ms: timeoutMs, world }) => {
      // The lines of the restore will spell the names as the storage does.
      const storage = node.storage(name, world === undefined ? {} : { world })
      const restore = { storage: storage.id, world: storage.world, backupMs, changes }
      await new RestoreNotices(node).announce(restore, { timeoutMs })
      return {}
    },
    rollback_run: async ({ draft: id, timeout_ms: timeoutMs }, send, signal) => {
      const draft = drafts.get(id)
      if (!draft) throw new NotFoundError('that draft has ended: plan the rollback again')
      drafts.delete(id)
      const onProgress = (done: number, total: number) => send({ type: 'progress', done, total })
      await sendPlans(await draft.run({ timeoutMs, signal }, onProgress), send)
    },
  }
}

function requestOf(asked: Omit<HandlerInput<Routes['rollback_draft']>, 'timeout_ms'>): RollbackRequest {
  const { resume, undo, ...filter } = asked
  if (resume === undefined && undo === undefined) return ledgerOptionsOf(filter)
  if (Object.keys(asked).filter((name) => name !== 'loose').length > 1)
    throw new InvalidArgumentError('resume and undo name a whole rollback, and go with no other selection')
  return undo === undefined ? { resume: resume! } : { undo }
}

async function sendPlans(plans: readonly PlanReport[], send: Send<PlanLine>): Promise<void> {
  for (const { created, destroyed, rows, ...plan } of plans) {
    await send({
      type: 'plan',
      ...toWire({
        ...plan,
        destroyed: destroyed.slice(0, DESTROYED_LISTED),
        destroyedKinds: destroyed.length,
      }),
    })
    for (const { done: _, sinceMs: __, paidFirst: ___, ...row } of rows)
      await send({ type: 'row', ...toWire(row) })
    for (const item of created) await send({ type: 'created', ...toWire(item) })
  }
}
