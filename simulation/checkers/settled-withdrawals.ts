import { serverOfReplica } from '../../src/base/model/identity.js'
import { worldOfPartition } from '../../src/durable/commit/partitions.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'
import { isUndecided } from '../../src/state/partition/provisional.js'
import { deltaOf } from '../run/delta-of.js'
import { keyOf, type LedgerEntry } from '../run/ledger.js'
import type { Run } from '../run/run.js'
import { allNamespaces } from '../run/sleep-sooner.js'
import { rememberFolds } from '../withdrawals/naive-folds.js'
import { partitionsOf, provisionalsOf, sumsOf } from '../withdrawals/provisionals.js'
import { SweptCompensations } from '../withdrawals/swept-compensations.js'
import type { Checker } from './checker.js'

/** Each observation looks at one item in this many: at all items every two seconds, and at all of them at the end. */
const TURNS = 8
/** So many items are looked at each time. */
const ALWAYS = 4

/**
 * At any moment the rights to an item that a server counts add up to the quantity that it sees (W13). Rights that it is
 * giving away are included. That quantity is also the sum of the cells that count.
 *
 * At rest, three more conditions hold. No withdrawal is provisional any more (W9). Only provisional withdrawals were
 * compensated, each once (W3, W8). The quantity of each item is what was deposited, less what was withdrawn and not
 * compensated, and is never negative (W13). It may be negative only if all disks that held some deposits are lost:
 * backed withdrawals of these deposits remain.
 *
 * The checker also records in the harness's ledger how provisional withdrawals ended, so that conservation (C1) is
 * exact.
 */
export function settledWithdrawals(run: Run): Checker {
  rememberFolds(run)
  let turn = 0
  const swept = new SweptCompensations(run)
  // A server that was retired may acknowledge a compensation that is among its unsent writes. When it is retired once
  // more, the withdrawal gets the name of a successor. So the ids are remembered.
  const ofRetired = new Set<string>()
  // The acknowledgement names the new incarnation if the retired one's cell is dropped before it is numbered.
  const firstWriters = new Map<string, string>()
  run.probes.on('writesCommitted', ({ delta, replica }) => {
    for (const { key, kind } of deltaOf(delta).cells)
      if (kind === CellKind.provisional && !firstWriters.has(key)) firstWriters.set(key, replica)
  })
  const noteRetired = (node: MeshNode) => {
    const { gone } = [...partitionsOf(node)][0]!.folds
    for (const { withdrawal } of gone.retired.size === 0 ? [] : provisionalsOf(node)) {
      const { id, replica, state } = withdrawal
      const first = firstWriters.get(id) ?? replica
      // A withdrawal that an heir has adopted also has a retired first writer, but its compensation must be there.
      const isOfReturned = serverOfReplica(first) === serverOfReplica(replica) && gone.isRetired(first)
      const isOfRetired = gone.isRetired(replica) || isOfReturned
      if (state === 'acknowledged' && isOfRetired) ofRetired.add(id)
    }
  }
  return {
    invariants: ['W3', 'W8', 'W9', 'W13'],
    observe() {
      turn = (turn + 1) % TURNS
      for (const { name, node, number } of run.cluster.servers) {
        if (node === undefined) continue
        noteRetired(node)
        const isWanted = (position: number) => position < ALWAYS || position % TURNS === turn
        for (const { item, quantity, storage, ...sums } of sumsOf(node, isWanted)) {
          run.checked('W13')
          if (run.alterations.isAltered(item)) continue
          if (sums.rightsSum !== quantity)
            run.fail(
              'W13',
              `rights to ${sums.rightsSum} of ${quantity} ${item} in ${storage} on ${name}`,
              number,
            )
          if (sums.deposited - sums.withdrawn + sums.compensated !== quantity)
            run.fail(
              'W13',
              `the totals of ${quantity} ${item} in ${storage} on ${name} do not add up`,
              number,
            )
        }
      }
    },
    atEnd() {
      const outcomes = new Map<string, string>()
      for (const server of run.cluster.servers) {
        const { node } = server
        if (node === undefined) continue
        const compensated = new Map<string, bigint>()
        const perhapsUnsent = new Map<string, bigint>()
        noteRetired(node)
        for (const { world, withdrawal } of provisionalsOf(node)) {
          const { id, storage, item, amount, state } = withdrawal
          outcomes.set(id, state)
          run.checked('W9')
          if (isUndecided(state)) run.fail('W9', `withdrawal ${id} is still ${state}`, server.number)
          if (state !== 'compensated' && state !== 'acknowledged') continue
          const key = `${world} ${keyOf(storage, item)}`
          compensated.set(key, (compensated.get(key) ?? 0n) + BigInt(amount))
          if (ofRetired.has(id)) perhapsUnsent.set(key, (perhapsUnsent.get(key) ?? 0n) + BigInt(amount))
        }
        const partitions = new Map(
          [...partitionsOf(node)].map((partition) => [worldOfPartition(partition.name), partition]),
        )
        for (const entry of sumsOf(node)) {
          const { storage, item, quantity } = entry
          const where = `${item} in ${storage} on ${server.name}`
          const key = `${entry.world} ${keyOf(storage, item)}`
          const expected = compensated.get(key) ?? 0n
          if (expected > 0n) run.checked('W3')
          const freed = swept.of(partitions.get(entry.world)!, storage, item)
          const done = entry.compensated + freed.sum
          if (done - freed.doubtful > expected || done < expected - (perhapsUnsent.get(key) ?? 0n)) {
            const detail = `${done} ${where} were compensated, ${expected} withdrawals say so`
            run.fail(done > expected ? 'W8' : 'W3', detail, server.number)
          }
          if (quantity < 0n && quantity < -run.ledger.lostDeposits(storage, item))
            run.fail('W13', `there are ${quantity} ${where}`, server.number)
          if (entry.deposited - entry.withdrawn + entry.compensated !== quantity)
            run.fail('W13', `the totals of ${quantity} ${where} do not add up`, server.number)
        }
      }
      for (const server of run.cluster.servers) if (server.node) checkRights(run, server.number, server.node)
      for (const entry of run.ledger.entries) settle(run, entry, outcomes)
    },
  }
}

/** Negative rights are a debt. At rest no replica has one: everything that was spent existed. */
function checkRights(run: Run, server: number, node: MeshNode): void {
  for (const partition of partitionsOf(node)) {
    for (const { kind, name, entries } of allNamespaces(partition.table)) {
      if (kind !== CellKind.counter) continue
      for (const [item, entry] of entries) {
        for (const [replica, held] of partition.rightsOf(entry)) {
          if (held < 0 && held < -run.ledger.lostDeposits(name, item))
            run.fail('W13', `${replica} has rights to ${held} ${item} in ${name}`, server)
        }
      }
    }
  }
}

function settle(run: Run, entry: LedgerEntry, outcomes: ReadonlyMap<string, string>): void {
  if (entry.provisional === undefined) return
  const state = outcomes.get(entry.provisional)
  const { counts } = run.withdrawals
  // The journal writes a withdrawal and its cell in one batch: without the cell there was no withdrawal.
  entry.isOptional = state === 'kept'
  if (state === 'compensated' || state === 'acknowledged') {
    counts.compensated += 1
    entry.void = true
  } else if (state === 'confirmed' || state === 'kept') counts[state] += 1
}
