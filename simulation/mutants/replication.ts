import { MeshAuditor } from '../../src/audit/mesh-auditor.js'
import { CatchUps } from '../../src/mesh/gossip/core/catch-ups.js'
import { CellCheck } from '../../src/mesh/gossip/core/cell-check.js'
import { FormerSums } from '../../src/mesh/gossip/core/former-sums.js'
import { Repairs } from '../../src/mesh/gossip/core/repairs.js'
import { Replicator, type ReplicatorPorts } from '../../src/mesh/gossip/core/replicator.js'
import { coreOf } from '../../src/node/internals.js'
import { deltaFromTuple, deltaToTuple } from '../../src/state/codec/delta-codec.js'
import { encodeDelta } from '../../src/state/codec/delta-encoder.js'
import { type Cell, CellKind, isCounterCell } from '../../src/state/model/cell.js'
import { addQuantities } from '../../src/state/model/quantity.js'
import { type CellRow, NO_CELL } from '../../src/state/model/rows.js'
import { Partition } from '../../src/state/partition/partition.js'
import type { Mutant } from './mutant.js'

const mergeAdds: Mutant = {
  name: 'merge-adds-instead-of-keeping-the-later-write',
  invariant: 'S1',
  // It passes on the wrong sum under the number of the write.
  alsoInvariants: ['I2'],
  withinSeeds: 10,
  apply(run) {
    run.override(Partition.prototype, 'merge', (original) => {
      return function (this: Partition, delta) {
        const cells = delta.cells.map((cell) => added(this, delta.replica, cell))
        return original.call(this, { ...delta, cells })
      }
    })
  },
}

function added(partition: Partition, replica: string, cell: Cell): Cell {
  const state = partition.replica(replica)
  if (!isCounterCell(cell) || state === undefined) return cell
  const { table } = partition
  const entry = table.findNamespace(cell.kind, cell.namespace)?.entries.get(cell.key)
  const row = entry === undefined ? NO_CELL : table.findCell(entry, state.index)
  if (row < 0 || table.numberOf(row) >= cell.number) return cell
  const before = table.counterValue(row)
  const deposited = addQuantities(before.deposited, cell.value.deposited)
  const withdrawn = addQuantities(before.withdrawn, cell.value.withdrawn)
  return { ...cell, value: { ...cell.value, deposited, withdrawn } }
}

const gapSwallowed: Mutant = {
  name: 'gap-swallowed',
  invariant: 'S1',
  withinSeeds: 60,
  apply(run) {
    run.override(Replicator.prototype, 'onDelta', (original) => {
      return function (this: Replicator, peer, tuple, bytes) {
        const delta = deltaFromTuple(tuple)
        const { ports } = this as unknown as { ports: ReplicatorPorts }
        const known = ports.partitions.get(delta.partition)?.known(delta.replica)
        if (known === undefined || delta.from <= known) return original.call(this, peer, tuple, bytes)
        const closed = { ...delta, from: known }
        return original.call(this, peer, deltaToTuple(closed), encodeDelta(closed))
      }
    })
  },
}

const vectorGoesBack: Mutant = {
  name: 'vector-follows-the-last-delta-even-backwards',
  invariant: 'V1',
  withinSeeds: 30,
  apply(run) {
    run.override(Replicator.prototype, 'onDelta', (original) => {
      return function (this: Replicator, peer, tuple, bytes) {
        original.call(this, peer, tuple, bytes)
        const delta = deltaFromTuple(tuple)
        const { ports } = this as unknown as { ports: ReplicatorPorts }
        const partition = ports.partitions.get(delta.partition)
        const state = partition?.replica(delta.replica)
        if (state !== undefined && delta.to < state.known && partition?.ownReplica !== state)
          state.known = delta.to
      }
    })
  },
}

const noRepair: Mutant = {
  name: 'a-lost-delta-is-never-repaired',
  invariant: 'C2',
  withinSeeds: 20,
  apply(run) {
    let deltas = 0
    run.override(Replicator.prototype, 'onDelta', (original) => {
      return function (this: Replicator, peer, tuple, bytes) {
        if (++deltas % 10 !== 0) original.call(this, peer, tuple, bytes)
      }
    })
    run.override(Replicator.prototype, 'exchangeDigests', () => {
      return () => undefined
    })
  },
}

const stateChanged: Mutant = {
  name: 'state-changed-behind-its-back',
  invariant: 'A1',
  withinSeeds: 10,
  apply(run) {
    run.override(MeshAuditor.prototype, 'auditMesh', (original) => {
      return function (this: MeshAuditor, options) {
        for (const { node } of run.cluster.servers) {
          const core = node && coreOf(node)
          // Of another server, so that no sum of the auditor's own gives it away.
          if (core && core.auditor !== this && addOneItem(core.partition('')!)) break
        }
        return original.call(this, options)
      }
    })
  },
}

/** Adds one item to one cell and to all totals derived from it, but not to the checksum, as a wrong merge would. */
function addOneItem({ table }: Partition): boolean {
  for (let cell = 0 as CellRow; cell < table.cellEntry.length; cell++) {
    const entry = table.entryOf(cell)
    if (entry < 0 || table.namespaceOf(entry).kind !== CellKind.counter) continue
    const value = table.counterValue(cell)
    table.mergeCounter(cell, table.numberOf(cell), { ...value, deposited: addQuantities(value.deposited, 1) })
    return true
  }
  return false
}

const alteredCellsAreNotLookedFor: Mutant = {
  name: 'altered-cells-are-not-looked-for',
  invariant: 'S1',
  workload: 'altered-cells',
  withinSeeds: 4,
  apply(run) {
    run.override(CellCheck.prototype, 'work', (original) => {
      return function (this: CellCheck, rows) {
        original.call(this, rows)
        return []
      }
    })
  },
}

const anyCopyIsBelieved: Mutant = {
  name: 'any-copy-is-believed',
  invariant: 'S1',
  alsoInvariants: ['C1', 'C2'],
  workload: 'altered-cells',
  withinSeeds: 20,
  apply(run) {
    run.override(Repairs.prototype, 'judge', () => {
      return function (this: Repairs, { peer }) {
        return { type: 'request', from: peer }
      }
    })
  },
}

/** Each server takes what it has of a former replica for all that is left. */
const nobodyAsked: Mutant = {
  name: 'what-is-left-is-not-compared',
  invariant: 'S1',
  withinSeeds: 20,
  workload: 'last-holder-hunt',
  apply(run) {
    run.override(FormerSums.prototype, 'awaited', () => () => [])
  },
}

const piecesDoNotWait: Mutant = {
  name: 'pieces-of-a-catch-up-do-not-wait',
  invariant: 'D7',
  withinSeeds: 4,
  workload: 'last-holder-hunt',
  apply(run) {
    const catchUps = CatchUps.prototype as unknown as { mustWait(): boolean }
    run.override(catchUps, 'mustWait', () => () => false)
  },
}

export const replicationMutants: readonly Mutant[] = [
  alteredCellsAreNotLookedFor,
  anyCopyIsBelieved,
  mergeAdds,
  gapSwallowed,
  vectorGoesBack,
  noRepair,
  stateChanged,
  nobodyAsked,
  piecesDoNotWait,
]
