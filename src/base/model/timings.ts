/**
 * The timings that depend on each other. Each is derived where it can be, and test/base/model/timings.test.ts holds the
 * inequalities that remain. A timing that stands alone belongs next to its use.
 */

// Silence between servers.

/** The options of the failure detector. */
export interface DetectorTimings {
  readonly heartbeatIntervalMs: number
  readonly acceptablePauseMs: number
}

/** The silence that the failure detector takes for normal. It suspects a server soon after. */
function normalSilenceMs({ acceptablePauseMs, heartbeatIntervalMs }: DetectorTimings): number {
  return heartbeatIntervalMs + acceptablePauseMs
}

/** The least silence after which a link is closed. */
export const SILENT_LINK_FLOOR_MS = 30_000

/** When a silent link is closed. Its end makes the detector suspect the peer at once, so it must outlast every acceptable pause. */
export function silentLinkMs(detector: DetectorTimings): number {
  return Math.max(SILENT_LINK_FLOOR_MS, 2 * normalSilenceMs(detector) + 2 * detector.heartbeatIntervalMs)
}

/** A peer that has been silent for longer has missed a heartbeat, and may have played unheard. */
export function unsteadyAfterMs({ heartbeatIntervalMs }: DetectorTimings): number {
  return 2 * heartbeatIntervalMs
}

/** The name of a server without a disk is free again once its former process counts as dead, which is within this time. */
export function nameFreedMs(detector: DetectorTimings): number {
  return Math.max(15_000, 5 * normalSilenceMs(detector))
}

// A start.

/** How long a server waits for writes that it has lost to come back. Its peers take `rejoinGraceMs` to report them. */
export function lostWritesPatienceMs(rejoinGraceMs: number): number {
  return 2 * rejoinGraceMs
}

// Beats.

/** How long a busy node's own write waits for its beat. The beat then also takes the moves of the next tick, which comes after 50 ms in most games. */
export const BEAT_OF_OWN_WRITES_MS = 60
/** How long other work waits, such as a busy peer's delta. It spans two ticks, so that on a busy node it needs no beat of its own. */
export const BEAT_OF_OTHERS_MS = 110

// Rights.

/** An unanswered request for rights is considered lost after this time, and may then be repeated. */
export const BORROW_TIMEOUT_MS = 2_000
/**
 * How long the undo of a save's moves waits for rights before it turns the rest into corrections. A player is waiting, but one
 * lost request must not decide it.
 */
export const UNDO_BORROW_MS = BORROW_TIMEOUT_MS + 1_000

/** How long a stopping server undoes the moves that it may never be asked about. One undo may have to wait for another's items. */
export const UNDO_AT_STOP_MS = 2 * UNDO_BORROW_MS

// A server that stays away.

/** The take-over that `PLAYER_OPTIONS` recommends after a known crash, and after a silence. */
export const TAKE_OVER_AFTER_MS = 2_000
export const TAKE_OVER_SILENT_AFTER_MS = 60_000
/** The default silence before a disposable server is retired. A server that only lags must first have had its time to keep its saves. */
export const RETIRE_AFTER_MS = 2 * TAKE_OVER_SILENT_AFTER_MS

/** How long the group keeps what a silent server holds. Another server can take over only after that time. */
export const DEFAULT_LEASE_TTL_MS = 10_000

// A stop.

/** The default time for the last saves, in which a departure also reconciles stranded ones. The limits below count from its end. */
export const LAST_SAVES_MS = 10_000
/** The time for a peer's first answer and a change of incarnation, for which a server that has just started waits besides `rejoinGraceMs`. */
export const NUMBERING_MS = 2_000
/** How long a stop hands rights over, and waits for their receivers. */
export const HAND_OVER_MS = 5_000
/** When a stop gives up packing storages. */
export const PACK_AT_STOP_MS = 15_000
/** When a supervised node that has not stopped kills itself, which its journal makes safe. The difference is for the last snapshot. */
export const SUPERVISED_STOP_MS = PACK_AT_STOP_MS + 5_000
/** How long a stopping server waits for its last messages to leave. */
export const CLOSE_LINKS_MS = 1_500
/** How long a stopping server goes on offering its last writes to a backend. */
export const LAST_OFFER_MS = 2_000
/** A call of a backend that takes longer counts as failed, since its session may have died silently. That includes the call which closes it. */
export const BACKEND_CALL_MS = 10_000
/** How long a stopping server waits for the subscribers that have a name. */
export const LAST_EVENTS_MS = 1_000
/** How long `silo-mesh/server` waits for its pool, which ends only once its connections do. Those of a database that hangs never would. */
export const CLOSE_STORES_MS = 2_000
/** The time that the manual gives for a stop while the Raft group and the backends answer. */
export const STOP_GRACE_MS = 30_000

// A departure, which also takes the last saves, the undo, the hand-over and the closing of links from a stop.

/** How long a departure waits to hear of the Raft group, then for its majority, and at least for the write that records it. */
export const DEPARTURE_QUORUM_MS = 5_000
/** How long other servers get to confirm that they hold its worlds, and later all of its writes. */
export const DEPARTURE_HELD_MS = 10_000
/** How long it waits for a newly linked peer to announce its replica. */
export const MEET_RECEIVERS_MS = 2_000
/** How long it waits for its debts to be covered. */
export const SETTLE_BEFORE_LEAVING_MS = 2_000
/** How long a hand-over waits for the other keepers once one has acknowledged a write. */
export const LAST_KEEPER_MS = 500
/** How long a keeper gets to confirm the last lines of its ledger. */
export const LAST_LINES_MS = 5_000
/** The least time that it waits to be removed from the voters. */
export const GIVE_UP_VOTE_MS = 10_000
/** The limit for its writes, its vote and its record together. Each gets the time that the earlier ones leave, since peers may still be merging the handed rights. */
export const LEAVE_GROUP_MS = DEPARTURE_HELD_MS + GIVE_UP_VOTE_MS + DEPARTURE_QUORUM_MS

/** The longest that each step of a departure waits for a store or a peer, in their order. */
export const DEPARTURE_STEPS_MS = {
  askMajority: 2 * DEPARTURE_QUORUM_MS,
  lastSaves: LAST_SAVES_MS,
  undo: UNDO_AT_STOP_MS + UNDO_BORROW_MS,
  worlds: DEPARTURE_HELD_MS,
  // A grant that is under way gets half of the lease's time, and the revocation a third.
  lease: Math.ceil((DEFAULT_LEASE_TTL_MS / 2 + DEFAULT_LEASE_TTL_MS / 3) / 1_000) * 1_000,
  rights: MEET_RECEIVERS_MS + SETTLE_BEFORE_LEAVING_MS + HAND_OVER_MS + LAST_KEEPER_MS + HAND_OVER_MS,
  ledger: LAST_LINES_MS,
  group: LEAVE_GROUP_MS,
  connections: CLOSE_LINKS_MS + LAST_OFFER_MS + BACKEND_CALL_MS + LAST_EVENTS_MS + CLOSE_STORES_MS,
} as const
/** The time that the manual and the files in `deploy` allow for a departure. What its steps leave is for the last snapshot. */
export const DEPARTURE_GRACE_MS = 120_000
