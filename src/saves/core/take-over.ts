/** Decides when a login may *take a save over*, which is to load it without the answer of its *owner*, the server that wrote it. */

/** How long the owner of a save that may be taken over can keep it. See `SessionOptions`. */
export interface TakeOverLimits {
  readonly takeOverAfterMs: number
  /** Undefined if a login that has used up its `timeoutMs` takes the save over in any case. */
  readonly takeOverSilentAfterMs?: number | undefined
  readonly timeoutMs: number
}

/** What a login knows about an owner that has not handed the save over. */
export interface OwnerFacts {
  /** Whether there is evidence that the session which held the inventory has ended. */
  readonly hasEnded: boolean
  /** How long this login has waited since the stored save last changed. */
  readonly waitedMs: number
  /** How long the owner has been silent, or has kept logins waiting, without storing another save. */
  readonly unresponsiveMs: number
  /** Whether the login has waited for `timeoutMs`, which is at least `takeOverAfterMs`. */
  readonly isLate: boolean
}

/**
 * The time until a login may take the save over, or 0 if it may now.
 *
 * A server that only lags keeps its world. Whatever the player has dropped or handed over there since the last save would exist
 * twice after a take-over, so such an owner gets the longer limit. The shorter one always applies as well, because a silence
 * that began before this login may be about to end.
 */
export function untilTakeOver(limits: TakeOverLimits, owner: OwnerFacts): number {
  const { takeOverAfterMs, takeOverSilentAfterMs, timeoutMs } = limits
  if (owner.isLate && takeOverSilentAfterMs === undefined) return 0
  const silentMs = Math.max(owner.unresponsiveMs, owner.waitedMs)
  const forSilenceMs = owner.hasEnded ? 0 : (takeOverSilentAfterMs ?? timeoutMs) - silentMs
  return Math.max(0, forSilenceMs, owner.isLate ? 0 : takeOverAfterMs - owner.waitedMs)
}
