import { assertInvariant } from '../../../base/model/errors.js'
import type { ReplicaId } from '../../../base/model/identity.js'
import type { Row } from './piece.js'
import type { EarlierPlan, Reach, Selection } from './planner.js'

/** The most rows of a rollback that are written atomically. */
export const MAX_ROWS_AT_ONCE = 64
/** Stands for the shared storages in a list of worlds. */
export const SHARED = ''
/** For so long after the end of its range, a command with the same names retries the items that were gone. */
const REPEATED_WITHIN_MS = 24 * 60 * 60 * 1000

/** The part of a rollback that never changes. */
export interface Plan extends Reach {
  readonly madeAtMs: number
  /** The world of each batch of rows. */
  readonly worlds: readonly string[]
  /** Set if it has left out skipped operations, those of a server that was away, or storages that did not fit. */
  readonly isPartial?: boolean
  /** The storage that gets the items which it would otherwise destroy. */
  readonly into?: string
}

/** The part of a rollback that changes. */
export interface PlanState {
  readonly madeAtMs: number
  /** Set once the rollback is to be reversed itself. */
  readonly isUndone: boolean
  /** The worlds in which a run has ended: 'short' if items were gone, and otherwise 'done'. */
  readonly ended: readonly (readonly [world: string, how: 'done' | 'short'])[]
  /** The replicas that have begun a run, and whose writes may not have reached a majority. */
  readonly actors: readonly { readonly replica: ReplicaId; readonly worlds: readonly string[] }[]
  /** Set if the strong keys have lost a part of this state, so that any replica may be among the actors. */
  readonly wasLost?: boolean
  /** Set once later plans have covered all that a partial one left out. */
  readonly isSupplemented?: boolean
}

/**
 * Reconciles the listed state of a rollback with the records beside the items. A Raft recovery or a restore can set either
 * of them back without the other.
 */
export function reconciled(
  listed: PlanState | undefined,
  madeAtMs: number,
  hasUndoBegun: boolean,
): PlanState {
  if (!listed || (hasUndoBegun && !listed.isUndone))
    return { madeAtMs, isUndone: hasUndoBegun, ended: [], actors: [], wasLost: true }
  return listed.isUndone && !hasUndoBegun ? { ...listed, ended: [] } : listed
}

/** A row with what remains to be done about it. */
export interface Step extends Row {
  /** The change that earlier runs have made. */
  readonly done: bigint
}

/**
 * Why a step cannot be made in full: the storage no longer holds the items, their rights are out of reach, this server does
 * not host the world, or the mesh has forgotten the data of a large item.
 */
export type Obstacle = 'gone' | 'rights' | 'world' | 'data'

export interface Outcome extends Step {
  /** How many items of the change are not moved. */
  readonly short: bigint
  readonly obstacle: Obstacle | undefined
}

/** Divides rows into batches that each lie in one world. A salvage row stays with its take. */
export function batchesOf(rows: readonly Row[]): Row[][] {
  const batches: Row[][] = []
  const open = new Map<string | undefined, Row[]>()
  for (const [index, row] of rows.entries()) {
    const batch = open.get(row.world)
    const length = rows[index + 1]?.paidFirst === undefined ? 1 : 2
    if (batch && batch.length + length <= MAX_ROWS_AT_ONCE) batch.push(row)
    else {
      batches.push([row])
      open.set(row.world, batches.at(-1)!)
    }
  }
  return batches
}

/** An undo is the same work with every target at zero, so it reverses exactly what was done. */
export function stepsOf(
  rows: readonly Row[],
  runs: readonly (readonly bigint[])[],
  isUndone: boolean,
): Step[] {
  return rows.map((row, index) => {
    const done = runs.reduce((sum, changes) => sum + changes[index]!, 0n)
    const [least, most] = row.change < 0n ? [row.change, 0n] : [0n, row.change]
    assertInvariant(least <= done && done <= most, 'G3', 'the runs of a rollback must stay within its plan')
    return { ...row, done, change: (isUndone ? 0n : row.change) - done }
  })
}

/** The change that is made despite the obstacle. */
export function madeOf({ change, short }: Outcome): bigint {
  return change < 0n ? change + short : change - short
}

/** For each item that the steps give back, how many more a rollback gives than it takes. */
export function createdBy(outcomes: readonly Outcome[], isUndone: boolean): Map<string, bigint> {
  const net = new Map<string, bigint>()
  const given = new Set<string>()
  for (const outcome of outcomes) {
    const { change, done, item, obstacle } = outcome
    // Another server makes the other half of a move between worlds.
    const made = obstacle === 'world' ? change : madeOf(outcome)
    net.set(item, (net.get(item) ?? 0n) + made + (isUndone ? 0n : done))
    if (made > 0n) given.add(item)
  }
  return new Map([...net].filter(([item, amount]) => amount > 0n && given.has(item)))
}

/** For each item that the steps take, how many more a rollback takes than it gives. */
export function destroyedBy(outcomes: readonly Outcome[], isUndone: boolean): Map<string, bigint> {
  const mirrored = outcomes.map((outcome) => ({ ...outcome, change: -outcome.change, done: -outcome.done }))
  return createdBy(mirrored, isUndone)
}

/** Whether the range of a rollback has operations that are still to be planned. */
export function needsSupplement(
  { isPartial = false }: Plan,
  { isSupplemented, isUndone }: PlanState,
): boolean {
  return isPartial && !isSupplemented && !isUndone
}

export type Progress = 'unfinished' | 'short' | 'done'

/** How far a rollback has got in all of its worlds. */
export function progressOf(plan: Plan, state: PlanState): Progress {
  const { worlds } = plan
  const how = new Map(state.ended)
  if (needsSupplement(plan, state) || worlds.some((world) => !how.has(world))) return 'unfinished'
  return worlds.some((world) => how.get(world) === 'short') ? 'short' : 'done'
}

/** How much of a rollback's effect remains. */
export function effectOf(plan: Plan, state: PlanState): EarlierPlan['effect'] {
  if (!state.isUndone) return 'standing'
  return progressOf(plan, state) === 'done' ? 'undone' : 'partly-undone'
}

/**
 * Whether a command repeats the one that made a plan. A relative time has moved on by then, so an unfinished plan is
 * recognised by its names alone. Items that were gone are tried again only if the time ranges are close.
 */
export function isResumedBy(asked: Selection, plan: Plan, state: PlanState): boolean {
  const { by, item, sinceMs, storage, untilMs, world } = plan.selection
  if (state.isUndone || by !== asked.by || item !== asked.item || storage !== asked.storage) return false
  if (world !== asked.world) return false
  const progress = progressOf(plan, state)
  return (
    progress === 'unfinished' ||
    (progress === 'short' && asked.sinceMs < untilMs + REPEATED_WITHIN_MS && sinceMs < asked.untilMs)
  )
}

/** How a complete run has ended in its worlds. One where rights were out of reach stays unfinished. */
export function endsOf(worlds: readonly string[], outcomes: readonly Outcome[]): PlanState['ended'] {
  const blocked = outcomes.filter(({ obstacle }) => obstacle !== undefined)
  return worlds.flatMap((world) => {
    const here = blocked.filter((outcome) => (outcome.world ?? SHARED) === world)
    if (here.some(({ obstacle }) => obstacle === 'rights')) return []
    return [[world, here.length > 0 ? 'short' : 'done'] as const]
  })
}
