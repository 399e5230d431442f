/**
 * The state machine of a *handover*, in which a server that loads a save has it reconciled.
 *
 * A save's *mark* names the server that wrote it, its *owner*, and a position in that server's undo log. The owner
 * first *fences* its session, so that it writes no more. It then undoes the moves that followed the mark, and returns
 * *corrections* for the inventory where that is impossible. A *lent* session is one that the library has opened for an
 * offline player.
 */

import { assertInvariant } from '../../base/model/errors.js'
import type { SaveCorrection, UncorrectedMove } from './save-correction.js'
import type { SaveMark } from './save-mark.js'

/** A running game in another process, by the name and the instance under which it sends its requests. */
export interface Holder {
  readonly client: string
  readonly instance: string
}

/**
 * A request to the owner of a save. Every step is idempotent, so the asker simply repeats it until it is done.
 *
 * - 'fence': end the session that wrote the mark, so that it never writes again. For a closed mark it only asks whether that is outdated.
 * - 'fence-if-unused': the same as a fence, except that a session of the scope is reported and not ended.
 * - 'reconcile': undo the operations since the mark, and return the corrections from `offset` on.
 * - 'release': a newer save contains the corrections, so the owner may free them. It is not answered.
 * - 'notice': the mark's owner sends this to all others before a lent session reads the save; see `LentNotices`.
 * - 'tallies': asks a host of worlds, and not the owner, what has followed the mark there; see `LostLogs`.
 * - 'is-played': ends nothing, and is done if the engine's session is over. Otherwise the answer is 'in-use' if its game has been heard from
 *   since an earlier such request, and 'busy' if not.
 */
export interface HandoverRequest {
  readonly step: 'fence' | 'fence-if-unused' | 'reconcile' | 'release' | 'notice' | 'tallies' | 'is-played'
  readonly mark: SaveMark
  readonly offset: number
  /** Makes a fence a *recall*, which asks this game to close the session and does not wait for that. */
  readonly holder?: Holder
  /** In the fence of a login: how long ago that began. The owner then spares the session of a newer one; see `login-order.ts`. */
  readonly loginAgeMs?: number
}

export interface Done {
  readonly status: 'done'
  readonly corrections: readonly SaveCorrection[]
  readonly hasMore: boolean
  /** The moves that the owner has undone, for the game's information. Only the last page has them. */
  readonly undone: readonly SaveCorrection[]
  /** In the answer to a recall: there is evidence that the session is over. */
  readonly hasEnded?: boolean
  /** Set if the corrections come from tallies, because the undo log is lost. A host lists the partitions for which it speaks. */
  readonly talliedIn?: readonly string[]
}

export type NotDone =
  /**
   * `detail` is a clause for an error message, and no decision depends on it. `isLent` says that only a lent session
   * uses the save.
   */
  | { readonly status: 'busy' | 'in-use'; readonly detail: string; readonly isLent?: true }
  /** `isOutdated`: the owner has stored a later save, whereas otherwise it has merely lost its undo log. */
  | { readonly status: 'unverifiable'; readonly detail: string; readonly isOutdated?: boolean }
  /** The owner has had a later session, which the asker's fence did not cover. */
  | { readonly status: 'unfenced' }
  /** The session is of a newer login than one of that age, and goes on. */
  | { readonly status: 'overtaken'; readonly loginAgeMs: number }

/** 'departed': the server was retired or has left for good. 'unknown': this server has never heard of it. */
export type Membership = 'member' | 'departed' | 'unknown'

/** What became of a request. */
export type Reply = Done | NotDone | { readonly status: 'silent'; readonly membership: Membership }

/** Why the last request brought no progress. */
export interface Obstacle {
  readonly reason: 'busy' | 'in-use' | 'unreachable' | 'unknown'
  readonly detail: string
  readonly isLent?: true
}

export interface PendingHandover {
  readonly state: 'fencing' | 'reconciling'
  readonly mark: SaveMark
  readonly firstStep: 'fence' | 'fence-if-unused'
  /** The pages that have arrived so far. */
  readonly corrections: readonly SaveCorrection[]
  /** Whether those pages came from tallies. */
  readonly isTallied?: true
  readonly obstacle?: Obstacle
}

export type FinishedHandover =
  | {
      readonly state: 'reconciled'
      readonly mark: SaveMark
      readonly corrections: readonly SaveCorrection[]
      readonly undone: readonly SaveCorrection[]
      /** The owner had lost its undo log, so it has undone nothing. */
      readonly isTallied?: true
      /** Set if the corrections come from the ledgers, because a failover has lost the later saves. */
      readonly uncorrected?: readonly UncorrectedMove[]
      /** Set if that failover has lost all saves of a new player. `mark` is then the first of them. */
      readonly isAnew?: true
    }
  /** The moves that followed the mark can never be determined. */
  | {
      readonly state: 'unverifiable' | 'owner-retired'
      readonly mark: SaveMark
      readonly detail: string
      /** The save is known to be an older copy. */
      readonly isOutdated?: boolean | undefined
    }

/** The requesting server's state for one mark, which is either the stored save's own or one that it has kept from a take-over. */
export type Handover = PendingHandover | FinishedHandover

const NO_ANSWER_OBSTACLES: Readonly<Record<Exclude<Membership, 'departed'>, Obstacle>> = {
  member: { reason: 'unreachable', detail: 'it is down or cut off' },
  unknown: { reason: 'unknown', detail: 'this server has not heard of it' },
}

export function beginHandover(
  mark: SaveMark,
  firstStep: 'fence' | 'fence-if-unused' = 'fence',
): PendingHandover {
  assertInvariant(!mark.isClean, 'U2', 'a save that was closed cleanly needs no handover')
  return { state: 'fencing', mark, firstStep, corrections: [] }
}

export function isPending(handover: Handover): handover is PendingHandover {
  return handover.state === 'fencing' || handover.state === 'reconciling'
}

export function correctionsOf(handover: FinishedHandover | undefined): readonly SaveCorrection[] {
  return handover?.state === 'reconciled' ? handover.corrections : []
}

export function isOfOutdatedSave(handover: FinishedHandover): boolean {
  return handover.state !== 'reconciled' && handover.isOutdated === true
}

export function nextRequest({ corrections, firstStep, mark, state }: PendingHandover): HandoverRequest {
  return { step: state === 'fencing' ? firstStep : 'reconcile', mark, offset: corrections.length }
}

export function afterReply(handover: PendingHandover, reply: Reply): Handover {
  const { firstStep, mark } = handover
  switch (reply.status) {
    case 'done': {
      // The owner has lost its log between two pages, and the tallies have another order.
      if (handover.corrections.length > 0 && Boolean(handover.isTallied) !== Boolean(reply.talliedIn))
        return { state: 'reconciling', mark, firstStep, corrections: [] }
      const pages = {
        corrections: [...handover.corrections, ...reply.corrections],
        ...(reply.talliedIn && { isTallied: true as const }),
      }
      return handover.state === 'fencing' || reply.hasMore
        ? { state: 'reconciling', mark, firstStep, ...pages }
        : { state: 'reconciled', mark, undone: reply.undone, ...pages }
    }
    case 'busy':
    case 'in-use':
      return {
        ...handover,
        obstacle: { reason: reply.status, detail: reply.detail, ...(reply.isLent && { isLent: true }) },
      }
    case 'unfenced':
      return {
        ...beginHandover(mark, firstStep),
        obstacle: { reason: 'busy', detail: 'it has opened the save again' },
      }
    case 'overtaken':
      return { ...handover, obstacle: { reason: 'busy', detail: 'it has the session of a later login' } }
    case 'unverifiable':
      return { state: 'unverifiable', mark, detail: reply.detail, isOutdated: reply.isOutdated }
    case 'silent':
      return reply.membership === 'departed'
        ? { state: 'owner-retired', mark, detail: 'it is retired' }
        : { ...handover, obstacle: NO_ANSWER_OBSTACLES[reply.membership] }
  }
}

/** The situation of a login whose handover has met an obstacle. */
export interface LoginWait {
  /** Whether the login has used up its `timeoutMs`. */
  readonly isLate: boolean
  /**
   * The time until the login may load the save without the owner's answer. It is infinite if the save does not allow a
   * take-over.
   */
  readonly untilTakeOverMs: number
  /** Whether the game has named this save in `accept`, or an operator has accepted it. */
  readonly isAccepted: boolean
}

export function judgeWait(
  obstacle: Obstacle,
  waiting: LoginWait,
): 'wait' | 'take-over' | 'accept' | 'give-up' {
  if (waiting.untilTakeOverMs < 1) return 'take-over'
  if (!waiting.isLate) return 'wait'
  // The save may come from a mesh that no longer exists, where there is no server to retire.
  return obstacle.reason === 'unknown' && waiting.isAccepted ? 'accept' : 'give-up'
}
