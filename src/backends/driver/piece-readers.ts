import { isReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { CellPosition } from '../../base/ports/backend.js'
import type { Call } from './session-keeper.js'

/** Servers that read compressed pieces say so with a piece of their own, under a name that no real partition has. */
const READERS = 'readers-of-format-2'
/** How often the list is read again, since the store may have lost entries. */
const REFRESH_MS = 60_000

/**
 * Lists this server as a reader of compressed pieces. A server of 0.10.0 that finds an unlisted writer in the shared
 * partition stops compressing, and rewrites all compressed rows of the store.
 */
export class PieceReaders {
  private readMs: number | undefined
  /** Listed servers that had no cells then. They are removed if they still have none, since they have left. */
  private idle: readonly string[] = []

  constructor(private readonly serverId: string) {}

  /** The next session may lead to another store. */
  down(): void {
    this.readMs = undefined
  }

  /**
   * Lists this server, and removes those that have left. The first call precedes this server's first offer.
   * @param positions those of the shared partition
   * @throws BackendCallError
   */
  async look(call: Call, positions: readonly CellPosition[], nowMs: number): Promise<void> {
    const { serverId } = this
    if (this.readMs !== undefined && nowMs - this.readMs < REFRESH_MS) return
    const listed = (await call(({ cells }) => cells.positions(READERS))).map(({ replica }) => replica)
    if (!listed.includes(serverId)) {
      const entry = { partition: READERS, replica: serverId, from: 0, to: 1, bytes: Uint8Array.of(1) }
      await call(({ cells }) => cells.offer([entry]))
    }
    this.readMs = nowMs
    const writers = new Set(
      positions.flatMap(({ replica }) => (isReplicaId(replica) ? [serverOfReplica(replica)] : [])),
    )
    const idle = listed.filter((server) => server !== serverId && !writers.has(server))
    const gone = idle.filter((server) => this.idle.includes(server))
    this.idle = idle
    for (const server of gone) await call(({ cells }) => cells.forget(READERS, server))
  }
}
