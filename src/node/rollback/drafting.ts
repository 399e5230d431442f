import { InvalidArgumentError } from '../../base/model/errors.js'
import { contentHash } from '../../base/util/content-hash.js'
import type { Limit } from '../../base/util/deadline.js'
import { sortInSlices } from '../../base/util/slices.js'
import { rollbackAccess } from '../access/rollback.js'
import type { MeshNode } from '../mesh-node.js'
import { Piece, type Row } from './core/piece.js'
import {
  batchesOf,
  effectOf,
  needsSupplement,
  type Plan,
  type PlanState,
  type Progress,
  progressOf,
  SHARED,
} from './core/plan.js'
import { compareRows, type EarlierPlan, Planner, type Selection, type SkippedRow } from './core/planner.js'
import { placeKey, type Restore } from './core/restores.js'
import { withSalvage } from './core/salvage.js'
import { type Doubt, isLeftForLater } from './doubts.js'
import { itemHistoryOf } from './item-history-of.js'
import { ROLLBACK_REACH_MS } from './plan-index.js'
import { PlanWork } from './plan-work.js'
import { readLedgers, readRestores } from './read-ledgers.js'
import { RestoreNotices } from './restore-notices.js'

export interface RecordedPlan {
  readonly plan: Plan
  readonly state: PlanState
}

/** What the ledgers have shown besides the changes to make. */
export interface Findings {
  /** Whether any operation was selected, even if nothing remains to be done about it. */
  readonly hasMatched: boolean
  /** Whether the selection has more storages than fit into one plan. Repeating the request plans the next piece. */
  readonly hasMore: boolean
  /** See `Planner.halves`. */
  readonly halves: readonly Row[]
  /** See `Planner.unsure`. */
  readonly unsure: readonly Row[]
  readonly actors: readonly string[]
  readonly skipped: readonly SkippedRow[]
  readonly doubts: readonly Doubt[]
  /** The rollbacks outside this draft that account for some of the selected operations. */
  readonly earlier: readonly { readonly id: string; readonly progress: Progress }[]
  /** The players' restores that have already set back what the draft would otherwise change. */
  readonly restores: readonly Restore[]
}

/** Gathers the work for one request: the rest of recorded plans, and new plans for operations that none of them has. */
export class Drafting {
  /** The new plans, oldest first, since one may yield lines to those before it. */
  private readonly planned: PlanWork[] = []
  /** The recorded plans, newest first. */
  private readonly resumed: PlanWork[] = []
  private readonly core
  private readonly notices: RestoreNotices
  private hasMore = false
  /** The recorded plans and the new ones. */
  private readonly plans: EarlierPlan[]
  private readonly planners: Planner[] = []
  /** The doubts from all ranges, which are discarded with the draft. */
  private readonly doubts: Doubt[] = []

  constructor(
    private readonly node: MeshNode,
    private readonly recorded: readonly RecordedPlan[],
    private readonly limit: Limit,
    private readonly pieceRows: number,
  ) {
    this.core = rollbackAccess(node)
    this.notices = new RestoreNotices(node)
    this.plans = recorded.map(({ plan, state }) => ({ ...plan, effect: effectOf(plan, state) }))
  }

  /** In the order in which they run. New plans come first, since they may give back what an older one has yet to take. */
  get works(): PlanWork[] {
    return [...this.planned, ...this.resumed]
  }

  /** Adds the rest of a plan or of its undo. Whatever a partial plan has left out of its own range gets a new plan. */
  async resume({ plan, state }: RecordedPlan, isUndone: boolean): Promise<void> {
    const work = new PlanWork(this.node, plan, isUndone)
    const { restores, unread } = await readRestores(this.core, this.notices, plan.madeAtMs, this.limit)
    work.allowFor(restores, unread)
    this.resumed.unshift(work)
    if (isUndone || !needsSupplement(plan, state)) return
    const { item, sinceMs } = plan.selection
    const reachMs = Math.floor(this.core.environment.clock.wallMs()) - ROLLBACK_REACH_MS
    const selection = {
      ...plan.selection,
      sinceMs: Math.max(sinceMs, reachMs),
      item: item && itemHistoryOf(this.core).present(item, plan.namesAsOfMs),
    }
    work.isSupplemented = await this.select(selection, plan.into, true)
  }

  /** Adds a plan for the selected operations, if they need one. Returns whether it has left none of them for later. */
  async select(asked: Selection, into: string | undefined, isSupplement = false): Promise<boolean> {
    if (this.hasMore) return false
    const { core } = this
    const { clock, random } = core.environment
    const earlier = this.plans.filter(({ selection }) => selection.untilMs > asked.sinceMs)
    const piece = new Piece(this.pieceRows)
    const givenBack = new Map<string, bigint>()
    const planner = new Planner(
      asked,
      earlier,
      itemHistoryOf(core),
      piece,
      into === undefined ? undefined : givenBack,
    )
    const { covers, doubts } = await readLedgers(core, this.notices, asked, planner, this.limit)
    this.planners.push(planner)
    this.doubts.push(...doubts)
    this.hasMore = piece.endsBefore !== undefined
    const isWhole = !this.hasMore && planner.skippedChanges().length === 0 && !doubts.some(isLeftForLater)
    if (into !== undefined && this.hasMore)
      throw new InvalidArgumentError(
        'into: this rollback has several parts, and no part can tell which items another gives back. Select fewer operations',
      )
    const rows = await sortInSlices(core.environment, planner.changes(), compareRows)
    if (into !== undefined && rows.length === 0 && [...givenBack.values()].some((amount) => amount < 0n)) {
      const { yieldsTo } = planner.bounds()
      const owners = this.recorded.map(({ plan }) => plan).filter(({ id }) => yieldsTo.includes(id))
      // A plan with that storage may be the one that this command repeats, whatever the plans before it did.
      if (!owners.some((plan) => plan.into === into)) for (const plan of owners) requireSameInto(plan, into)
    }
    // The operations that are left for later may give back the very items that this plan would salvage.
    if (into !== undefined && !isWhole && rows.some(({ change }) => change < 0n)) return false
    const batches = batchesOf(into === undefined ? rows : withSalvage(rows, into, givenBack))
    // Even a piece whose operations cancel out is recorded, or the next one would be the same.
    if (batches.length === 0 && !this.hasMore) return isWhole
    const madeAtMs = Math.floor(clock.wallMs())
    const plan = {
      id: contentHash(`${core.config.serverId} ${madeAtMs} ${random.uniform()}`).slice(0, 12),
      madeAtMs,
      selection: { ...asked, untilMs: Math.max(...covers.map(({ untilMs }) => untilMs)) },
      covers,
      worlds: batches.map(([first]) => first!.world ?? SHARED),
      // The plan that is being supplemented stays unfinished instead.
      isPartial: !isWhole && !isSupplement,
      ...(into !== undefined && { into }),
      ...planner.bounds(),
    }
    this.plans.push({ ...plan, effect: 'standing' })
    this.planned.push(new PlanWork(this.node, plan, false, batches))
    return isWhole
  }

  /** Complete once every work has been foreseen. The ranges that were read may overlap, so each finding is kept once. */
  findings(): Findings {
    const { planners, works } = this
    const bounds = planners.map((planner) => planner.bounds())
    const yielded = new Set(bounds.flatMap(({ yieldsTo }) => yieldsTo))
    for (const { plan } of works) yielded.delete(plan.id)
    return {
      hasMatched: planners.some(({ hasMatched }) => hasMatched),
      hasMore: this.hasMore,
      halves: planners.flatMap(({ halves }) => halves.changes()),
      unsure: distinct(
        planners.flatMap(({ unsure }) => unsure.changes()),
        placeKey,
      ),
      actors: [...new Set(planners.flatMap(({ actors }) => [...actors]))],
      skipped: distinct(
        planners.flatMap((planner) => planner.skippedChanges()),
        (row) => `${row.serverId}\n${row.reason}\n${placeKey(row)}`,
      ),
      doubts: distinct(this.doubts, ({ cause, serverId }) => `${serverId}\n${cause}`),
      earlier: this.recorded
        .filter(({ plan }) => yielded.has(plan.id))
        .map(({ plan, state }) => ({ id: plan.id, progress: progressOf(plan, state) })),
      restores: distinct(
        [
          ...bounds.flatMap(({ restores }) => restores),
          ...works.flatMap(({ restoresMet }) => [...restoresMet]),
        ],
        (restore) => `${restore.timeMs}\n${placeKey(restore)}`,
      ),
    }
  }
}

/** @throws InvalidArgumentError if a command names a storage that the plan which it repeats does not have */
export function requireSameInto(plan: Plan, into: string | undefined): void {
  if (into === undefined || into === plan.into) return
  const fate = plan.into === undefined ? 'destroys the items' : `puts the items into ${plan.into}`
  throw new InvalidArgumentError(
    `into: these operations belong to rollback ${plan.id}, which ${fate}. Reverse it with \`silo-mesh rollback --undo ${plan.id}\`, and then repeat this command`,
  )
}

function distinct<Value>(values: readonly Value[], keyOf: (value: Value) => string): Value[] {
  return [...new Map(values.map((value) => [keyOf(value), value])).values()]
}
