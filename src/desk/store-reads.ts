import { SaveCallbackError, SiloMeshError } from '../base/model/errors.js'
import { Deadline } from '../base/util/deadline.js'
import type { DeskHost } from './desk-host.js'

/** How long a person waits for one answer of the store of saves. */
const STORE_ANSWER_MS = 10_000

/**
 * Awaits a read for somebody who is looking at the screen. A driver's own error, such as "read ECONNRESET", does not say what
 * was being read, and a database that hangs gives none.
 * @throws SaveCallbackError, and the library's own errors as they are
 */
export async function answerOfStore<Answer>(
  { environment }: Pick<DeskHost, 'environment'>,
  read: Promise<Answer>,
): Promise<Answer> {
  const expired = () =>
    new SaveCallbackError(`the store of saves has not answered within ${STORE_ANSWER_MS / 1_000} s`)
  const deadline = new Deadline({ environment, timeoutMs: STORE_ANSWER_MS, expired })
  try {
    return await deadline.wait(read)
  } catch (cause) {
    if (cause instanceof SiloMeshError) throw cause
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new SaveCallbackError(`the store of saves cannot be read (${reason})`, { cause })
  } finally {
    deadline.dispose()
  }
}
