import type { Quantity } from '../../../state/model/rights.js'

/** An item in a storage. */
export interface SharePlace {
  readonly partition: string
  readonly storage: string
  readonly item: string
}

/** The shares of all sessions in one item. */
export interface ItemShares extends SharePlace {
  sum: Quantity
  /** By the key of the session's scope, oldest first. */
  readonly byScope: Map<string, Quantity>
  /** Whether somebody has lacked these rights, and should hear when some are freed. */
  isWanted: boolean
}

/** Who lacks a share: a call that waits, a machine that unsaved items keep out of a full storage, or one that asks again anyway. */
export type Urgency = 'awaited' | 'blocking' | 'polled'

/** The saves that free shares. */
export interface ShareSaves {
  /**
   * Somebody lacks the scope's share, and repeats this call for as long as that lasts.
   * Returns whether the caller can count on that share, and so need not hasten others in its place.
   */
  hasten(scope: string, urgency: Urgency): boolean
  /** Whether the save is known to fail, so that nobody should wait for it. */
  isFailing(scope: string): boolean
}

/** What withdrawals see of the shares that `../shares.ts` counts. */
export interface ShareView {
  /** Undefined while the node is being assembled. */
  readonly saves: ShareSaves | undefined
  /** Most storages have no share, and this spares their withdrawals any further work. */
  concern(storage: string): boolean
  /** Finds an item under any of its names. */
  of(place: SharePlace): ItemShares | undefined
}

/** A share that stays locked, because its save has no session and cannot be loaded. */
export interface LockedShare {
  readonly scope: string
  readonly cause: string
}
