import type { Limit } from '../../base/util/deadline.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { passes } from '../../durable/ledger/entry.js'
import { rollbackAccess } from '../access/rollback.js'
import type { MeshNode } from '../mesh-node.js'
import { createdBy, destroyedBy, type Outcome, type PlanState } from './core/plan.js'
import { ROLLBACK_BY, type Selection } from './core/planner.js'
import type { PlanWork } from './plan-work.js'
import { type Loot, type LootTrace, traceLoot } from './trace-loot.js'

/** The most rows with missing items for which a report searches the ledgers for whoever took them. */
export const MAX_ROWS_TRACED = 20
const TAKERS_SHOWN = 10
const ROWS_A_TURN = 1_000

export interface ReportedRow extends Outcome {
  /** Who else has withdrawn the item there since, largest amount first. Undefined if that was not searched. */
  readonly takers: readonly { readonly by: string | undefined; readonly amount: bigint }[] | undefined
}

/** What a rollback is going to do, or has done. */
export interface PlanReport extends LootTrace {
  readonly id: string
  readonly action: 'new' | 'resume' | 'undo'
  readonly selection: Selection
  readonly rows: readonly ReportedRow[]
  /** The items of which it gives back more than it takes. */
  readonly created: readonly { readonly item: string; readonly amount: bigint }[]
  /** The items of which it takes more than it gives back. */
  readonly destroyed: readonly { readonly item: string; readonly amount: bigint }[]
  /** The worlds in which a server that hosts them has yet to do its part. */
  readonly otherWorlds: readonly string[]
}

export async function reportOn(
  node: MeshNode,
  work: PlanWork,
  state: PlanState | undefined,
  outcomes: readonly Outcome[],
  limit: Limit,
): Promise<PlanReport> {
  const { isUndone, newBatches, plan, worlds } = work
  const rows: ReportedRow[] = []
  let traced = 0
  for (const [index, outcome] of outcomes.entries()) {
    if (index % ROWS_A_TURN === 0) await nextTurn(rollbackAccess(node).environment.scheduler)
    if (outcome.change === 0n) continue
    const isTraced = outcome.obstacle === 'gone' && traced++ < MAX_ROWS_TRACED
    const sinceMs = isUndone ? plan.madeAtMs : outcome.sinceMs
    rows.push({
      ...outcome,
      takers: isTraced
        ? await takersOf(
            node,
            outcome,
            { ...plan.selection, ...(isUndone && { by: undefined }), sinceMs },
            limit,
          )
        : undefined,
    })
  }
  const ended = new Map(state?.isUndone === isUndone ? state.ended : [])
  const trace = isUndone
    ? { receivers: [], hasMoreReceivers: false }
    : await traceLoot(
        rollbackAccess(node),
        plan.selection.sinceMs,
        () =>
          lootOf(
            node,
            rows.filter(({ storage }) => storage !== plan.into),
            plan.selection,
            limit,
          ),
        limit,
      )
  return {
    ...trace,
    id: plan.id,
    action: isUndone ? 'undo' : newBatches ? 'new' : 'resume',
    selection: plan.selection,
    rows,
    created: [...createdBy(outcomes, isUndone)].map(([item, amount]) => ({ item, amount })),
    destroyed: [...destroyedBy(outcomes, isUndone)].map(([item, amount]) => ({ item, amount })),
    otherWorlds: [...new Set(plan.worlds)].filter((world) => !worlds.includes(world) && !ended.has(world)),
  }
}

/** What the selected operations have withdrawn, and what others have taken of the selected deposits. */
async function lootOf(
  node: MeshNode,
  rows: readonly ReportedRow[],
  selection: Selection,
  limit: Limit,
): Promise<{ loot: Loot[]; isWhole: boolean }> {
  const { by, loose } = selection
  const loot: Loot[] = []
  let searches = 0
  for (const row of rows) {
    const { change, item, sinceMs } = row
    let takers = row.takers ?? []
    if (change > 0n && by !== undefined) takers = [{ by, amount: change }]
    else if (change > 0n && ++searches <= MAX_ROWS_TRACED)
      takers = await takersOf(node, row, selection, limit)
    loot.push(...takers.map((taker) => ({ ...taker, loose, item, sinceMs })))
  }
  return { loot, isWhole: searches <= MAX_ROWS_TRACED }
}

/** The selected actor is left out, since the plan has already subtracted its withdrawals. */
async function takersOf(
  node: MeshNode,
  { item, storage, world }: Outcome,
  { by: actor, loose, sinceMs }: Selection,
  limit: Limit,
) {
  const isSelected = (by: string | undefined) =>
    actor !== undefined &&
    passes({ type: 'withdraw', timeMs: sinceMs, storage, item, by }, { by: actor, loose })
  const { signal, timeoutMs } = limit
  const { sums } = await node.ledger.sums({
    storage,
    world: world ?? null,
    sinceMs,
    groupBy: ['player'],
    limit: 100_000,
    timeoutMs,
    ...(signal && { signal }),
  })
  return sums
    .filter((sum) => sum.item === item && sum.withdrawn > 0n)
    .filter(({ by }) => !by?.startsWith(ROLLBACK_BY) && !isSelected(by))
    .map(({ by, withdrawn }) => ({ by, amount: withdrawn }))
    .sort((left, right) => Number(right.amount - left.amount))
    .slice(0, TAKERS_SHOWN)
}
