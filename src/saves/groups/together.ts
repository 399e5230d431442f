/**
 * Implements a *deal*, in which the game moves items between the states of several sessions. It *ties* the sessions
 * into a group, whose saves are then stored atomically. Every check that can refuse the deal comes before the game's
 * callback.
 */

import { ConflictError, InvalidArgumentError, TogetherRefusedError } from '../../base/model/errors.js'
import { isThenable } from '../../base/util/host-callback.js'
import { type Refusal, refusalForMember, refusalForSize } from '../core/cut-rules.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'
import { DealCheck } from './deal-check.js'
import type { GroupMember } from './group-member.js'
import { type JointSave, jointSaveOf } from './joint-store.js'
import type { PlayerDeals } from './player-deals.js'
import type { SaveGroups } from './save-groups.js'

/** As `Saves.together`. */
export function together<Result>(
  parts: SaveParts,
  groups: SaveGroups,
  sessions: readonly SessionDriver[],
  change: () => Result,
): Result {
  if (typeof change !== 'function' || change.constructor.name === 'AsyncFunction')
    throw new InvalidArgumentError(
      'together: the second argument must be a synchronous function, because a save could fall into any await',
    )
  requireOpen(sessions)
  if (
    groups.isCapturing ||
    sessions.some(({ inventory, snapshots }) => inventory.isMoving || snapshots.isTaking)
  )
    throw new ConflictError(
      'together() must not be called while a state is being saved, or from a method of an inventory',
    )
  // A single save is always stored whole.
  const members = sessions.length > 1 ? admit(parts, groups, sessions) : undefined
  const check = new DealCheck(parts, sessions)
  if (members) groups.tie(members)
  const resumptions = sessions.map((session) => session.deferLogout())
  const counted = beginCounts(sessions)
  try {
    const result = change()
    requireNoPromise(parts, result)
    check.requireNoOverdraft()
    return result
  } catch (error) {
    if (check.hasChangedState()) groups.failDeal(sessions, error)
    throw error
  } finally {
    for (const deals of counted) deals.end()
    for (const resume of resumptions) resume()
  }
}

function requireNoPromise(parts: SaveParts, result: unknown): void {
  if (!isThenable(result)) return
  // The game never gets this promise, so its rejection would end the process.
  Promise.resolve(result).catch((error: unknown) =>
    parts.alert({ error }, `the callback of together() has failed: ${String(error)}`),
  )
  throw new InvalidArgumentError(
    'together: the callback has returned a promise, so the deal is not complete and is not stored; make it synchronous',
  )
}

function beginCounts(sessions: readonly SessionDriver[]): PlayerDeals[] {
  if (sessions.length < 2) return []
  const scopes = sessions.map(({ key }) => key).sort()
  const counted = sessions.flatMap(({ snapshots }) => snapshots.countDeals() ?? [])
  for (const deals of counted) deals.begin(scopes)
  return counted
}

function admit(parts: SaveParts, groups: SaveGroups, sessions: readonly SessionDriver[]): GroupMember[] {
  const members = sessions.map((session) => groups.memberOf(session, requireJointSave(session)))
  requireCommonStore(members)
  requireAvailable(parts)
  for (const member of members) if (!member.isInGroup) trySnapshot(member)
  // The trial snapshots have run the game's code, which may have closed a session.
  requireOpen(sessions)
  const nowMs = parts.host.environment.clock.monotonicMs()
  for (const member of members) {
    const { key, lag } = member.session
    const unstoredMs = nowMs - Math.min(nowMs, ...groups.ties.of(member).map(({ sinceMs }) => sinceMs))
    const refusal = refusalForMember({ key, problem: lag.problem, unstoredMs })
    if (refusal) refuse(refusal)
  }
  const sizesOf = (some: Iterable<GroupMember>) => [...some].map(({ bytes }) => bytes)
  const { maxBytes = Number.POSITIVE_INFINITY } = members[0]!.joint.store
  const refusal = refusalForSize(sizesOf(members), sizesOf(groups.ties.joined(members)), maxBytes)
  return refusal ? refuse(refusal) : members
}

function requireOpen(sessions: readonly SessionDriver[]): void {
  const ended = sessions.find(({ isOpen, member }) => !isOpen || member?.abortError)
  if (ended) refuse({ reason: 'ended', detail: `the session of ${ended.key} has ended` })
}

function requireJointSave({ key, options }: SessionDriver): JointSave {
  const joint = jointSaveOf(options.write)
  const why = joint
    ? joint.store.whyUnsupported?.(joint.address)
    : 'its write() is not that of postgresSaves, mariadbSaves, folderSaves, memorySaves or customSaves; use one of these without wrapping it'
  if (joint && why === undefined) return joint
  return refuse({ reason: 'stores', detail: `the save of ${key} cannot be stored with others: ${why}` })
}

function requireCommonStore(members: readonly GroupMember[]): void {
  const { store } = members[0]!.joint
  const other = members.find(({ joint }) => joint.store !== store)
  if (other)
    refuse({
      reason: 'stores',
      detail:
        `the save of ${members[0]!.session.key} is in ${store.name}, which cannot commit together with the store of ` +
        `${other.session.key}, ${other.joint.store.name}; make both stores from the same pool, or as folders side by side`,
    })
}

function requireAvailable({ disk, host, moveGate, requireAccepted }: SaveParts): void {
  if (moveGate.isClosing) refuse({ reason: 'backup', detail: 'a backup holds all moves' })
  try {
    host.requireWritable()
    requireAccepted()
    disk.requireNotAside()
  } catch (cause) {
    refuse({ reason: 'unsaved', detail: `this server cannot save at present (${String(cause)})`, cause })
  }
}

/**
 * Checks that the state can be saved, and records its size. Unlike a real snapshot it settles no debt, because the game
 * may have counted the items before its call.
 */
function trySnapshot(member: GroupMember): void {
  const { key, snapshots } = member.session
  try {
    member.bytes = snapshots.measure()
  } catch (cause) {
    refuse({ reason: 'unsaveable', detail: `the state of ${key} cannot be saved (${String(cause)})`, cause })
  }
}

function refuse({ cause, detail, reason }: Refusal): never {
  throw new TogetherRefusedError(reason, detail, cause === undefined ? undefined : { cause })
}
