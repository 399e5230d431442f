import { ConflictError, InvalidArgumentError, NotFoundError } from '../../base/model/errors.js'
import type { Lock } from '../../base/model/lock.js'
import { checkStorageId } from '../../base/model/names.js'
import type { Limit } from '../../base/util/deadline.js'
import { SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { checkQuery, type LedgerOptions } from '../../durable/ledger/query.js'
import { rollbackAccess } from '../access/rollback.js'
import type { MeshNode } from '../mesh-node.js'
import { MAX_ROLLBACK_ROWS } from './core/piece.js'
import { endsOf, isResumedBy, type Outcome, type PlanState, progressOf, reconciled } from './core/plan.js'
import { ROLLBACK_BY, type Selection } from './core/planner.js'
import { Drafting, type Findings, type RecordedPlan, requireSameInto } from './drafting.js'
import { changedMeanwhile, PlanIndex, ROLLBACK_REACH_MS } from './plan-index.js'
import { begunRollbacks, PlanRecords } from './plan-records.js'
import type { PlanWork } from './plan-work.js'
import { type PlanReport, reportOn } from './report.js'
import { RestoreNotices } from './restore-notices.js'

/** How long a run waits for another one, which is enough for the largest plan. */
const LOCK_WAIT_MS = 30 * 60_000

type Named = { readonly resume: string } | { readonly undo: string }

/** Selects operations in the ledgers, or names a recorded rollback. */
export type RollbackRequest =
  | (Pick<LedgerOptions, 'by' | 'storage' | 'world' | 'item' | 'loose' | 'sinceMs' | 'untilMs'> & {
      /** The storage that gets the items which would otherwise be destroyed. */
      readonly into?: string
    })
  | Named

/** What a request would do. Nothing is recorded until it is run. */
export interface Draft extends Findings {
  /** In the order in which they run. */
  readonly plans: readonly PlanReport[]
  /** The storages that will exceed their capacity. */
  readonly overfull: readonly { readonly storage: string; readonly world: string | undefined }[]
  /** @throws ConflictError if another rollback or a restore has begun since the draft; as `Rollbacks.draft` and `Storage.batch` */
  run(limit: Limit, onProgress?: (done: number, total: number) => unknown): Promise<PlanReport[]>
}

/** Plans and runs the rollbacks that operators ask of this server. */
export class Rollbacks {
  private readonly core

  constructor(
    private readonly node: MeshNode,
    private readonly pieceRows = MAX_ROLLBACK_ROWS,
  ) {
    this.core = rollbackAccess(node)
  }

  /** The recorded rollbacks, oldest first. @throws NoQuorumError, ReadLevelNotReachedError */
  async list(limit: Limit) {
    return this.plansOf(await this.index(limit)).map(({ plan, state }) => {
      const { id, madeAtMs, selection } = plan
      return { id, madeAtMs, selection, isUndone: state.isUndone, progress: progressOf(plan, state) }
    })
  }

  /** @throws InvalidArgumentError, NotFoundError, NoQuorumError, ReadLevelNotReachedError, AbortedError */
  async draft(request: RollbackRequest, limit: Limit): Promise<Draft> {
    const asked = 'resume' in request || 'undo' in request ? request : this.selectionOf(request)
    const into = 'into' in request && request.into !== undefined ? checkStorageId(request.into) : undefined
    const index = await this.index(limit)
    const requireSameBasis = this.basisOf(index)
    const drafting = await this.gather(asked, into, index, limit)
    const { works } = drafting
    const overfull = new Map<string, Draft['overfull'][number]>()
    const plans: PlanReport[] = []
    for (const work of works) {
      const state = index.states.get(work.plan.id)
      await work.catchUp(state, limit)
      const outcomes = await work.foresee(limit, ({ storage, world }) =>
        overfull.set(`${world}\n${storage}`, { storage, world }),
      )
      plans.push(await reportOn(this.node, work, state, outcomes, limit))
    }
    const run: Draft['run'] = ({ signal, timeoutMs }, onProgress) =>
      this.node.locks.executeAtomic(
        'silo-mesh:rollback',
        (lock) => this.run(works, requireSameBasis, lock, { signal, timeoutMs }, onProgress),
        { timeoutMs: LOCK_WAIT_MS, ...(signal && { signal }) },
      )
    return { ...drafting.findings(), plans, overfull: [...overfull.values()], run }
  }

  /** Returns a check that no rollback and no restore of a storage has begun since. That throws a ConflictError. */
  private basisOf({ basis }: PlanIndex): (present: PlanIndex) => void {
    const hasRestoreBegun = new RestoreNotices(this.node).watch()
    return (present) => {
      if (present.basis !== basis) throw changedMeanwhile()
      if (hasRestoreBegun())
        throw new ConflictError('a storage was restored meanwhile: repeat the command to see what remains')
    }
  }

  private selectionOf(options: LedgerOptions): Selection {
    const {
      by,
      item,
      loose = false,
      sinceMs = 0,
      storage,
      untilMs,
      world,
    } = checkQuery(options, { namespace: this.core.config.itemNamespace })
    if (by === undefined && item === undefined && storage === undefined)
      throw new InvalidArgumentError('a rollback needs an actor, an import, a storage or an item')
    if (by?.toLowerCase().startsWith(ROLLBACK_BY))
      throw new InvalidArgumentError(`to reverse a rollback, pass --undo ${by.slice(ROLLBACK_BY.length)}`)
    const nowMs = Math.floor(this.core.environment.clock.wallMs())
    return {
      by,
      storage,
      ...(world !== undefined && { world }),
      item,
      loose,
      sinceMs: Math.max(0, Math.floor(sinceMs), nowMs - ROLLBACK_REACH_MS),
      untilMs: Math.floor(untilMs ?? Number.MAX_SAFE_INTEGER),
    }
  }

  private async gather(
    asked: Selection | Named,
    into: string | undefined,
    index: PlanIndex,
    limit: Limit,
  ): Promise<Drafting> {
    const recorded = this.plansOf(index)
    const drafting = new Drafting(this.node, recorded, limit, this.pieceRows)
    if ('sinceMs' in asked) {
      for (const each of recorded.filter(({ plan, state }) => isResumedBy(asked, plan, state))) {
        requireSameInto(each.plan, into)
        await drafting.resume(each, false)
      }
      await drafting.select(asked, into)
      return drafting
    }
    const id = 'undo' in asked ? asked.undo : asked.resume
    const found = recorded.find(({ plan }) => plan.id === id)
    if (!found)
      throw new NotFoundError(`there is no rollback ${JSON.stringify(id)}: see \`silo-mesh rollback --list\``)
    await drafting.resume(found, 'undo' in asked || found.state.isUndone)
    return drafting
  }

  private async run(
    works: readonly PlanWork[],
    requireSameBasis: (present: PlanIndex) => void,
    lock: Lock,
    limit: Limit,
    onProgress: Parameters<Draft['run']>[1],
  ): Promise<PlanReport[]> {
    const index = await this.index(limit)
    requireSameBasis(index)
    const total = works.reduce((sum, { plan }) => sum + plan.worlds.length, 0)
    let done = 0
    const reports: PlanReport[] = []
    for (const work of works) {
      const { id, worlds } = work.plan
      await work.catchUp(index.states.get(id), limit)
      const begun = await this.begin(work, index, limit)
      const outcomes: Outcome[] = []
      try {
        for (const batch of worlds.keys()) {
          await onProgress?.(done++, total)
          outcomes.push(...(await work.apply(batch, limit, lock.signal)))
        }
      } catch (error) {
        // If this succeeds, any other server can resume without asking this one.
        await this.end(work, begun, [], index, limit).catch(() => undefined)
        throw error
      }
      // New plans run first, so its supplement is recorded by now.
      const reached = work.isSupplemented ? { ...begun, isSupplemented: true } : begun
      const state = await this.end(work, reached, endsOf(work.worlds, outcomes), index, limit)
      reports.push(await reportOn(this.node, work, state, outcomes, limit))
    }
    return reports
  }

  /** Records the plan, and that this replica is about to act on it. */
  private async begin(work: PlanWork, index: PlanIndex, { timeoutMs }: Limit): Promise<PlanState> {
    const { isUndone, plan, worlds } = work
    await work.record()
    await work.reachQuorum(timeoutMs)
    const before = index.states.get(plan.id)
    const { actors = [], ended = [], isUndone: wasUndone = false } = before ?? {}
    const { replica } = this.shared.ownReplica
    const own = actors.find((actor) => actor.replica === replica)
    const state = {
      ...before,
      madeAtMs: plan.madeAtMs,
      isUndone,
      ended: wasUndone === isUndone ? ended.filter(([world]) => !worlds.includes(world)) : [],
      actors: [...actors.filter((actor) => actor !== own), { replica, worlds }],
    }
    await index.put(plan.id, state, { timeoutMs })
    work.recordBeginning()
    await work.reachQuorum(timeoutMs)
    return state
  }

  /** Brings the changes to a majority, and records how far the run got. */
  private async end(
    work: PlanWork,
    begun: PlanState,
    ended: PlanState['ended'],
    index: PlanIndex,
    { timeoutMs }: Limit,
  ): Promise<PlanState> {
    await work.reachQuorum(timeoutMs)
    const state = { ...begun, ended: [...begun.ended, ...ended], actors: begun.actors.slice(0, -1) }
    await index.put(work.plan.id, state, { timeoutMs })
    return state
  }

  /** The present list of rollbacks. Their plans reached a majority before they were listed, so this server then has them. */
  private async index({ signal, timeoutMs }: Limit): Promise<PlanIndex> {
    const { core } = this
    const { store } = core.registry.parts
    const options = { timeoutMs, ...(signal && { signal }) }
    await store.barrier(options)
    const nowMs = core.environment.clock.wallMs()
    const index = new PlanIndex(store, nowMs)
    await core.read(this.shared, { level: 'QUORUM', ...options }, () => undefined)
    const { states } = index
    for (const id of new Set([...states.keys(), ...begunRollbacks(this.node, nowMs)])) {
      const records = new PlanRecords(this.node, id)
      const madeAtMs = (states.get(id) ?? records.plan())?.madeAtMs
      if (madeAtMs !== undefined && nowMs - madeAtMs <= ROLLBACK_REACH_MS)
        states.set(id, reconciled(states.get(id), madeAtMs, records.hasUndoBegun()))
    }
    return index
  }

  /** A plan is missing if the items were restored from a backup that is older than it, which lacks its changes too. */
  private plansOf({ states }: PlanIndex): RecordedPlan[] {
    return [...states]
      .flatMap(([id, state]) => {
        const plan = new PlanRecords(this.node, id).plan()
        return plan ? [{ plan, state }] : []
      })
      .sort((left, right) => left.plan.madeAtMs - right.plan.madeAtMs)
  }

  private get shared() {
    return this.core.partition(SHARED_PARTITION)!
  }
}
