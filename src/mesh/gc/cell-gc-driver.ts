import type { Scheduler } from '../../base/ports/environment.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import { CellGc } from '../../state/gc/cell-gc.js'
import type { Generation } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Acknowledgements } from '../gossip/core/acknowledgements.js'

export interface CellGcDriverOptions {
  readonly serverId: string
  readonly partitions: ReadonlyMap<string, Partition>
  readonly scheduler: Scheduler
  readonly acknowledgements: () => Acknowledgements
  /** Servers that host a partition, as far as known, this one included. */
  readonly knownServers: (partition: string) => readonly string[]
  /** Whether local writes are being numbered and journalled. */
  readonly canWrite: () => boolean
  /** Returns the unnumbered local writes that are held outside the partition. */
  readonly unnumbered: (partition: Partition) => readonly Generation[]
  /** Schedules a flush of the partition's writes. */
  readonly flush: (partition: Partition) => void
  /** How often the cells are scanned for garbage. */
  readonly passMs: number
}

const TICK_MS = 100
/** Cells and entries that are looked at in one turn: a millisecond or two. */
const CELLS_PER_TURN = 2_000

/** Garbage-collects the cells of used-up items, a few at a time (docs/internals/garbage-collection.md). */
export class CellGcDriver {
  private readonly work = new WeakMap<Partition, CellGc>()
  private readonly timers: TimerScope
  private ticks = 0

  constructor(private readonly options: CellGcDriverOptions) {
    this.timers = new TimerScope(options.scheduler)
  }

  start(): void {
    this.timers.poll(TICK_MS, () => {
      this.start()
      this.tick()
    })
  }

  stop(): void {
    this.timers.stop()
  }

  /** Lists the servers whose acknowledgements are needed before collection can continue. */
  waitingFor(): string[] {
    const servers = new Set<string>()
    for (const partition of this.options.partitions.values()) {
      const awaited = this.work.get(partition)?.awaited
      if (awaited === undefined) continue
      for (const [server, held] of this.holders(partition)) if (held < awaited) servers.add(server)
    }
    return [...servers].sort()
  }

  private tick(): void {
    const { canWrite, partitions, passMs } = this.options
    const isDue = this.ticks % Math.ceil(passMs / TICK_MS) === 0
    this.ticks += 1
    for (const partition of partitions.values()) {
      if (!canWrite()) continue
      this.free(partition, isDue)
      if (isDue) partition.swept.pass()
      const underWay = [...partition.generationsUnderWay(), ...this.options.unnumbered(partition)]
      partition.swept.removeEntries(CELLS_PER_TURN, underWay)
    }
  }

  private free(partition: Partition, isDue: boolean): void {
    const freeing = this.work.get(partition) ?? new CellGc(partition)
    this.work.set(partition, freeing)
    if (isDue) freeing.begin()
    if (freeing.awaited !== undefined) {
      let held = partition.ownReplica.known
      for (const [, number] of this.holders(partition)) held = Math.min(held, number)
      freeing.held(held)
    }
    freeing.step(CELLS_PER_TURN)
    if (!partition.own.isEmpty) this.options.flush(partition)
  }

  /** The other known servers, and how much of this server's writes each of them holds. */
  private holders({ name, ownReplica }: Partition): [server: string, held: number][] {
    const { acknowledgements, knownServers, serverId } = this.options
    const others = knownServers(name).filter((server) => server !== serverId)
    return others.map((server) => [server, acknowledgements().get(server, name, ownReplica.replica)])
  }
}
