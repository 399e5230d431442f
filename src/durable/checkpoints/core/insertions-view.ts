import type { Quantity } from '../../../state/model/rights.js'

/** An item in a storage. */
export interface InsertionPlace {
  readonly partition: string
  readonly storage: string
  readonly item: string
}

/** The unsaved insertions of all sessions in one item. */
export interface ItemInsertions extends InsertionPlace {
  sum: Quantity
  /** By the key of the session's scope, oldest first. */
  readonly byScope: Map<string, Quantity>
  /** Whether somebody has lacked these rights, and should hear when some are freed. */
  isWanted: boolean
}

/** Who lacks an unsaved insertion: a call that waits, a machine that unsaved items keep out of a full storage, or one that asks again anyway. */
export type Urgency = 'awaited' | 'blocking' | 'polled'

/** The saves that free unsaved insertions. */
export interface InsertionSaves {
  /**
   * Somebody lacks the scope's unsaved insertion, and repeats this call for as long as that lasts.
   * Returns whether the caller can count on that unsaved insertion, and so need not hasten others in its place.
   */
  hasten(scope: string, urgency: Urgency): boolean
  /** Whether the save is known to fail, so that nobody should wait for it. */
  isFailing(scope: string): boolean
}

/** What withdrawals see of the unsaved insertions that `../unsaved-insertions.ts` counts. */
export interface InsertionsView {
  /** Undefined while the node is being assembled. */
  readonly saves: InsertionSaves | undefined
  /** Most storages have no unsaved insertion, and this spares their withdrawals any further work. */
  concern(storage: string): boolean
  /** Finds an item under any of its names. */
  of(place: InsertionPlace): ItemInsertions | undefined
}

/** An unsaved insertion that stays withheld, because its save has no session and cannot be loaded. */
export interface LockedInsertion {
  readonly scope: string
  readonly cause: string
}
