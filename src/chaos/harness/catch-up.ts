import type { ServerState } from '../processes/server-state.js'
import type { Stage } from './stage.js'

/** A server lags if it takes longer than this to get what the others have written. */
const MAX_LAG_MS = 1_000
const CATCH_UP_TIMEOUT_MS = 300_000

/** Waits until no running server lags. It gives up silently, because the judge reports what the lag has caused. */
export async function catchUp(stage: Stage): Promise<void> {
  const readStates = () => Promise.all(stage.awake.map((server) => server.call('state', undefined)))
  await stage.becomes(CATCH_UP_TIMEOUT_MS, async () => {
    // The clients go on writing, so the servers are never equal. Each must reach where the others were a moment ago.
    const before = await readStates()
    return stage.becomes(MAX_LAG_MS, async () =>
      (await readStates()).every((now) => hasWritesOf(now, before)),
    )
  })
}

function hasWritesOf({ vector: held }: ServerState, writers: readonly ServerState[]): boolean {
  return writers.every(({ replica, vector }) => (held[replica] ?? 0) >= (vector[replica] ?? 0))
}
