/** A change to a loaded state that makes up for operations which could not be undone in the storages. */
export interface SaveCorrection {
  /** Positive: give so many items to the player or container. Negative: take so many away. Never 0. */
  readonly amount: bigint
  /** The canonical item key, under the item's present name. */
  readonly item: string
  /** The item's canonical text. It differs from `item` only for a large item, whose key contains a hash. */
  readonly text: string
  /** The `by` of the operations, which tells a chunk which of its containers is meant. */
  readonly by: string | undefined
  /** The id of the storage on the other side of the operations. */
  readonly storage: string
  /** The world of that storage, or undefined if all servers share it. */
  readonly world: string | undefined
}

/** A correction that an outdated save did not get: a take that it lacks, or if `amount` is negative, an insertion that it cannot pay. */
export interface UncorrectedMove extends SaveCorrection {
  /** The command with which an operator reverses the move in its storage. */
  readonly command: string
}

/** What became of the moves that followed a save on the server which wrote it. See `SessionOptions.onReconciled`. */
export interface SaveReconciliation {
  /** The server that wrote the save. */
  readonly serverId: string
  /**
   * Unless this is 'reconciled', the moves that followed the save are unknown, and their items may be doubled or lost.
   * 'outdated' means that the save was closed, and is an older copy of one that a later session has replaced.
   */
  readonly outcome: 'reconciled' | 'unverifiable' | 'owner-retired' | 'outdated'
  /**
   * The moves that were undone in the storages, summed by item. A positive amount was inserted and is the player's again,
   * and a negative one was taken and is back in its storage. The list is only for telling the player: it has at most 256
   * entries, and may lack some if that server restarted during the reconciliation.
   */
  readonly undone: readonly SaveCorrection[]
  /** The changes that were made to the inventory, or became debts, for moves that could not be undone. */
  readonly corrections: readonly SaveCorrection[]
  /**
   * Only after a failover of the store, which has lost the later saves: the moves that neither the storages nor the inventory have
   * made up for. `doctor` lists them too, so return them in only one way.
   */
  readonly uncorrected?: readonly UncorrectedMove[]
}

/** Items that a session has put into a container or taken out of it. See `SessionOptions.onInventoryChanged`. */
export interface InventoryChange {
  /** The name of the container, if the save has several. */
  readonly by: string | undefined
  /** The canonical item key. */
  readonly item: string
  /** The item's canonical text, which differs from `item` only for a large item. */
  readonly text: string
  /** Positive if the container has gained so many, and negative if it has lost them. */
  readonly amount: bigint
}
