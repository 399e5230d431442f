import type { Partition } from '../../state/partition/partition.js'
import { Mover, type RunProgress } from './core/mover.js'
import type { MoverPorts, Route } from './core/transfer-run.js'

/** Holds this server's running transfers, with one `Mover` for each partition that contains a source. */
export class Movers {
  /** One for each partition that is the source of a running transfer, removed with the last of those. */
  private readonly movers = new Map<Partition, Mover>()
  /** The source partition of each running transfer, by transfer id. It is removed when the transfer stops running here. */
  private readonly running = new Map<string, Partition>()

  constructor(private readonly portsOf: (partition: Partition) => MoverPorts) {}

  get isIdle(): boolean {
    return this.running.size === 0
  }

  /** Starts a transfer, or updates a running one. */
  run(id: string, partition: Partition, route: Route, nowUs: number, movedBefore: bigint): void {
    if (this.running.get(id) !== partition) this.stop(id)
    let mover = this.movers.get(partition)
    if (!mover) {
      mover = new Mover(this.portsOf(partition))
      this.movers.set(partition, mover)
    }
    this.running.set(id, partition)
    mover.run(id, route, nowUs, movedBefore)
  }

  stop(id: string): void {
    const partition = this.running.get(id)
    const mover = partition && this.movers.get(partition)
    if (!mover) return
    this.running.delete(id)
    mover.stop(id)
    if (mover.isIdle) this.movers.delete(partition)
  }

  progress(id: string): RunProgress | undefined {
    return this.moverOf(this.running.get(id))?.progress(id)
  }

  /** Returns the mover that takes items out of this partition, if any. */
  moverOf(partition: Partition | undefined): Mover | undefined {
    return partition && this.movers.get(partition)
  }

  /** Returns when the next step is due, or undefined if not before something changes. */
  nextUs(): number | undefined {
    let nextUs: number | undefined
    for (const mover of this.movers.values())
      nextUs = Math.min(mover.nextUs() ?? Number.POSITIVE_INFINITY, nextUs ?? Number.POSITIVE_INFINITY)
    return nextUs === Number.POSITIVE_INFINITY ? undefined : nextUs
  }

  /** One slice of work for each partition. */
  step(nowUs: number): void {
    for (const mover of this.movers.values()) mover.step(nowUs)
  }
}
