import type { BatchWrite } from '../../items/storage/batch.js'
import type { Receipt } from '../../items/storage/receipt.js'
import type { MeshNode } from '../mesh-node.js'
import { RecordedWrites } from '../recorded-writes.js'
import type { Row } from './core/piece.js'
import { type Plan, SHARED } from './core/plan.js'
import { ROLLBACK_BY } from './core/planner.js'
import { ROLLBACK_REACH_MS } from './plan-index.js'

/** A longer text would be replaced by its hash. */
const RECORD_LENGTH = 1_500
/** Begins every record, so that none can equal a text that has a meaning for operation ids. */
export const PREFIX = 'rollback '
export const NAMESPACE = 'silo-mesh:rollbacks'
const DAY_MS = 24 * 60 * 60 * 1000

type StoredRow = [storage: string, item: string, change: string, sinceMs: number, paidFirst?: string]

/**
 * The records of one rollback in one partition. Its plan and rows lie in the shared partition, and the changes that each
 * run has made to a batch lie with the batch's items. A value is JSON, divided among as many records as it needs.
 */
export class PlanRecords {
  readonly writes: RecordedWrites

  constructor(
    node: MeshNode,
    private readonly id: string,
    world = SHARED,
  ) {
    this.writes = new RecordedWrites(node, NAMESPACE, world || undefined)
  }

  plan(): Plan | undefined {
    return this.read('plan')
  }

  rows(plan: Plan, batch: number): Row[] | undefined {
    const world = plan.worlds[batch] || undefined
    return this.read<StoredRow[]>(rowsName(plan, batch))?.map(
      ([storage, item, change, sinceMs, paidFirst]) => ({
        storage,
        world,
        item,
        change: BigInt(change),
        sinceMs,
        ...(paidFirst !== undefined && { paidFirst: BigInt(paidFirst) }),
      }),
    )
  }

  /** For each run that has changed something in a batch, the change of each row. */
  runs(batch: number): bigint[][] {
    const runs: bigint[][] = []
    for (;;) {
      const changes = this.read<string[]>(`run-${batch}-${runs.length}`)
      if (!changes) return runs
      runs.push(changes.map(BigInt))
    }
  }

  hasUndoBegun(): boolean {
    return this.read('undo') !== undefined
  }

  /** Notes that a listed plan is about to change items, or to change them back. */
  writeBeginning({ madeAtMs }: Plan, isUndone: boolean): void {
    const day = dayOf(madeAtMs)
    const ids = begunOn(this.writes, day)
    const records = isUndone && !this.hasUndoBegun() ? this.recordsOf('undo', true) : []
    if (!ids.includes(this.id)) records.push([begunKey(day, ids.length), PREFIX + this.id])
    if (records.length > 0) this.writes.write([], records, this.by)
  }

  writePlan(plan: Plan): void {
    for (const record of this.recordsOf('plan', plan)) this.writes.write([], [record], this.by)
  }

  writeRows(plan: Plan, batch: number, rows: readonly Row[]): void {
    const stored = rows.map(
      ({ storage, item, change, sinceMs, paidFirst }): StoredRow =>
        paidFirst === undefined
          ? [storage, item, `${change}`, sinceMs]
          : [storage, item, `${change}`, sinceMs, `${paidFirst}`],
    )
    for (const record of this.recordsOf(rowsName(plan, batch), stored))
      this.writes.write([], [record], this.by)
  }

  /** Makes the changes, and records them in the same atomic write. */
  writeRun(batch: number, changes: readonly bigint[], writes: readonly BatchWrite[]): Receipt {
    const name = `run-${batch}-${this.runs(batch).length}`
    return this.writes.write(writes, this.recordsOf(name, changes.map(String)), this.by)
  }

  private get by(): string {
    return ROLLBACK_BY + this.id
  }

  private recordsOf(name: string, value: unknown): [string, string][] {
    // Only ASCII, so that no character is cut in two.
    const text = JSON.stringify(value).replace(
      /[^ -~]/g,
      (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
    )
    return Array.from({ length: Math.ceil(text.length / RECORD_LENGTH) }, (_, part) => [
      `${this.id}/${name}/${part}`,
      PREFIX + text.slice(part * RECORD_LENGTH, (part + 1) * RECORD_LENGTH),
    ])
  }

  private read<Value>(name: string): Value | undefined {
    let text = ''
    for (let part = 0; ; part++) {
      const record = this.writes.read(`${this.id}/${name}/${part}`)
      if (record === undefined) return part === 0 ? undefined : JSON.parse(text)
      text += record.slice(PREFIX.length)
    }
  }
}

/**
 * The ids of the rollbacks that have begun within reach, even if the strong keys have lost them. Records can only be looked
 * up by name, so these are numbered within the day of their plan.
 */
export function begunRollbacks(node: MeshNode, nowMs: number): string[] {
  const writes = new RecordedWrites(node, NAMESPACE, undefined)
  const ids: string[] = []
  // Another server's clock may already be in the next day.
  for (let day = dayOf(nowMs - ROLLBACK_REACH_MS); day <= dayOf(nowMs) + 1; day++)
    ids.push(...begunOn(writes, day))
  return ids
}

/**
 * An earlier version must not find rows that it would misapply. It would put items into the storage that it has failed to take, or
 * extend the plan for one storage to its namesakes.
 */
function rowsName({ into, selection }: Plan, batch: number): string {
  if (selection.world !== undefined) return `one-storage-rows-${batch}`
  return `${into === undefined ? 'rows' : 'salvaging-rows'}-${batch}`
}

function begunOn(writes: RecordedWrites, day: number): string[] {
  const ids: string[] = []
  for (;;) {
    const record = writes.read(begunKey(day, ids.length))
    if (record === undefined) return ids
    ids.push(record.slice(PREFIX.length))
  }
}

function begunKey(day: number, number: number): string {
  return `begun/${day}/${number}`
}

export function dayOf(timeMs: number): number {
  return Math.floor(timeMs / DAY_MS)
}
