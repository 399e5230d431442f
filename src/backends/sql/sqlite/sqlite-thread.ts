import { parentPort } from 'node:worker_threads'
import { SqlSession } from '../sql-session.js'
import { detached, type SqliteAnswer, type SqliteCall, type SqliteOpening } from './sqlite-calls.js'
import { SqliteEngine } from './sqlite-engine.js'

/**
 * The thread of SQLite. It runs a transaction from its beginning to its end before it takes the next call. So a game that is busy
 * never holds the lock of a file, and sessions of one process never wait for each other.
 */
const sessions = new Map<number, SqlSession>()
const answer = (message: SqliteAnswer) => parentPort!.postMessage(message)

async function run({ session: id, store, method, given }: SqliteCall): Promise<unknown> {
  if (store !== 'session') {
    const session = sessions.get(id)
    if (!session) throw new Error('the session with the file is over')
    const methods = session[store] as unknown as Record<
      string,
      (...given: readonly unknown[]) => Promise<unknown>
    >
    return detached(await methods[method]!(...given))
  }
  if (method === 'close') {
    await sessions.get(id)?.close()
    return sessions.delete(id)
  }
  const opening = given[0] as SqliteOpening
  const onNews = () => answer({ changed: id })
  const session = await SqlSession.open(await SqliteEngine.create(opening, onNews), { ...opening, onNews })
  sessions.set(id, session)
  const { identity, losesOnCrash, warnings } = session
  return { identity, losesOnCrash, warnings }
}

parentPort!.on('message', async (call: SqliteCall) => {
  const { id } = call
  try {
    answer({ id, value: await run(call) })
  } catch (error) {
    const { message, name } = error as Error
    answer({ id, error: { message, name } })
  }
})
