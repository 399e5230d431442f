/**
 * A player's save lists the replicas that have opened it. The keepers' copies of ledgers can be missing, so only the save itself can
 * show that a server whose lines are lost has not had it. The next login of a save without a list begins one.
 *
 *     1 <id of the list> <server>:<replica>:<process>:<number>:<since>:<until> …
 *
 * The first word is the version of this text. Replicas and processes are named by six hexadecimal digits, and the numbers have the
 * base 36. The oldest opening comes first.
 */
import type { ReplicaId } from '../../base/model/identity.js'
import { contentHash } from '../../base/util/content-hash.js'

/** Every save carries the list, and each entry takes about 45 bytes. */
export const MAX_OPENINGS = 32
/** Openings order a replica's lines across a step of its clock up to this size. */
export const MAX_CLOCK_STEP_MS = 5 * 60_000
const VERSION = '1'
const TAG_DIGITS = 6
/** Stands for the replica and the process of a session that has stored nothing but its mark. */
export const UNKNOWN_TAG = '0'.repeat(TAG_DIGITS)
const ENTRY =
  /^([\w.-]{1,64}):([0-9a-f]{6}):([0-9a-f]{6}):([0-9a-z]{1,10}):([0-9a-z]{1,10}):([0-9a-z]{0,10})$/

/** All sessions that one process has had of a save. */
export interface Opening {
  readonly serverId: string
  /** See `replicaTag`. */
  readonly replica: string
  readonly process: string
  /** The ordinal number of this process's latest session among all sessions of the save. */
  readonly number: number
  /** When the process's first session began, by its server's clock. */
  readonly sinceMs: number
  /** When the process's latest session ended. It is set only by a last save, after which the session can move nothing. */
  readonly untilMs: number | undefined
}

export interface Openings {
  /** Distinguishes this list from another one that was begun for the same player. */
  readonly id: string
  readonly entries: readonly Opening[]
}

/** A session that begins. Its id begins with the digits of its process. */
export interface Login {
  readonly serverId: string
  readonly replica: ReplicaId
  readonly session: string
  readonly nowMs: number
}

export function replicaTag(replica: ReplicaId): string {
  return contentHash(replica).slice(0, TAG_DIGITS)
}

export function withLogin(before: Openings | undefined, login: Login): Openings {
  const [replica, process] = [replicaTag(login.replica), login.session.slice(0, TAG_DIGITS)]
  // The times of a replica order its sessions only while its clock has not been set back.
  const isAhead = (entry: Opening) =>
    entry.replica === replica && (entry.untilMs ?? entry.sinceMs) > wholeMs(login.nowMs)
  const { entries, id } =
    before && !before.entries.some(isAhead) ? before : { id: login.session, entries: [] }
  const own = entries.find((entry) => entry.replica === replica && entry.process === process)
  const opening = {
    serverId: login.serverId,
    replica,
    process,
    number: (entries.at(-1)?.number ?? 0) + 1,
    sinceMs: Math.min(wholeMs(login.nowMs), own?.sinceMs ?? Number.POSITIVE_INFINITY),
    untilMs: undefined,
  }
  return { id, entries: [...entries.filter((entry) => entry !== own), opening].slice(-MAX_OPENINGS) }
}

/**
 * Completes the list of an open save. If that ends with a logout, a session of `serverId` may have claimed the save since, and
 * moved items. A last save that could not be clean looks the same, and merely gets an opening too many.
 */
export function withClaim(listed: Openings, serverId: string): Openings {
  const { number, untilMs } = listed.entries.at(-1)!
  if (untilMs === undefined) return listed
  const opening = {
    serverId,
    replica: UNKNOWN_TAG,
    process: UNKNOWN_TAG,
    number: number + 1,
    sinceMs: wholeMs(untilMs - MAX_CLOCK_STEP_MS),
    untilMs: undefined,
  }
  return { id: listed.id, entries: [...listed.entries, opening].slice(-MAX_OPENINGS) }
}

/**
 * Returns the earliest time that the session's logout may be given. After a step back, the lines of the replica's earlier sessions
 * may be dated later than the login, and would otherwise seem to follow this session.
 */
export function earliestLogoutMs(before: Openings | undefined, { nowMs, replica }: Login): number {
  const tag = replicaTag(replica)
  const untilMs = before?.entries.findLast((entry) => entry.replica === tag)?.untilMs ?? 0
  return untilMs - nowMs <= MAX_CLOCK_STEP_MS ? untilMs : 0
}

export function withLogout({ entries, id }: Openings, nowMs: number): Openings {
  const last = entries.at(-1)!
  return {
    id,
    entries: [...entries.slice(0, -1), { ...last, untilMs: Math.max(last.sinceMs, wholeMs(nowMs)) }],
  }
}

/** Whether this replica had the save at that time, by its own clock, and has closed it since. */
export function showsLogoutAfter(
  openings: Openings | undefined,
  replica: ReplicaId,
  timeMs: number,
): boolean {
  const tag = replicaTag(replica)
  const atMs = wholeMs(timeMs)
  return (openings?.entries ?? []).some(
    (each) => each.replica === tag && each.sinceMs <= atMs && atMs <= (each.untilMs ?? -1),
  )
}

/** Whether a save descends from the one that `closed` with a logout. */
export function continuesLogout(later: Openings | undefined, closed: Openings | undefined): boolean {
  const last = closed?.entries.at(-1)
  if (last?.untilMs === undefined || later === undefined || later.id !== closed?.id) return false
  return later.entries.some(
    ({ number, process, untilMs }) =>
      number === last.number && process === last.process && untilMs === last.untilMs,
  )
}

/** The processes that may have moved items for a save between two of its states. Undefined if the list does not reach back so far. */
export function openingsBetween(
  earlier: Openings | undefined,
  later: Openings | undefined,
): Opening[] | undefined {
  if (!earlier || earlier.id !== later?.id) return undefined
  const last = earlier.entries.at(-1)!
  const first = last.number + (last.untilMs === undefined ? 0 : 1)
  const { entries } = later
  // Whatever a full list has dropped is older than its first entry.
  const reachesBack = entries.length < MAX_OPENINGS || entries[0]!.number <= first
  if (!reachesBack || entries.at(-1)!.number < last.number) return undefined
  // A save that was put back to an older copy gives the same numbers to other sessions.
  const isForked = ({ number, process }: Opening) =>
    number <= last.number &&
    !earlier.entries.some((each) => each.number === number && each.process === process)
  return entries.some(isForked) ? undefined : entries.filter(({ number }) => number >= first)
}

export function printOpenings({ entries, id }: Openings): string {
  const texts = entries.map(({ number, process, replica, serverId, sinceMs, untilMs }) =>
    [serverId, replica, process, ...[number, sinceMs, untilMs].map((each) => each?.toString(36) ?? '')].join(
      ':',
    ),
  )
  return [VERSION, id, ...texts].join(' ')
}

/** Returns undefined for anything but an intact list of this version. */
export function parseOpenings(text: unknown): Openings | undefined {
  const [version, id, ...texts] = typeof text === 'string' ? text.split(' ', MAX_OPENINGS + 3) : []
  if (version !== VERSION || !id || texts.length === 0 || texts.length > MAX_OPENINGS) return undefined
  const entries: Opening[] = []
  for (const each of texts) {
    const [, serverId, replica, process, ...numbers] = ENTRY.exec(each) ?? []
    if (!serverId) return undefined
    const [number, sinceMs, untilMs] = numbers.map((digits) =>
      digits ? Number.parseInt(digits, 36) : undefined,
    )
    entries.push({
      serverId,
      replica: replica!,
      process: process!,
      number: number!,
      sinceMs: sinceMs!,
      untilMs,
    })
  }
  return { id, entries }
}

function wholeMs(timeMs: number): number {
  return Math.max(0, Math.floor(timeMs))
}
