/** Says what a reading of the mesh's ledgers lacks. Searches, sums, a player's page, restores and rollbacks all go by this. */
import { isoTime } from '../../base/util/time-text.js'
import type { LedgerPeriod } from './server-history.js'

/** What one server contributed to a search of all ledgers. */
export interface LedgerSource {
  /** Name of the server. */
  readonly serverId: string
  /**
   * - 'answered': its newest matching lines are included.
   * - 'truncated': its answer was too large, so older lines or the smallest sums are left out.
   * - 'no-ledger': it keeps no ledger.
   * - 'unreachable': this server has no link to it.
   * - 'silent': it did not answer in time, cannot read its ledger, or runs a version that does not know the question.
   * - 'gone': it has left or was retired. It is listed only if it has lines, or may have had some, in the time range.
   */
  readonly state: 'answered' | 'truncated' | 'no-ledger' | 'unreachable' | 'silent' | 'gone'
  /** Set if it is 'silent' because it cannot read its ledger: the error that it has met. */
  readonly error?: string
  /**
   * Set if it has not answered because it has stopped with a standing report: the time at which its ledger ends. The search then
   * lacks only what the other fields name.
   */
  readonly stoppedAtMs?: number
  /** The keepers from whose copies some of its lines come, or those of an earlier server of that name. */
  readonly copiedBy?: readonly string[]
  /** The periods within the search of which neither its ledger nor a copy is known to have all lines. */
  readonly missing?: readonly LedgerPeriod[]
  /** Set if those copies lack the lines of its machines, which are never copied. */
  readonly lacksMachines?: boolean
  /** The worlds of which those copies lack lines, because no keeper that has answered hosted them all the time. */
  readonly lacksWorlds?: readonly string[]
  /**
   * Set if the search reaches back further than its ledger: the time before which it has removed its lines. In a search by scope,
   * the lines of earlier versions count as removed.
   */
  readonly keptSinceMs?: number
}

/** Something that a search of all ledgers lacks. */
export interface LedgerShortfall {
  /** Name of the server whose lines it lacks. */
  readonly serverId: string
  /**
   * - 'away': the server has not answered, or cannot read its ledger. A later search may find these lines.
   * - 'no-ledger', 'truncated': as in `LedgerSource.state`.
   * - 'removed': the server has removed these lines for their age.
   * - 'lost': the lines of a server that is gone, or whose directory was replaced, may have reached no keeper.
   * - 'machines', 'worlds': the copies lack the lines of machines, or lines of worlds that no keeper hosted all the time.
   */
  readonly cause: 'away' | 'no-ledger' | 'truncated' | 'removed' | 'lost' | 'machines' | 'worlds'
  /** The time of which lines may be missing, by that server's clock. Undefined if that may be any time. */
  readonly period?: LedgerPeriod
  /** Says all of this in a sentence that begins with the server's name. */
  readonly message: string
}

export function isAway({ state }: Pick<LedgerSource, 'state'>): boolean {
  return state === 'unreachable' || state === 'silent'
}

export function shortfallsOf(source: LedgerSource): LedgerShortfall[] {
  const { keptSinceMs, lacksMachines, lacksWorlds, missing, serverId, state, stoppedAtMs } = source
  const shortfalls: LedgerShortfall[] = []
  const add = (cause: LedgerShortfall['cause'], text: string, period?: LedgerPeriod) =>
    shortfalls.push({ serverId, cause, ...(period && { period }), message: `${serverId} ${text}` })
  if (state === 'no-ledger') add(state, whyUnanswered(source))
  if (state === 'truncated') add(state, 'has more than fits into its answer: narrow the search')
  if (isAway(source)) {
    // A standing report says where the ledger ends, so the copies may be known to have all of it.
    const periods = missing ?? (stoppedAtMs === undefined ? [undefined] : [])
    for (const period of periods)
      add('away', `${whyUnanswered(source)}, so its lines ${whatIsLeft(source, period)}`, period)
  } else {
    const what = state === 'gone' ? 'is gone, and its lines may be missing' : 'may have written further lines'
    for (const period of missing ?? []) add('lost', `${what} ${describePeriod(period)}`, period)
  }
  if (keptSinceMs !== undefined)
    add('removed', `has removed lines from before ${isoTime(keptSinceMs)}`, {
      sinceMs: 0,
      untilMs: keptSinceMs,
    })
  if (lacksMachines) add('machines', 'had machines, whose lines are not copied')
  if (lacksWorlds)
    add('worlds', `wrote in worlds of which no keeper has all lines: ${lacksWorlds.join(', ')}`)
  return shortfalls
}

/** Continues the name of a member that has supplied no lines itself. */
export function whyUnanswered({
  error,
  state,
  stoppedAtMs,
}: Pick<LedgerSource, 'error' | 'state' | 'stoppedAtMs'>): string {
  if (error !== undefined) return `cannot read its ledger (${error})`
  if (state === 'no-ledger') return 'keeps no ledger'
  if (stoppedAtMs !== undefined) return `has been stopped since ${isoTime(stoppedAtMs)}`
  return state === 'unreachable'
    ? 'did not answer: this server cannot reach it'
    : 'did not answer in time (see --timeout-ms)'
}

function whatIsLeft({ copiedBy }: LedgerSource, period: LedgerPeriod | undefined): string {
  const when = period ? ` ${describePeriod(period)}` : ''
  if (!copiedBy) return `are missing${when}`
  return `come from the copy on ${copiedBy.join(', ')}${period ? `, and may be missing${when}` : ''}`
}

function describePeriod({ sinceMs, untilMs }: LedgerPeriod): string {
  if (!untilMs) return `since ${isoTime(sinceMs)}`
  return sinceMs === 0 ? `before ${isoTime(untilMs)}` : `from ${isoTime(sinceMs)} until ${isoTime(untilMs)}`
}
