import { CheckpointForeignError, InvalidArgumentError } from '../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH } from '../../base/model/identity.js'
import { MAX_SCOPE_LENGTH, scopeKey, scopeOfKey } from './scope.js'

/** Longest mark, in UTF-16 units. */
export const MAX_MARK_LENGTH = MAX_SERVER_ID_LENGTH + MAX_SCOPE_LENGTH + 32
/** Bytes that separate the marks of two data directories, as after a backup was put back. */
export const MARK_RANDOM_BYTES = 6
/** `mark1:lobby-1:k3f9:9f3a7c21b04e:world:overworld`. The first number is that of the format. */
const MARK = /^mark1:([A-Za-z0-9][A-Za-z0-9_.-]*):([0-9a-z]{1,10}):[0-9a-f]{12}:((?:world|player):.+)$/u

/** What the text of a mark says. */
export interface MarkFacts {
  readonly text: string
  /** Key of its scope. */
  readonly scope: string
  /** Running time of its server when it was made. */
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
 * Reads a mark of this server.
 * @throws InvalidArgumentError for any other text, CheckpointForeignError for the mark of another server
 */
export function readMark(text: string, serverId: string): MarkFacts {
  const found = typeof text === 'string' && text.length <= MAX_MARK_LENGTH ? MARK.exec(text) : null
  if (!found || !isScope(found[3]!))
    throw new InvalidArgumentError('mark: no text of a checkpoint; pass on what the save contains, unchanged')
  if (found[1] !== serverId)
    throw new CheckpointForeignError(`that checkpoint is of server ${found[1]}, and this is ${serverId}`)
  return { text, scope: found[3]!, madeMs: Number.parseInt(found[2]!, 36) }
}

function isScope(key: string): boolean {
  try {
    return scopeKey(scopeOfKey(key)) === key
  } catch {
    return false
  }
}
