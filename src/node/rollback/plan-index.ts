import { ConflictError, OverloadedError } from '../../base/model/errors.js'
import type { StrongKeys, StrongOptions } from '../../consensus/group/strong-keys.js'
import type { PlanState } from './core/plan.js'

/** The most rollbacks that a mesh remembers. It refuses another until the oldest is a year old. */
export const MAX_ROLLBACKS = 4_096
/** How far back a rollback reaches, and so how long its plan matters. The records of the plan last a day longer. */
export const ROLLBACK_REACH_MS = 365 * 24 * 60 * 60 * 1000

const PREFIX = 'rollback/'
/** Put with every change, so that one comparison notices them all. */
const GUARD = 'rollbacks'
/** Fewer than the operations that a transaction may have. */
const REMOVED_AT_ONCE = 100

/**
 * The list of rollbacks in the strong keys, as of one moment. A rollback exists once it is listed here, so two servers can
 * never each hold a plan that the other does not know.
 */
export class PlanIndex {
  /** The recorded rollbacks, which expire after a year. Beyond `MAX_ROLLBACKS`, another one is refused. */
  readonly states = new Map<string, PlanState>()
  private readonly expired: string[] = []
  private revision: number

  /** The caller has passed a barrier of the strong keys. */
  constructor(
    private readonly store: StrongKeys,
    nowMs: number,
  ) {
    this.revision = store.get(GUARD)?.modRevision ?? 0
    for (const { key, value } of store.list(PREFIX)) {
      const state: PlanState = JSON.parse(Buffer.from(value).toString())
      if (nowMs - state.madeAtMs > ROLLBACK_REACH_MS) this.expired.push(key)
      else this.states.set(key.slice(PREFIX.length), state)
    }
  }

  /** Differs between two indexes if a plan made under one is not valid under the other. */
  get basis(): string {
    return [...this.states].map(([id, { isUndone }]) => `${id} ${isUndone}`).join()
  }

  /** @throws ConflictError, OverloadedError, and what a write of strong keys throws */
  async put(id: string, state: PlanState, options: StrongOptions): Promise<void> {
    if (!this.states.has(id) && this.states.size >= MAX_ROLLBACKS)
      throw new OverloadedError(
        `${MAX_ROLLBACKS} rollbacks were made within a year, and no more are remembered`,
      )
    // Expired plans go only to make room, because a clock that is ahead takes all of them for expired.
    const isFull = this.states.size + this.expired.length >= MAX_ROLLBACKS
    const removed = this.expired.splice(0, isFull ? REMOVED_AT_ONCE : 0)
    const { revision, succeeded } = await this.store.transact(
      {
        comparisons: [{ key: GUARD, target: 'mod-revision', operator: '=', operand: this.revision }],
        success: [
          { kind: 'put', key: GUARD, value: new Uint8Array(), lease: 0 },
          { kind: 'put', key: PREFIX + id, value: Buffer.from(JSON.stringify(state)), lease: 0 },
          ...removed.map((key) => ({ kind: 'delete', key }) as const),
        ],
      },
      options,
    )
    if (!succeeded) throw changedMeanwhile()
    this.revision = revision
    this.states.set(id, state)
  }
}

export function changedMeanwhile(): ConflictError {
  return new ConflictError('another rollback was recorded meanwhile: repeat the command to see what remains')
}
