import { serverOfReplica } from '../../src/base/model/identity.js'
import { type Cell, CellKind, isCounterCell } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { deltaOf } from '../run/delta-of.js'
import type { Run } from '../run/run.js'
import { partitionsOf } from '../withdrawals/provisionals.js'
import type { Checker } from './checker.js'

/** What a donor answered to a server that requested rights. */
interface Told {
  readonly partition: string
  readonly storage: string
  readonly item: string
  readonly donor: string
  readonly receiver: string
  readonly total: bigint
}

/** A grant that was answered is in the donor's journal: the donor still knows of it after any crash (J1). */
export function grantsKept(run: Run): Checker {
  /** Server name → the answers that it has sent. */
  const told = new Map<string, Map<string, Told>>()
  run.probes.on('rightsReceived', ({ donor, item, partition, receiver, storage, ...answer }) => {
    const total = BigInt(answer.total)
    const name = serverOfReplica(donor)
    const answers = told.get(name) ?? new Map<string, Told>()
    told.set(name, answers)
    const key = keyOf({ partition, storage, item, donor, receiver })
    if (total > (answers.get(key)?.total ?? 0n))
      answers.set(key, { partition, storage, item, donor, receiver, total })
  })
  /** What a donor has passed to a receiver, by the number of the write: its grants are less by that. */
  const passed = new Map<string, Map<number, bigint>>()
  const notePasses = (partition: string, donor: string, cell: Cell) => {
    if (!isCounterCell(cell)) return
    for (const { amount, giver, number, receiver } of cell.value.passed ?? []) {
      if (giver !== donor) continue
      const key = keyOfPasses({ partition, storage: cell.namespace, item: cell.key, donor, receiver })
      passed.set(key, (passed.get(key) ?? new Map()).set(number, BigInt(amount)))
    }
  }
  run.probes.on('writesCommitted', ({ delta, replica }) => {
    const { cells, partition } = deltaOf(delta)
    for (const cell of cells) notePasses(partition, replica, cell)
  })
  run.onRunning((server, node) => {
    if (run.isCopied(server.number)) return
    if (run.options.durability[server.number] === 'memory' || run.ledger.hasForgotten(server.number)) {
      told.delete(server.name)
      return
    }
    const partitions = new Map([...partitionsOf(node)].map((partition) => [partition.name, partition]))
    // A write may reach the disk just before a crash, and is then never reported as committed.
    for (const { name, ownReplica, sleepers, table } of partitions.values()) {
      sleepers.forEachAfter(ownReplica, 0, (_, cell) => {
        const exported =
          typeof cell === 'number' ? table.export(cell) : sleepers.cells.export(cell, cell.ordinal)
        notePasses(name, ownReplica.replica, exported)
        return true
      })
    }
    for (const answer of told.get(server.name)?.values() ?? []) {
      const partition = partitions.get(answer.partition)
      // The world was dropped: others have its grants.
      if (partition === undefined) continue
      // Grants to a retired receiver now name its successor instead.
      if (partition.folds.isReclaimedElsewhere(answer.receiver) || partition.folds.isRetired(answer.receiver))
        continue
      let kept = grantedBy(partition, answer)
      for (const amount of passed.get(keyOfPasses(answer))?.values() ?? []) kept += amount
      run.checked('J1')
      if (kept >= answer.total) continue
      const { donor, receiver, item, storage, total } = answer
      const detail = `${donor} answered ${receiver} that it has granted ${total} ${item} in ${storage}, and knows of ${kept} after a restart`
      run.fail('J1', detail, server.number)
    }
  })
  return { invariants: ['J1'] }
}

function keyOf({ partition, storage, item, donor, receiver }: Omit<Told, 'total'>): string {
  return [partition, storage, item, donor, receiver].join('\n')
}

/** A fold may have moved the grant to a later replica of the receiver before it was passed. */
function keyOfPasses(told: Omit<Told, 'total'>): string {
  return keyOf({ ...told, receiver: serverOfReplica(told.receiver) })
}

function grantedBy(partition: Partition, { storage, item, donor, receiver }: Told): bigint {
  const { table } = partition
  const entry = table.findNamespace(CellKind.counter, storage)?.entries.get(item)
  if (entry === undefined) return 0n
  // A fold moves grants to a later replica of the donor, and to one of the receiver.
  let sum = 0n
  for (const cell of table.cellsOf(entry)) {
    if (!isOf(partition.replicaAt(table.replicaOf(cell)), donor)) continue
    for (const [replica, amount] of table.counterValue(cell).granted) {
      if (isOf(replica, receiver)) sum += BigInt(amount)
    }
  }
  return sum
}

function isOf(replica: string, other: string): boolean {
  return serverOfReplica(replica) === serverOfReplica(other)
}
