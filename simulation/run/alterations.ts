import type { ReplicaId } from '../../src/base/model/identity.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { type Cell, isCounterCell } from '../../src/state/model/cell.js'
import type { CellRow } from '../../src/state/model/rows.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Server } from '../cluster/server.js'
import type { Run } from './run.js'

const ALTERED_BY = 1_000

/** A deposit whose cell is altered on one server. Nothing else is written on its item. */
export interface AlteredDeposit {
  readonly server: Server<MeshNode>
  readonly replica: ReplicaId
  readonly item: string
  readonly amount: number
}

/** Cells that the harness altered in the memory of a server, as bad memory would. */
export class Alterations {
  readonly #all: AlteredDeposit[] = []
  #reported = 0

  constructor(private readonly run: Run) {}

  /** Mismatches that servers have reported of altered replicas. */
  get reported(): number {
    return this.#reported
  }

  get isEmpty(): boolean {
    return this.#all.length === 0
  }

  /** Whether the item was altered somewhere, and the writer's value is not back yet. */
  isAltered(item: string): boolean {
    const altered = this.#all.filter((deposit) => deposit.item === item)
    return altered.length > 0 && this.#wrongOf(altered) !== undefined
  }

  /** Whether the cell has the very value that an alteration gave it. */
  hasMade(cell: Cell): boolean {
    const isMade = ({ amount, item }: AlteredDeposit) =>
      isCounterCell(cell) && cell.key === item && cell.value.deposited === amount + ALTERED_BY
    return this.#all.some(isMade)
  }

  /**
   * Alters the cell, with the checksum that fits it or without. Returns whether that happened: some server may still
   * need the cell, and would take the altered one.
   */
  alter(deposit: AlteredDeposit, withChecksum: boolean): boolean {
    const found = cellOf(deposit.server, deposit)
    const isHeld = this.run.cluster.servers.every((server) => cellOf(server, deposit) !== undefined)
    if (found === undefined || !isHeld) return false
    const { partition, row, number } = found
    const { table } = partition
    const state = partition.replica(deposit.replica)!
    const before = table.hashOf(row)
    table.setCounter(row, number, { ...table.counterValue(row), deposited: deposit.amount + ALTERED_BY })
    if (withChecksum) state.checksum = (state.checksum - before + table.hashOf(row)) | 0
    this.#all.push(deposit)
    return true
  }

  /** Whether a report of unequal state is true. */
  explains(replica: ReplicaId): boolean {
    if (!this.#all.some((deposit) => deposit.replica === replica)) return false
    this.#reported++
    return true
  }

  /** A server whose cell is not what the writer wrote: the altered one, or one that took its value. */
  wrong(): string | undefined {
    return this.#wrongOf(this.#all)
  }

  /** A server that took an altered value from another one: that must never happen. */
  spread(): string | undefined {
    const others = this.run.cluster.servers
    return this.#wrongOf(this.#all, (deposit) => others.filter((server) => server !== deposit.server))
  }

  #wrongOf(
    deposits: readonly AlteredDeposit[],
    where: (deposit: AlteredDeposit) => readonly Server<MeshNode>[] = () => this.run.cluster.servers,
  ): string | undefined {
    for (const deposit of deposits) {
      for (const server of where(deposit)) {
        const found = cellOf(server, deposit)
        const value = found?.partition.table.counterValue(found.row).deposited
        if (value !== undefined && BigInt(value) !== BigInt(deposit.amount))
          return `${server.name} holds ${value} of ${deposit.item} for ${deposit.replica}, which deposited ${deposit.amount}`
      }
    }
    return undefined
  }
}

function cellOf(
  { node }: Server<MeshNode>,
  { replica, item }: Pick<AlteredDeposit, 'replica' | 'item'>,
): { readonly partition: Partition; readonly row: CellRow; readonly number: number } | undefined {
  const partition = node && coreOf(node).partition('')
  const state = partition?.replica(replica)
  let found: { readonly row: CellRow; readonly number: number } | undefined
  if (!partition || !state) return undefined
  const { sleepers, table } = partition
  sleepers.forEachAfter(state, 0, (number, cell) => {
    const key = typeof cell === 'number' ? table.keyOf(table.entryOf(cell)) : cell.key()
    if (key === item) found = { row: typeof cell === 'number' ? cell : sleepers.wakeCell(cell), number }
    return found === undefined
  })
  return found && { partition, ...found }
}
