/**
 * The format of a *mark*, the string that is stored with each save. It names the server that wrote the save, and the
 * checkpoint in that server's undo log at which the snapshot was taken. A store that compares and swaps also uses it as
 * the save's version.
 */

import { SaveDamagedError } from '../../base/model/errors.js'
import { contentHash } from '../../base/util/content-hash.js'
import { MAX_MARK_LENGTH, type MarkFacts, parseMark } from '../../durable/checkpoints/mark.js'

export const SESSION_ID_BYTES = 6
/** A session id begins with this many digits of its process's instance id, and the rest is random. */
const PROCESS_TAG_DIGITS = 6
/** Takes the place of the session id in a fenced mark. */
const NO_SESSION = '0'.repeat(2 * SESSION_ID_BYTES)
/** The maximum length of the mark that a session writes into a save, in UTF-16 code units. */
export const MAX_SAVE_MARK_LENGTH = MAX_MARK_LENGTH + 40
/** Precedes the mark of a save that was carried over to another store. No version loads it, and an operator can remove it. */
export const MOVED = 'moved:'
/** No operation has this number. In a handover it stands for the position that the session has last confirmed. */
export const CONFIRMED_POSITION = 0
const CHECKSUM_LENGTH = 8
/**
 * Matches `save1:<checksum>:<open or closed>:<session id>:<checkpoint mark>`, and `save2:` with a position in place of the
 * session id, or `save3:` if that save also has a revision. The checksum covers all that follows it.
 */
const SAVE_MARK = /^save[123]:([0-9a-f]{8}):((open|closed):([0-9a-f]{12}):(.+))$/su

interface MarkOfSave {
  /** The server that wrote the save, and that alone knows what was done after it. */
  readonly owner: string
  /** Whether the session was closed at this mark with nothing undecided, so that the save needs no reconciliation. */
  readonly isClean: boolean
  readonly checkpoint: MarkFacts
}

/** A session in the node's process makes a checkpoint for each save. */
interface EmbeddedMark extends MarkOfSave {
  readonly kind: 'embedded'
  readonly session: string
}

/** A game in another process keeps one checkpoint for its whole session. */
interface RemoteMark extends MarkOfSave {
  readonly kind: 'remote'
  /** The save also contains the operations that follow the checkpoint and are numbered below this. */
  readonly position: number
  /** Whether the save's store compares a revision. The mark could not serve as one, because all saves of a session share it. */
  readonly hasRevision?: boolean
}

/** The parsed mark of a save that a session wrote. */
export type SaveMark = (EmbeddedMark | RemoteMark) & { readonly text: string }

export function makeSaveMark(mark: EmbeddedMark | RemoteMark): SaveMark {
  const [format, detail] =
    mark.kind === 'embedded'
      ? ['save1', mark.session]
      : [mark.hasRevision ? 'save3' : 'save2', mark.position.toString(16).padStart(2 * SESSION_ID_BYTES, '0')]
  const body = `${mark.isClean ? 'closed' : 'open'}:${detail}:${mark.checkpoint.text}`
  return { ...mark, text: `${format}:${checksumOf(body)}:${body}` }
}

/**
 * Whether a login *claims* this save by replacing its revision, which stops the former session's writes without asking
 * its server.
 */
export function isClaimable(mark: SaveMark): boolean {
  return mark.kind === 'remote' && mark.hasRevision === true
}

export function isOfSession(mark: SaveMark, session: string): boolean {
  return mark.kind === 'embedded' && mark.session === session
}

/** Makes a session id from the id of the process and `SESSION_ID_BYTES` random bytes. */
export function sessionId(instanceId: string, random: Uint8Array): string {
  return (
    instanceId.slice(0, PROCESS_TAG_DIGITS) + Buffer.from(random).toString('hex').slice(PROCESS_TAG_DIGITS)
  )
}

/** Names the process that wrote the mark. The session id of an earlier release is all random, and names none. */
export function processTagOf({ session }: EmbeddedMark): string {
  return session.slice(0, PROCESS_TAG_DIGITS)
}

/**
 * Returns the *fenced* form of an open mark, which has the same checkpoint and no session id. Once that is stored, a
 * delayed write of the ended session fails its compare-and-swap. Every release reads it as the open mark of a session
 * that is over.
 */
export function fenced(mark: SaveMark): SaveMark {
  return mark.kind === 'embedded' && !mark.isClean ? makeSaveMark({ ...mark, session: NO_SESSION }) : mark
}

/** Returns an equivalent mark with another text, for a store that refuses a write which changes nothing. It is its own inverse. */
export function alternateMarkOf(mark: SaveMark): SaveMark {
  if (mark.kind !== 'embedded') return mark
  const lastDigit = Number.parseInt(mark.session.slice(-1), 16) ^ 1
  return makeSaveMark({ ...mark, session: mark.session.slice(0, -1) + lastDigit.toString(16) })
}

export function isFenced(mark: SaveMark): boolean {
  return isOfSession(mark, NO_SESSION)
}

/**
 * Whether `SessionOptions.accept`, which lets one save be loaded without reconciliation, names this save. The save may have
 * been fenced since, and the check for a failover gives a closed one another session id too.
 */
export function isAcceptedBy(accept: string | undefined, mark: SaveMark): boolean {
  const named = parseSaveMark(accept)
  if (named?.kind !== 'embedded' || mark.kind !== 'embedded') return named?.text === mark.text
  return named.checkpoint.text === mark.checkpoint.text && named.isClean === mark.isClean
}

/** Returns undefined unless the value is an intact mark. */
export function parseSaveMark(text: unknown): SaveMark | undefined {
  const found = typeof text === 'string' && text.length <= MAX_SAVE_MARK_LENGTH ? SAVE_MARK.exec(text) : null
  if (!found || found[1] !== checksumOf(found[2]!)) return undefined
  const inner = parseMark(found[5])
  if (!inner) return undefined
  return {
    text: found[0],
    owner: inner.serverId,
    ...(found[0].startsWith('save1')
      ? { kind: 'embedded', session: found[4]! }
      : {
          kind: 'remote',
          position: Number.parseInt(found[4]!, 16),
          hasRevision: found[0].startsWith('save3'),
        }),
    isClean: found[3] === 'closed',
    checkpoint: inner.facts,
  }
}

/**
 * Returns the mark of what the game's `read` returned, or undefined for no save and for a save that never had a mark.
 * @throws SaveDamagedError
 */
export function markOfStored(stored: unknown, scope: string): SaveMark | undefined {
  if (stored === undefined) return undefined
  if (stored === null)
    throw new SaveDamagedError(scope, 'read() must return undefined rather than null if there is no save')
  if (typeof stored !== 'object' || (stored as { state?: unknown }).state === undefined)
    throw new SaveDamagedError(scope, 'read() must return { state, mark }, or undefined if there is no save')
  const { mark: text } = stored as { mark?: unknown }
  if (text === null) return undefined
  if (text === undefined)
    throw new SaveDamagedError(
      scope,
      'it has no mark (read() must return mark: null for a save that never had one)',
    )
  if (parseMark(text))
    throw new SaveDamagedError(
      scope,
      'its mark was made by node.checkpoints (reconcile it there first, then let read() return mark: null)',
    )
  if (String(text).startsWith(MOVED))
    throw new SaveDamagedError(
      scope,
      'it has been carried over to another store, which this server must use too',
    )
  const mark = parseSaveMark(text)
  if (!mark) throw new SaveDamagedError(scope, 'its mark is truncated or altered')
  if (mark.checkpoint.scope !== scope)
    throw new SaveDamagedError(scope, `it belongs to ${mark.checkpoint.scope}`)
  return mark
}

function checksumOf(body: string): string {
  return contentHash(body).slice(0, CHECKSUM_LENGTH)
}
