/**
 * A server's *running time* is its uptime by the monotonic clock, summed over all of its starts. Expiring cells
 * other than registers expire by their writer's running time, never by a wall clock. Each carries the running time
 * at which it may be dropped, and a replicated clock cell says how far that time has advanced. All servers therefore
 * drop the same cells, and one clock write can expire any number of them.
 *
 * A clock cell's key is a replica id. The replica itself writes [0, time, time at which it began to write]. The
 * running time of a later incarnation also counts for the earlier ones. When a server is gone, others keep its last
 * replica's clock running by writing [0, time, upTo]; if the server returns, that time applies only to its writes up
 * to `upTo`.
 */

import {
  incarnationOfReplica,
  isReplicaId,
  type ReplicaId,
  serverOfReplica,
} from '../../base/model/identity.js'
import { type Cell, CellKind, isCounterCell, type ObjectValue } from '../model/cell.js'
import type { EntryRow, ReplicaIndex } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'

interface Reading {
  readonly timeMs: number
  readonly upTo: number
}

interface WriterClock {
  /** The replica's own reading and those of other replicas; the latest counts. */
  readonly readings: readonly Reading[]
  readonly beganMs: number
}

/** The total running time of a server's incarnations from this one on. */
interface Life {
  readonly incarnation: string
  readonly sumMs: number
}

/** Longest that any cell was kept by versions that counted in wall time: 30 days. */
const LONGEST_KEPT_MS = 30 * 24 * 60 * 60 * 1000
/** No server has run for 31 years, so any larger timestamp must be wall time. */
const LEAST_WALL_MS = 1e12

/** Indexes the clock cells of a partition. */
export class WriterClocks {
  /** The running time of this server. Its clock cell may be days behind: it is written only while a cell waits for it. */
  own: { nowMs(): number } | undefined
  /** The running times, by server and replica. Each is removed with its replica. */
  private readonly clocks = new Map<string, Map<ReplicaId, WriterClock>>()
  /** The lives of each server, from its last replica back. Each is removed with its replica. */
  private readonly lives = new Map<string, readonly Life[]>()

  constructor(
    private readonly table: CellTable,
    private readonly replicaAt: (index: ReplicaIndex) => ReplicaId,
  ) {}

  /** Re-reads an entry after one of its clock cells has changed. */
  read(entry: EntryRow): void {
    const { table } = this
    const key = table.keyOf(entry)
    if (!isReplicaId(key)) return
    const readings: Reading[] = []
    let beganMs = 0
    for (const cell of table.cellsOf(entry)) {
      const [, timeMs, last = 0] = table.objectValue(cell)
      if (typeof timeMs !== 'number' || typeof last !== 'number') continue
      const isOwn = this.replicaAt(table.replicaOf(cell)) === key
      if (isOwn) beganMs = last
      readings.push({ timeMs, upTo: isOwn ? Number.MAX_VALUE : last })
    }
    const server = serverOfReplica(key)
    const clocks = this.clocks.get(server) ?? new Map<ReplicaId, WriterClock>()
    this.clocks.set(server, clocks.set(key, { readings, beganMs }))
    this.sumUp(server, clocks)
  }

  /** Whether a replica's write `number`, which expires at running time `stampMs`, has expired. */
  isPast(replica: ReplicaId, number: number, stampMs: number): boolean {
    return stampMs <= this.timeOf(replica, number)
  }

  /**
   * Whether a cell has expired by running time. Registers expire by the mesh's time instead, and always return
   * false.
   */
  hasForgotten(replica: ReplicaId, cell: Cell): boolean {
    if (isCounterCell(cell) || cell.kind === CellKind.register) return false
    const { keepUntilMs = cell.value[0], number } = cell
    return keepUntilMs !== 0 && this.isPast(replica, number, keepUntilMs)
  }

  /** The running time that counts for write `number` of a replica, as far as any clock cell says. */
  timeOf(replica: ReplicaId, number: number): number {
    let latest = 0
    for (const { timeMs, upTo } of this.clockOf(replica)?.readings ?? []) {
      if (number <= upTo && timeMs > latest) latest = timeMs
    }
    return latest + this.afterwards(replica)
  }

  /** At which running time a replica began to write, if it has a clock cell. */
  beganMs(replica: ReplicaId): number | undefined {
    return this.clockOf(replica)?.beganMs
  }

  /** Forgets the clock of a dropped replica. */
  dropped(replica: ReplicaId): void {
    const server = serverOfReplica(replica)
    const clocks = this.clocks.get(server)
    if (clocks?.delete(replica)) this.sumUp(server, clocks)
  }

  private clockOf(replica: ReplicaId): WriterClock | undefined {
    return this.clocks.get(serverOfReplica(replica))?.get(replica)
  }

  /** Returns how long the later incarnations of the replica's server have run. */
  private afterwards(replica: ReplicaId): number {
    const lives = this.lives.get(serverOfReplica(replica))
    if (!lives) return 0
    const incarnation = incarnationOfReplica(replica)
    let [low, high] = [0, lives.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (lives[middle]!.incarnation > incarnation) low = middle + 1
      else high = middle
    }
    return low === 0 ? 0 : lives[low - 1]!.sumMs
  }

  private sumUp(server: string, clocks: ReadonlyMap<ReplicaId, WriterClock>): void {
    const latestFirst = [...clocks].sort(([left], [right]) => (left > right ? -1 : 1))
    let sumMs = 0
    const lives = latestFirst.map(([replica, { readings, beganMs }]) => {
      sumMs += Math.max(0, ...readings.map(({ timeMs }) => timeMs - beganMs))
      return { incarnation: incarnationOfReplica(replica), sumMs }
    })
    this.lives.set(server, lives)
    if (lives.length > 0) return
    this.lives.delete(server)
    this.clocks.delete(server)
  }
}

/** Encodes a replica's reading of its own clock. */
export function clockToValue(timeMs: number, beganMs: number): ObjectValue {
  return [0, timeMs, beganMs]
}

/** Encodes another server's reading of the clock of a replica that no longer writes. */
export function witnessedToValue(timeMs: number, upTo: number): ObjectValue {
  return [0, timeMs, upTo]
}

/**
 * Returns the starting running time for a replica whose earliest expiring cell was stamped in wall time by an older
 * version. It is early enough that no such cell expires too soon. Returns undefined if the stamps are running times.
 */
export function firstTimeMs(earliestStampMs: number): number | undefined {
  return earliestStampMs < LEAST_WALL_MS ? undefined : earliestStampMs - LONGEST_KEPT_MS
}
