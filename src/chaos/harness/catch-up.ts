import type { ServerState } from '../processes/server-state.js'
import type { Stage } from './stage.js'

/** A server lags if it takes longer than this to get what the others have written. */
const MAX_LAG_MS = 1_000
const CATCH_UP_TIMEOUT_MS = 300_000

/** @throws ProcessFailure if some running server still lags after `CATCH_UP_TIMEOUT_MS` */
export function catchUp(stage: Stage): Promise<void> {
  const readStates = () => Promise.all(stage.awake.map((server) => server.call('state', undefined)))
  // The clients go on writing, so the servers are never equal. Each must reach where the others were a moment ago.
  const isLevel = async () => {
    const before = await readStates()
    const hasReached = (now: ServerState) => before.every((other) => holdsWritesOf(now, other))
    return stage.becomes(MAX_LAG_MS, async () => (await readStates()).every(hasReached))
  }
  return stage.until('a mesh in which no server lags', isLevel, CATCH_UP_TIMEOUT_MS)
}

/**
 * Waits until no hub of a resting mesh is overloaded, and returns how long that took, or undefined if none was. Many servers on few
 * cores leave minutes of messages at their hubs, and the time limits of the final checks would then measure the machine.
 * @throws ProcessFailure if a hub is still overloaded after `CATCH_UP_TIMEOUT_MS`
 */
export async function awaitHubs(stage: Stage): Promise<number | undefined> {
  const keepUp = async () => {
    const states = await stage.all((server) => server.call('state', undefined))
    return !states.some(({ isHub, isOverloaded }) => isHub && isOverloaded)
  }
  const startMs = stage.now()
  if (await keepUp()) return undefined
  await stage.until('the end of the backlog at the hubs', keepUp, CATCH_UP_TIMEOUT_MS)
  return stage.now() - startMs
}

/**
 * Compares the shared partition. A third replica that `holder` does not list may have been dropped there, or may not have
 * arrived yet. This guesses the former, since a server that far behind also lacks the latest writes of `other`.
 */
export function holdsWritesOf(holder: ServerState, other: ServerState): boolean {
  return Object.entries(other.vector).every(
    ([replica, number]) => (holder.vector[replica] ?? (replica === other.replica ? 0 : number)) >= number,
  )
}
