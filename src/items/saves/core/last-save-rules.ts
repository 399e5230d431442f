/** A last save that has failed for longer than `callbackTimeoutMs`, and who has asked for it. */
export interface FailingLastSave {
  /** Whether the store is unavailable. Otherwise it has rejected the write, and may do so for good. */
  readonly isOutage: boolean
  readonly mayBeTakenOver: boolean
  /** Whether a login on this server has asked for the save since the previous attempt began. */
  readonly isWantedHere: boolean
  /** The same for another server, which has therefore just read the store. */
  readonly isWantedElsewhere: boolean
  /** Whether other servers have been asking for longer than a store needs to recover. */
  readonly isLongWantedElsewhere: boolean
}

/**
 * Whether a session gives its last save up, so that the player can go on from the stored one. It never does while nobody asks.
 * A save that may be taken over need not be given up for another server, whose swap is the best proof that the store works there.
 */
export function givesUpLastSave(save: FailingLastSave): boolean {
  const isAwaitedElsewhere = save.isWantedElsewhere && !save.mayBeTakenOver
  return save.isOutage
    ? isAwaitedElsewhere && save.isLongWantedElsewhere
    : isAwaitedElsewhere || save.isWantedHere
}
