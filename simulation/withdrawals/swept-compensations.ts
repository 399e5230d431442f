import { worldOfPartition } from '../../src/durable/commit/partitions.js'
import { type Cell, CellKind, isCounterCell } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { deltaOf } from '../run/delta-of.js'
import type { Run } from '../run/run.js'

interface Compensated {
  /** The sequence number of the write. */
  readonly number: number
  readonly amount: bigint
}

interface Freed extends Compensated {
  readonly replica: string
  readonly server: number
  /** The sequence number of the freed cell's last write. */
  readonly cell: number
  readonly atUs: number
}

/** What one replica has written in one partition. */
class Writes {
  /** Entry → what its cell had compensated in all, write by write. */
  readonly cells = new Map<string, Compensated[]>()
  last = 0
}

/** What the cells that servers have freed had compensated: by world, storage and item. */
export class SweptCompensations {
  private readonly freed = new Map<string, Freed[]>()
  /** By partition and replica. */
  private readonly writes = new Map<string, Writes>()

  constructor(private readonly run: Run) {
    run.probes.on('writesCommitted', ({ delta, replica }, server) => {
      const { cells, from, partition, to } = deltaOf(delta)
      const writer = `${partition}\n${replica}`
      const writes = this.writes.get(writer) ?? new Writes()
      this.writes.set(writer, writes)
      if (from < writes.last) this.forget(writes, replica, from)
      writes.last = to
      for (const cell of cells) this.take(writes, cell, partition, { replica, server })
    })
  }

  /** As a partition shows it. What a server has lost with an older copy of its disk was not freed, and not compensated. */
  of(partition: Partition, storage: string, item: string): { sum: bigint; doubtful: bigint } {
    let sum = 0n
    let doubtful = 0n
    for (const { replica, server, number, amount } of this.freed.get(
      keyOf(worldOfPartition(partition.name), storage, item),
    ) ?? []) {
      const state = partition.replica(replica)
      if (state === undefined || state.known >= number) sum += amount
      // Once the replica is folded, nothing shows whether the write that freed the cell was lost with its disk.
      if (state === undefined && this.run.ledger.hasForgotten(server)) doubtful += amount
    }
    return { sum, doubtful }
  }

  private take(
    writes: Writes,
    cell: Cell,
    partition: string,
    { replica, server }: Pick<Freed, 'replica' | 'server'>,
  ): void {
    const { number } = cell
    if (isCounterCell(cell)) {
      const key = keyOf(worldOfPartition(partition), cell.namespace, cell.key)
      const amounts = writes.cells.get(key) ?? []
      amounts.push({ number, amount: BigInt(cell.value.compensated) })
      writes.cells.set(key, amounts)
      // A write in the same flush as the sweep is made from the cell that is swept, and keeps its totals.
      const freed = this.freed.get(key)
      const last =
        freed?.findLastIndex((each) => each.replica === replica && each.atUs === this.run.nowUs) ?? -1
      if (last >= 0 && freed![last]!.amount <= cell.value.compensated) freed!.splice(last, 1)
    } else if (cell.kind === CellKind.swept && cell.value[1] === replica) {
      for (const [key, amounts] of writes.cells) {
        const last = amounts.at(-1)
        if (last === undefined || last.amount === 0n || last.number > Number(cell.value[2])) continue
        const freed = this.freed.get(key) ?? []
        if (freed.some((each) => each.replica === replica && each.cell === last.number)) continue
        freed.push({ replica, server, number, cell: last.number, amount: last.amount, atUs: this.run.nowUs })
        this.freed.set(key, freed)
      }
    }
  }

  /** Forgets the writes after `after`, because the server has lost them unseen and continues from there. */
  private forget(writes: Writes, replica: string, after: number): void {
    for (const [key, amounts] of writes.cells) {
      writes.cells.set(
        key,
        amounts.filter(({ number }) => number <= after),
      )
      const freed = this.freed.get(key)
      if (freed)
        this.freed.set(
          key,
          freed.filter((each) => each.replica !== replica || each.number <= after),
        )
    }
  }
}

function keyOf(world: string | undefined, storage: string, item: string): string {
  return [world, storage, item].join('\n')
}
