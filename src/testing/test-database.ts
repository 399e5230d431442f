import { SaveCallbackError } from '../base/model/errors.js'
import type { MemoryLink } from '../save-stores/memory-saves.js'

export interface DatabaseLinkPorts {
  /** The time of a round trip. */
  readonly latencyMs: number
  isCut(): boolean
  /** Whether the process that has made the connection still runs. */
  isAlive(): boolean
  /** Passes whatever becomes of that process. */
  inNetwork(ms: number): Promise<void>
  /** Ends with that process, and waits while it is frozen. */
  inProcess(ms: number): Promise<void>
}

/** One process's connection to the saves of a `TestMesh`. A write can land after its sender has crashed, and its answer can be lost. */
export function databaseLink({
  inNetwork,
  inProcess,
  isAlive,
  isCut,
  latencyMs,
}: DatabaseLinkPorts): MemoryLink {
  const away = () => new SaveCallbackError('the test has cut this server off from its database')
  return async (statement) => {
    if (latencyMs > 0) await (isAlive() ? inNetwork : inProcess)(latencyMs / 2)
    const answer = isCut() ? undefined : { result: statement() }
    if (latencyMs > 0) await inProcess(latencyMs / 2)
    if (answer === undefined || isCut()) throw away()
    return answer.result
  }
}
