/**
 * Decides how the saves of one session get into the game's store, and which of them is stored. A save's *mark* serves
 * as its version in the store, and is *clean* after a logout. A write is *in doubt* until its outcome is known, and has
 * *stalled* if it has timed out.
 *
 * A time limit cannot stop a write. If a stalled write took effect after a later save, or after an undo, the stored
 * state would no longer match the storages. So no other save is written, and the session blocks other logins, until
 * that write is settled. The store compares and swaps, so the same save is written again, and whichever
 * attempt arrives first replaces the mark that all the others require.
 *
 * A store may also show a write that a failover will lose, because its wait for a standby was cut short. A read
 * therefore proves nothing until a further write has been acknowledged, which the standby can only have received after
 * the first.
 *
 * That write stores the save that was just read, with `replaces` equal to its own mark. It does so even for the save of
 * the player's next session, unless that runs through the game API, where all saves of a session share one mark. A
 * ConflictError under an unchanged mark is taken for a store that refuses writes which change nothing, and the read is
 * believed. After any other error, a last save is written once more under a slightly different mark, and any other is
 * repeated for `callbackTimeoutMs`. If that fails too, an open session lets its next save confirm this one, and a
 * logout keeps retrying.
 */

import { assertInvariant } from '../../base/model/errors.js'
import { afterFailedAttempt, afterRequest, withNewAttempt } from './last-save-rules.js'
import { alternateMarkOf, parseSaveMark, type SaveMark } from './save-mark.js'
import { isUnavailable } from './store-failures.js'
import { judgeStored, type Replacement, type StoreVerdict } from './stored-save.js'
import type {
  Failure,
  Marked,
  StoreCall,
  StoreRead,
  StoreWrite,
  WriteEvent,
  WriteOutcome,
  WriteState,
  WriteStep,
} from './write-state.js'

/** A guess: a store that has lacked a last save for this long, and then shows a foreign one, may have been restored. */
export const RESTORE_SUSPECTED_AFTER_MS = 30_000

export function step<Save extends Marked>(state: WriteState<Save>, event: WriteEvent<Save>): WriteStep<Save> {
  const { call, doubt, logout, nowMs, policy } = state
  switch (event.kind) {
    case 'time':
      return { state: { ...state, nowMs: event.nowMs } }
    case 'loaded':
      return { state: { ...state, loaded: event.mark, logsOutBlind: event.logsOutBlind } }
    case 'wanted':
      return { state: { ...state, logout: afterRequest(policy, logout, event.isHere, nowMs) } }
    case 'abandoned':
      return { state: { ...state, doubt: undefined } }
    case 'write':
      return proceed({
        ...state,
        request: { ...event, wasStalled: doubt?.isStalled === true },
        logout: event.isLast ? withNewAttempt(logout, nowMs) : logout,
      })
    case 'claim-shown':
      return { state: { ...state, unproven: event.save.mark } }
    case 'claimed':
    case 'stored-in-cut':
      assertInvariant(doubt === undefined, 'U13', 'a cut must follow the earlier writes of its members')
      return { state: { ...state, saved: event.save.mark, unproven: undefined }, stored: event.save }
    case 'cut-failed': {
      // The group of a cut, which stores several saves at once, has its own retry limit. For the logout, every failure
      // is therefore an outage.
      const after = afterFailedAttempt(policy, withNewAttempt(logout, nowMs), true)
      return {
        state: { ...state, logout: after.logout },
        next: { kind: after.verdict, failure: event.failure, hasStalled: false },
      }
    }
    case 'late-answer':
      if (event.failure) return { state: afterRefusal(state, event.write, event.failure) }
      return doubt?.save === event.write.save ? { state: withStored(state), stored: doubt.save } : { state }
  }

  assertInvariant(call !== undefined, 'U2', `the answer ${event.kind} belongs to no call of the store`)
  // A stalled attempt was acknowledged during this call, whose answer may therefore describe the previous save.
  if (isStored(state, call.save)) return proceed(state)
  if (isWrite(call))
    return event.kind === 'failed' ? afterFailedWrite(state, call, event.failure) : confirm(state)
  if (event.kind === 'failed') return fail(state, event.failure)
  // A save that has become damaged is simply replaced, because the live state is authoritative while the session lasts.
  if (event.kind !== 'read') return afterUnchanged(state, call, expectedMark(state))
  return afterRead({ ...state, isLogoutUnchecked: false }, call, event.mark ?? null, judgeRead(state, event))
}

/**
 * Judges a read. After a clean save that no read has preceded, the store may show what was there before that save. A foreign
 * one then proves it stored only by listing its logout. A missing one was lost before, if every attempt was refused.
 */
function judgeRead(
  { doubt, isLogoutUnchecked, loaded, session, unrefusedCleanAttempts }: WriteState<Marked>,
  { carried, mark, showsLogout }: Extract<WriteEvent<Marked>, { kind: 'read' }>,
): StoreVerdict {
  const judge = (sent: SaveMark | undefined) => judgeStored({ session, loaded, sent }, mark, carried)
  const verdict = judge(doubt?.save.mark)
  const mayBeEarlier =
    (verdict.kind === 'unknown' && unrefusedCleanAttempts === 0) ||
    (verdict.kind === 'followed' && !showsLogout)
  return isLogoutUnchecked && mayBeEarlier ? judge(undefined) : verdict
}

/** Whether the previous write may still replace the stored save. */
export function mayTakeEffect({ doubt, nowMs }: WriteState<Marked>): boolean {
  return doubt !== undefined && (doubt.isStalled || nowMs < doubt.repeatsUntilMs)
}

export function isWrite<Save>(call: StoreCall<Save>): call is StoreWrite<Save> {
  return call.kind === 'send' || call.kind === 'write-back'
}

/** Resolves the doubt about the previous write, and then stores the requested save. */
function proceed<Save extends Marked>(state: WriteState<Save>): WriteStep<Save> {
  const { doubt, request } = state
  if (doubt && !mayTakeEffect(state)) return startCall(state, { kind: 'resolve', save: doubt.save })
  if (doubt) return startCall(state, { kind: 'check', save: doubt.save })
  const save = request?.save
  if (!save || isStored(state, save)) return finishRequest(state, { kind: 'done' })
  // A compare-and-swap needs no read before it, except for a clean save. Another session's save that was already there
  // could later be mistaken for proof that the clean one had been stored and loaded.
  if (!save.mark.isClean) return send(state, save, expectedMark(state), true)
  // A failover can lose a first save whole, and only a read before the write tells that from a deletion after it.
  if (state.logsOutBlind && state.loaded)
    return send({ ...state, isLogoutUnchecked: true }, save, expectedMark(state), true)
  return startCall(state, { kind: 'check', save })
}

function send<Save extends Marked>(
  state: WriteState<Save>,
  save: Save,
  replaces: string | null,
  isBlind: boolean,
): WriteStep<Save> {
  const { nowMs, policy, saved } = state
  // A first write that takes effect late is harmless, since no operation has followed it.
  const repeatsUntilMs = saved ? nowMs + policy.retryLimitMs : 0
  const doubt = state.doubt ?? { save, isStalled: false, repeatsUntilMs }
  const unrefusedCleanAttempts = state.unrefusedCleanAttempts + Number(save.mark.isClean)
  return startCall({ ...state, doubt, unrefusedCleanAttempts }, { kind: 'send', save, replaces, isBlind })
}

function afterFailedWrite<Save extends Marked>(
  before: WriteState<Save>,
  write: StoreWrite<Save>,
  failure: Failure,
): WriteStep<Save> {
  if (failure.kind === 'stall') return fail(withStall(before, true), failure)
  const state = afterRefusal(before, write, failure)
  const needsRead = write.kind === 'send' ? write.isBlind : !isUnavailable(failure)
  return needsRead
    ? startCall(state, { kind: 'explain', save: write.save, write, failure })
    : fail(state, failure)
}

/** Records that the store has answered a write with an error. */
function afterRefusal<Save extends Marked>(
  state: WriteState<Save>,
  { kind, save }: StoreWrite<Save>,
  failure: Failure,
): WriteState<Save> {
  // If a logout without a read has found the store away, the next read still precedes all of its writes.
  const hadNoEffect = failure.kind === 'conflict' || (failure.isUnsent === true && state.isLogoutUnchecked)
  const isRefusedAttempt = kind === 'send' && save.mark.isClean && hadNoEffect
  return { ...state, unrefusedCleanAttempts: state.unrefusedCleanAttempts - Number(isRefusedAttempt) }
}

function afterRead<Save extends Marked>(
  state: WriteState<Save>,
  read: StoreRead<Save>,
  found: string | null,
  judged: StoreVerdict,
): WriteStep<Save> {
  const { doubt, missingSinceMs, nowMs, saved, unproven } = state
  const verdict: StoreVerdict = isOutcomeUnknown(state, judged) ? { kind: 'unknown' } : judged
  if (verdict.kind === 'stored' || verdict.kind === 'followed')
    return afterSaveFound(state, read, found!, verdict.kind)
  if (verdict.kind !== 'unchanged') return replaced(state, verdict)
  const noted = doubt?.save.mark.isClean ? { ...state, missingSinceMs: missingSinceMs ?? nowMs } : state
  const hasLostSave = saved !== undefined && found !== saved.text && found !== unproven?.text
  return { ...afterUnchanged(noted, read, found), hasLostSave }
}

/**
 * Whether another session's save leaves it unknown if the last save was stored. This session may then neither report
 * success nor undo.
 */
function isOutcomeUnknown(state: WriteState<Marked>, { kind }: StoreVerdict): boolean {
  const { missingSinceMs, nowMs, unrefusedCleanAttempts } = state
  // An attempt may have taken effect after the read that missed it, with the very moves that an undo would take back.
  if (kind === 'overwritten') return unrefusedCleanAttempts > 0
  if (kind !== 'followed') return false
  // If every attempt was refused, the other server has dropped this session's mark, because this server is retired or
  // its clone has answered. That is still not certain, since a game's `write` may retry by itself.
  if (unrefusedCleanAttempts === 0) return true
  return missingSinceMs !== undefined && nowMs - missingSinceMs >= RESTORE_SUSPECTED_AFTER_MS
}

/** Continues after a read has found a save that this session may replace, and not the one in doubt. */
function afterUnchanged<Save extends Marked>(
  state: WriteState<Save>,
  read: StoreRead<Save>,
  found: string | null,
): WriteStep<Save> {
  if (read.kind === 'resolve') return proceed({ ...state, doubt: undefined })
  if (read.kind === 'explain' && (read.write.kind === 'write-back' || found === read.write.replaces))
    return fail(state, read.failure)
  return send(state, read.save, found, false)
}

/**
 * Continues after a read has found the save in doubt, or a later session's. Where possible, a write-back then proves it
 * durable.
 */
function afterSaveFound<Save extends Marked>(
  before: WriteState<Save>,
  read: StoreRead<Save>,
  found: string,
  verdict: 'stored' | 'followed',
): WriteStep<Save> {
  const { save } = read
  const mark = parseSaveMark(found)
  // Writing back could replace the next session's save if all saves of that session share a mark.
  // A save that has moved has no intact mark, and is in another store by now.
  if (mark?.kind !== 'embedded') return confirm(before)
  // One attempt has taken effect, whatever the store has answered. The others no longer can, since the mark that they
  // expect is gone.
  const unrefusedCleanAttempts = Math.max(before.unrefusedCleanAttempts, Number(save.mark.isClean))
  const state = { ...withStall(before, false), missingSinceMs: undefined, unrefusedCleanAttempts }
  if (read.kind !== 'explain' || read.write.kind === 'send')
    return startCall(state, { kind: 'write-back', save, replaces: found, mark: found })
  if (found !== read.write.replaces) return fail(state, read.failure)

  // Some stores refuse a write that changes nothing, and report a conflict. Any other error may be an interrupted wait
  // for a standby.
  if (read.failure.kind === 'conflict') return confirm(state)
  // No later save can prove a last one durable, so it is written again under an equivalent mark.
  if (verdict === 'stored' && save.mark.isClean && read.write.mark === found)
    return startCall(state, { kind: 'write-back', save, replaces: found, mark: alternateMarkOf(mark).text })
  if (mayTakeEffect(state)) return fail(state, read.failure)
  if (verdict === 'followed') return replaced(state, { kind: 'unknown' })
  if (save.mark.isClean || save === state.request?.save) return fail(state, read.failure)
  // The acknowledgement of the next save, which has another mark, will prove this one durable.
  return proceed({ ...state, doubt: undefined, unproven: save.mark })
}

function confirm<Save extends Marked>(state: WriteState<Save>): WriteStep<Save> {
  return { ...proceed(withStored(state)), stored: state.doubt!.save }
}

function replaced<Save>(state: WriteState<Save>, replacement: Replacement): WriteStep<Save> {
  return finishRequest(
    { ...state, doubt: undefined },
    { kind: 'replaced', replacement, inDoubt: state.doubt?.save },
  )
}

function fail<Save extends Marked>(state: WriteState<Save>, failure: Failure): WriteStep<Save> {
  const { doubt, policy, request } = state
  const hasStalled = request?.wasStalled === true || doubt?.isStalled === true
  if (!request?.isLast || !(hasStalled || doubt !== undefined || failure.kind === 'outage'))
    return finishRequest(state, { kind: 'failed', failure })
  const { logout, verdict } = afterFailedAttempt(policy, state.logout, hasStalled || isUnavailable(failure))
  return finishRequest({ ...state, logout }, { kind: verdict, failure, hasStalled })
}

function startCall<Save>(state: WriteState<Save>, call: StoreCall<Save>): WriteStep<Save> {
  return { state: { ...state, call }, next: call }
}

function finishRequest<Save>(state: WriteState<Save>, outcome: WriteOutcome<Save>): WriteStep<Save> {
  return { state: { ...state, request: undefined, call: undefined }, next: outcome }
}

function withStored<Save extends Marked>(state: WriteState<Save>): WriteState<Save> {
  return { ...state, saved: state.doubt!.save.mark, unproven: undefined, doubt: undefined }
}

function withStall<Save>(state: WriteState<Save>, isStalled: boolean): WriteState<Save> {
  return { ...state, doubt: { ...state.doubt!, isStalled } }
}

function isStored({ saved }: WriteState<Marked>, { mark }: Marked): boolean {
  return saved?.text === mark.text
}

export function expectedMark({ loaded, saved, unproven }: WriteState<Marked>): string | null {
  return (unproven ?? saved ?? loaded)?.text ?? null
}
