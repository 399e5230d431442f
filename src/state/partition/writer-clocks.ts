import {
  incarnationOfReplica,
  isReplicaId,
  type ReplicaId,
  serverOfReplica,
} from '../../base/model/identity.js'
import { type Cell, CellKind, isCounterCell, type ObjectValue } from '../model/cell.js'
import type { EntryRow, ReplicaIndex } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'

/**
 * The *running time* of a server is how long it has run by its monotonic clock, summed over its starts. Expiring cells,
 * other than registers, expire by the running time of their writer, never by a wall clock. Each says at which running
 * time of its writer servers may forget it. A clock cell says how far that time has come, so all servers forget the
 * same cells. One write of a clock cell forgets any number of them.
 *
 * The key of a clock cell is a replica. The replica itself writes [0, time, time at which it began to write]. When a
 * server writes as a later replica, the time that this one has run counts for the earlier ones too. When a server is
 * gone, others go on counting the time of its last replica. They write [0, time, up to]. Should the server return, that
 * time counts only for its writes up to that number.
 */
interface Reading {
  readonly timeMs: number
  readonly upTo: number
}

interface WriterClock {
  /** The replica's own reading and those of other replicas; the latest counts. */
  readonly readings: readonly Reading[]
  readonly beganMs: number
}

/** From a replica on, what all replicas of its server have run. */
interface Life {
  readonly incarnation: string
  readonly sumMs: number
}

/** Longest that any cell was kept by versions that counted in wall time: 30 days. */
const LONGEST_KEPT_MS = 30 * 24 * 60 * 60 * 1000
/** No server has run for so long, 31 years: such a time is one of the wall clock. */
const LEAST_WALL_MS = 1e12

/** What the clock cells of a partition say. */
export class WriterClocks {
  /** The running time of this server. Its clock cell may be days behind: it is written only while a cell waits for it. */
  own: { nowMs(): number } | undefined
  /** By server and replica. */
  private readonly clocks = new Map<string, Map<ReplicaId, WriterClock>>()
  /** By server, from its last replica back. */
  private readonly lives = new Map<string, readonly Life[]>()

  constructor(
    private readonly table: CellTable,
    private readonly replicaAt: (index: ReplicaIndex) => ReplicaId,
  ) {}

  /** A clock cell of this entry is new. */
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

  /** Whether write `number` of a replica, which may go at `stampMs` of its running time, is forgotten. */
  isPast(replica: ReplicaId, number: number, stampMs: number): boolean {
    return stampMs <= this.timeOf(replica, number)
  }

  /** Whether a cell of a replica is forgotten. Shared state, which expires by the time of the mesh, is not meant. */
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

  /** Nothing is left of the replica. */
  dropped(replica: ReplicaId): void {
    const server = serverOfReplica(replica)
    const clocks = this.clocks.get(server)
    if (clocks?.delete(replica)) this.sumUp(server, clocks)
  }

  private clockOf(replica: ReplicaId): WriterClock | undefined {
    return this.clocks.get(serverOfReplica(replica))?.get(replica)
  }

  /** How long later replicas of its server have run. */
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

/** What a replica says of its own time: see above. */
export function clockToValue(timeMs: number, beganMs: number): ObjectValue {
  return [0, timeMs, beganMs]
}

/** What others say of a replica that writes no more. */
export function witnessedToValue(timeMs: number, upTo: number): ObjectValue {
  return [0, timeMs, upTo]
}

/**
 * The running time at which a replica begins that has no clock cell yet. It matters when a version that counted in wall
 * time wrote the replica's earliest expiring cell. The time is so early that no such cell expires too soon. Undefined
 * when the replica's times are running times.
 */
export function firstTimeMs(earliestStampMs: number): number | undefined {
  return earliestStampMs < LEAST_WALL_MS ? undefined : earliestStampMs - LONGEST_KEPT_MS
}
