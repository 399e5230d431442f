/**
 * Receives a node's protocol events, for checkers, metrics and dashboards. Pass one as `Environment.probe`; each
 * method that it defines is called for the event of that name. Events without a listener are never constructed, and
 * a single deposit, read or backed withdrawal reports nothing.
 *
 * Listeners are called synchronously between two steps of a protocol. They must not throw, call the node or modify
 * their argument. For a node's state rather than its actions, see `inspect(node)`.
 */
export type Probe = { readonly [Name in ProbeEventName]?: (event: ProbeEvents[Name]) => void }

/** What a probe may listen to. */
export type ProbeEventName = keyof ProbeEvents

/**
 * Event name → what is reported with it. Partitions, replicas and servers are named as in `MeshNode.status()`. A peer is
 * the server at the other end of a link. Quantities are exact at any size.
 */
export interface ProbeEvents {
  /**
   * Own writes with the numbers from `from` + 1 to `to` are durable: from now on they may leave this server. `delta` is
   * the message that carries them (docs/internals/protocol.md).
   */
  writesCommitted: {
    readonly partition: string
    readonly replica: string
    readonly from: number
    readonly to: number
    readonly delta: Uint8Array
  }
  /** A delta from a peer has become part of the state. It is journalled, and not durable yet. */
  deltaMerged: {
    readonly peer: string
    readonly partition: string
    readonly replica: string
    readonly from: number
    readonly to: number
    readonly delta: Uint8Array
  }
  /** This server refused a delta because earlier writes are missing here. It reports to the peer what is missing. */
  deltaGap: {
    readonly peer: string
    readonly partition: string
    readonly replica: string
    readonly from: number
    readonly known: number
  }
  /** A peer has sent cells of a world that this server does not host. They were on their way when it was dropped here. */
  deltaUnhosted: { readonly peer: string; readonly partition: string; readonly replica: string }
  /** This server hosts a world from now on, or has dropped it. */
  hostingChanged: { readonly partition: string; readonly isHosted: boolean }
  /** All known servers hold the same cells of a former replica whose last writes were lost. */
  formerReplicaAgreed: { readonly partition: string; readonly replica: string }
  /** A replica's cells are complete up to its horizon again: the rest of a delta in several parts has arrived. */
  horizonReached: { readonly partition: string; readonly replica: string }
  /** A peer has sent its version vectors. */
  digestReceived: { readonly peer: string }
  /** A server, possibly this one, is known to hold a replica's writes durably up to `number`. */
  holdingKnown: {
    readonly server: string
    readonly partition: string
    readonly replica: string
    readonly number: number
  }
  /** Equal version vectors and unequal checksums; `peer` is this server when its own cells do not add up. */
  checksumMismatch: { readonly peer: string; readonly partition: string; readonly replica: string }
  /** The cells of a replica have been replaced by the right copy. */
  cellsRepaired: { readonly partition: string; readonly replica: string }
  /** A started server no longer waits for its peers to report what they know of its writes. */
  startupGraceOver: { readonly graceMs: number }
  /** A save that lacks an insertion is being reconciled. What is not undone of it becomes a correction. */
  insertionReconciled: { readonly scope: string; readonly isUndone: boolean }
  /** An outdated save gets its corrections. `left` sums the deposits that it does not hold, less the takes that it lacks. */
  outdatedSaveCorrected: { readonly scope: string; readonly left: bigint }

  /**
   * This server published a replica's running time, usually its own, which expires that replica's old cells
   * everywhere.
   */
  runningTimeWritten: { readonly partition: string; readonly replica: string; readonly timeMs: number }
  /** The time that shared state uses was wrong here by `byMs`, compared with the linked servers. */
  timeCorrected: { readonly byMs: number }

  /** This server began to reclaim the cells of its former replicas up to `last`. */
  foldBegun: { readonly partition: string; readonly last: string }
  /** Every known server holds the fold, which ends with the write `doneAt`: the former replicas are dropped. */
  foldReleased: { readonly partition: string; readonly last: string; readonly doneAt: number }
  /** A write of the ledger has failed, or a save has given up waiting for its lines. No save waits until the next write succeeds. */
  ledgerStalled: { readonly waitingBytes: number }
  /** The mark of a checkpoint or a save was appended to the journal at `position`, and is not durable yet. */
  markBegun: { readonly mark: string; readonly position: number }
  /** The journal was replaced by a snapshot of that size and what follows it. */
  journalSnapshotWritten: { readonly bytes: number }
  /** A new server begins to copy the packs of a peer. */
  copyBegun: { readonly peer: string }
  /** It has checked them, and begins to install them. */
  copyInstalling: { readonly peer: string }
  /** A new server's attempt to copy the packs of a peer has ended. */
  packsCopied: {
    readonly peer: string
    readonly outcome: 'installed' | 'interrupted' | 'refused'
    readonly problem?: string
  }
  /** It has given copying up because of an error of its own, such as that of a disk. */
  copyFailed: { readonly error: unknown }
  /** A server that stops has begun to pack its storages. */
  packingAtStop: { readonly partition: string }
  /** A partition reads a new pack of dormant storages, which no snapshot names yet. Its cells lie within `cellBytes`. */
  storagesPacked: {
    readonly partition: string
    readonly file: string
    /** How many packs the stack now has, and how many older ones the new one has taken in. */
    readonly packs: number
    readonly merged: number
    readonly cellBytes: readonly [from: number, to: number]
  }

  /** A message of a link, by its type in docs/internals/protocol.md. */
  messageReceived: { readonly peer: string; readonly type: number; readonly bytes: number }

  /** A message that other servers have routed here. */
  routedReceived: { readonly sender: string; readonly type: number }

  /** This server asks the donor to raise its cumulative grant to `target`. */
  rightsRequested: {
    readonly partition: string
    readonly storage: string
    readonly item: string
    readonly donor: string
    readonly receiver: string
    readonly target: number | bigint
    /** To settle what is owed or waited for now, or to have rights at hand later. */
    readonly purpose: 'debt' | 'claim' | 'reserve'
  }
  /** This server, the donor, grants `granted` in answer to a request for `wanted`. 0 is a refusal. */
  rightsAnswered: {
    readonly partition: string
    readonly storage: string
    readonly item: string
    readonly donor: string
    readonly receiver: string
    readonly wanted: number | bigint
    readonly granted: number | bigint
  }
  /**
   * This server, the donor, raised its cumulative grant to `total` without being asked, because it is leaving, the
   * items are in transit to the receiver, or the receiver is their keeper.
   */
  rightsHandedOver: {
    /** Why a server that stays a member has given them to a keeper. */
    readonly cause?: 'idle' | 'absence' | undefined
    readonly partition: string
    readonly storage: string
    readonly item: string
    readonly donor: string
    readonly receiver: string
    readonly total: number | bigint
  }
  /** This server has stopped giving its rights away, before it leaves or drops a world. */
  handOverEnded: {
    /** The partitions in which a linked server could receive rights. */
    readonly partitions: readonly string[]
    /** Nothing is left here, and the receivers hold what they got. */
    readonly isGiven: boolean
    /** Whether the hand-over timed out. */
    readonly isLate: boolean
  }
  /** The donor has answered that its cumulative grant to this server is `total`. */
  rightsReceived: {
    readonly partition: string
    readonly storage: string
    readonly item: string
    readonly donor: string
    readonly receiver: string
    readonly total: number | bigint
  }
  /** A provisional withdrawal is about to be brought into another state, by this server. */
  withdrawalDecided: {
    readonly partition: string
    readonly id: string
    /** The replica that made the withdrawal. */
    readonly replica: string
    readonly storage: string
    readonly item: string
    readonly before: string
    readonly after: string
  }
  /**
   * A transfer has moved items on this server. `half` is 'taken' for a move into transit, and 'put' for a delivery
   * from it.
   */
  itemsMoved: {
    readonly transferId: string
    readonly source: string
    readonly sourceWorld?: string | undefined
    readonly target: string
    readonly targetWorld?: string | undefined
    readonly half?: 'taken' | 'put' | undefined
    readonly item: string
    readonly amount: number
  }

  /**
   * This server takes part in the Raft group as `member`, or waits for the group to add it. `decidesAlone`: the server
   * votes because of what its disk says, in a very small group. No other member of such a group could detect that the
   * disk is an older copy.
   */
  memberStarted: {
    readonly server: string
    readonly member: string
    readonly entry: 'rejoin' | 'found' | 'recover' | 'move'
    readonly decidesAlone: boolean
  }
  /** This member has stopped although its server runs on. */
  memberStopped: { readonly error: unknown }
  /** This member leads its group in `term`. */
  leaderElected: { readonly group: string; readonly term: number; readonly leader: string }
  /**
   * This member sent a Raft message. `refuses` is set if it denies a vote or a pre-vote, or rejects entries that do
   * not match the log.
   */
  raftMessageSent: { readonly type: string; readonly to: string; readonly refuses: boolean }
  /** A committed command was applied: its bytes in the log, and what the state machine answered. */
  commandApplied: {
    readonly group: string
    readonly index: number
    readonly command: Uint8Array
    readonly result: object
  }
  /** This member writes entries to its log, after an entry of `previousTerm`. */
  logAppended: {
    readonly group: string
    readonly previousTerm: number
    readonly entries: readonly {
      readonly index: number
      readonly term: number
      readonly kind: string
      readonly data?: Uint8Array
    }[]
  }
  /** Entries from `from` on were replaced by those of another leader. */
  logTruncated: { readonly from: number }
  /** The log up to `index` was replaced by a snapshot of this member. */
  logCompacted: { readonly index: number }
  /** The log was replaced by a snapshot from the leader. */
  snapshotInstalled: { readonly index: number }
  /**
   * A backend had lost strong keys, and this server restored them. The backend's log ended at `last`, and this
   * server's at `known`.
   */
  storeWentBack: { readonly last: number; readonly known: number }
  /** This server has begun a new epoch of the strong keys in a backend. */
  epochBegun: { readonly epoch: number }
  /** A row of a backend was altered or deleted by hand. This server writes it again. */
  storedRowWrong: {
    readonly partition: string
    readonly replica: string
    readonly from: number
    readonly to: number
    readonly what: 'altered' | 'missing'
  }
  /** A command in the log of a backend, or its snapshot, was altered or deleted by hand. This server replaces the log. */
  storedLogWrong: { readonly index: number | undefined }
  /** This leader proposes to end leases that nobody has renewed. */
  leasesExpired: { readonly count: number }
}
