import { CheckpointForeignError, InvalidArgumentError } from '../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH } from '../../base/model/identity.js'
import { contentHash } from '../../base/util/content-hash.js'
import { MAX_SCOPE_LENGTH, scopeKey, scopeOfKey } from './scope.js'

/** The maximum length of a mark, in UTF-16 code units. */
export const MAX_MARK_LENGTH = MAX_SERVER_ID_LENGTH + MAX_SCOPE_LENGTH + 32
/** Random bytes in each mark. They tell apart the marks of two data directories, for example after a restore. */
export const MARK_RANDOM_BYTES = 6
/**
 * Matches `mark1:lobby-1:k3f9:9f3a7c21b04e:world:overworld`: format version, server, running time, random bytes,
 * scope.
 */
const MARK = /^mark1:([A-Za-z0-9][A-Za-z0-9_.-]*):([0-9a-z]{1,10}):[0-9a-f]{12}:((?:world|player):.+)$/u

/** A parsed mark. */
export interface MarkFacts {
  readonly text: string
  /** The key of its scope. */
  readonly scope: string
  /** The running time of its server when the mark was made. */
  readonly madeMs: number
}

/** The text that a game writes into its save. */
export function markText(
  serverId: string,
  { madeMs, scope }: Omit<MarkFacts, 'text'>,
  random: Uint8Array,
): string {
  return `mark1:${serverId}:${madeMs.toString(36)}:${Buffer.from(random).toString('hex')}:${scope}`
}

/**
 * Parses a mark that this server made.
 * @throws InvalidArgumentError if the text is not a mark, CheckpointForeignError if another server made it
 */
export function readMark(text: string, serverId: string): MarkFacts {
  const parsed = parseMark(text)
  if (!parsed)
    throw new InvalidArgumentError('mark: no text of a checkpoint; pass on what the save contains, unchanged')
  if (parsed.serverId !== serverId)
    throw new CheckpointForeignError(
      `that checkpoint is of server ${parsed.serverId}, and this is ${serverId}; use node.saves for saves that move between servers`,
    )
  return parsed.facts
}

/** Parses the mark of any server. Returns undefined if the text is not a mark. */
export function parseMark(
  text: unknown,
): { readonly serverId: string; readonly facts: MarkFacts } | undefined {
  const found = typeof text === 'string' && text.length <= MAX_MARK_LENGTH ? MARK.exec(text) : null
  if (!found || !isScope(found[3]!)) return undefined
  const facts = { text: found[0], scope: found[3]!, madeMs: Number.parseInt(found[2]!, 36) }
  return { serverId: found[1]!, facts }
}

/** Splits the text of a mark before the last four digits of its random bytes. */
const ALIAS = /^((?:[^:]+:){3}[0-9a-f]{8})([0-9a-f]{4})/u

/** Another text for the same checkpoint, which differs for 65,535 counts in a row. */
export function aliasOf(mark: MarkFacts, count: number): MarkFacts {
  const vary = (digits: string) => Number.parseInt(digits, 16) ^ (1 + (count % 0xffff))
  const text = mark.text.replace(
    ALIAS,
    (_, head, digits) => head + vary(digits).toString(16).padStart(4, '0'),
  )
  return { ...mark, text }
}

/** A mark that is as little later as can be. The running time may be far ahead of the journal, and go back in a crash. */
export function justAfter(mark: MarkFacts): MarkFacts {
  const madeMs = mark.madeMs + 1
  const text = mark.text.split(':').with(2, madeMs.toString(36)).join(':')
  return { ...mark, madeMs, text }
}

/** Whether two marks of one scope are equal, or one is an alias of the other. */
export function isSameCheckpoint(one: Omit<MarkFacts, 'scope'>, other: Omit<MarkFacts, 'scope'>): boolean {
  if (one.text === other.text) return true
  return one.madeMs === other.madeMs && withoutAlias(one.text) === withoutAlias(other.text)
}

/** What a mark and all its aliases have in common. */
export function withoutAlias(text: string): string {
  return text.replace(ALIAS, '$1')
}

function isScope(key: string): boolean {
  try {
    return scopeKey(scopeOfKey(key)) === key
  } catch {
    return false
  }
}

/**
 * After a restore of the whole mesh, the random bytes of each mark begin with this hash of that restore. The time in a mark
 * cannot show which came first, because the restore sets the running time back.
 */
export function restoreTag(restore: string): Buffer {
  return Buffer.from(contentHash(restore), 'hex').subarray(0, MARK_RANDOM_BYTES / 2)
}

export function predatesRestore({ text }: MarkFacts, restore: string): boolean {
  const [, , , random] = text.split(':')
  return !random!.startsWith(restoreTag(restore).toString('hex'))
}
