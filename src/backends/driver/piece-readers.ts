import { isReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { CellPosition } from '../../base/ports/backend.js'
import type { Call } from './session-keeper.js'

/** Servers that read compressed pieces say so with a piece of their own, under a name that no real partition has. */
const READERS = 'readers-of-format-2'
/** How often the list is read again, since the store may have lost entries and servers may have been upgraded. */
const REFRESH_MS = 60_000

/**
 * Negotiates the compression of pieces through the store. Every server writes to the shared partition, so a writer
 * there that is not listed as a reader runs version 0.1, which cannot read a compressed piece.
 */
export class PieceReaders {
  /** Whether each writer was listed when the list was last read. The next reading replaces them. */
  private writers = new Map<string, boolean>()
  private readMs: number | undefined
  /** Listed servers that had no cells then. They are removed if they still have none, since they have left. */
  private idle: readonly string[] = []

  constructor(private readonly serverId: string) {}

  /** Whether a server of the store cannot read compressed pieces. Undefined until the list has been read. */
  get isOneOlder(): boolean | undefined {
    return this.readMs === undefined ? undefined : [...this.writers.values()].includes(false)
  }

  /** The next session may lead to another store. */
  down(): void {
    this.readMs = undefined
  }

  /**
   * Lists this server, and looks up writers that are new. The first call precedes this server's first offer.
   * @param positions those of the shared partition
   * @throws BackendCallError
   */
  async look(call: Call, positions: readonly CellPosition[], nowMs: number): Promise<void> {
    const { serverId } = this
    const writers = positions.flatMap(({ replica }) =>
      isReplicaId(replica) ? [serverOfReplica(replica)] : [],
    )
    const isDue = this.readMs === undefined || nowMs - this.readMs >= REFRESH_MS
    if (!isDue && writers.every((server) => this.writers.has(server))) return
    const listed = (await call(({ cells }) => cells.positions(READERS))).map(({ replica }) => replica)
    if (!listed.includes(serverId)) {
      const entry = { partition: READERS, replica: serverId, from: 0, to: 1, bytes: Uint8Array.of(1) }
      await call(({ cells }) => cells.offer([entry]))
    }
    this.writers = new Map(writers.map((server) => [server, server === serverId || listed.includes(server)]))
    if (!isDue) return
    this.readMs = nowMs
    const idle = listed.filter((server) => server !== serverId && !this.writers.has(server))
    const gone = idle.filter((server) => this.idle.includes(server))
    this.idle = idle
    for (const server of gone) await call(({ cells }) => cells.forget(READERS, server))
  }
}
