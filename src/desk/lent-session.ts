import { NotFoundError } from '../base/model/errors.js'
import type { SaveSession } from '../saves/session/save-session.js'
import type { DeskHost } from './desk-host.js'
import { type LentSaves, requireLent } from './lent-saves.js'
import { noSaveError } from './stored-player.js'

interface Opening {
  readonly id: string
  readonly saves: LentSaves
  readonly signal?: AbortSignal | undefined
}

/**
 * Opens an offline player's save for work that ends by closing it. With `await using`, a failed close would be reported twice, as a
 * SuppressedError that has neither its code nor its message.
 */
export async function inLentSession<Result>(
  host: DeskHost,
  { id, saves, signal }: Opening,
  work: (session: SaveSession) => Promise<Result>,
): Promise<Result> {
  const session = await host.saves.lent
    .call(requireLent(saves, 'open'), { player: id }, signal)
    .catch((error: unknown) => {
      throw error instanceof NotFoundError ? noSaveError(id, { cause: error }) : error
    })
  try {
    return await work(session)
  } catch (error) {
    // The session logs a failure of its last save.
    await Promise.allSettled([session.close()])
    throw error
  }
}
