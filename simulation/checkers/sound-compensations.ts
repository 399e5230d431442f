import { serverOfReplica } from '../../src/base/model/identity.js'
import type { ProbeEvents } from '../../src/base/ports/probe.js'
import { topicKey } from '../../src/mesh/gossip/core/acknowledgements.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'
import {
  isUndecided,
  type ProvisionalWithdrawal,
  readProvisional,
} from '../../src/state/partition/provisional.js'
import type { Run } from '../run/run.js'
import { naiveHolder } from '../withdrawals/naive-folds.js'
import { naiveRights } from '../withdrawals/naive-rights.js'
import { namesOf } from '../withdrawals/names-of.js'
import type { Checker } from './checker.js'

/**
 * Checks each withdrawal at the moment when it is settled. Only the server that made it decides (W5). If a former
 * incarnation made it, the server knows all writes of its former incarnations (W6). It is certain of its own writes
 * (W7).
 *
 * Unless an operator asked for it, a withdrawal is compensated only because more was taken than there is. Open
 * withdrawals explain every debt (W4): the checker counts them from the cells. Where all servers let the lower id win,
 * only as many are compensated as the overdraw requires, the highest ids first (W16).
 */
export function soundCompensations(run: Run): Checker {
  run.probes.on('withdrawalDecided', (decision, server) => {
    const { node } = run.cluster.servers[server]!
    if (node !== undefined) look(run, server, node, decision)
  })
  return { invariants: ['W4', 'W5', 'W6', 'W7', 'W16'] }
}

function look(run: Run, server: number, node: MeshNode, decision: ProbeEvents['withdrawalDecided']): void {
  const { id, replica, storage, item, before, after } = decision
  const inspection = inspect(node)
  const partition = inspection.partitions.get(decision.partition)!
  const name = run.serverId(server)
  const what = `${name} brings ${id} to ${after}`
  run.checked('W5')
  run.checked('W7')
  if (serverOfReplica(replica) !== name) run.fail('W5', `${what}, which ${replica} made`, server)
  if (node.status().numberingHeld) run.fail('W7', `${what} before it has heard from its peers`, server)
  if (replica !== partition.ownReplica.replica) {
    run.checked('W6')
    // A withdrawal that its replica never numbered has passed to a later one, together with its debt.
    if (partition.folds.isEmpty && !hasCellOf(partition, decision))
      run.fail('W6', `${what} as a withdrawal of ${replica}, which never numbered it`, server)
    const elsewhere = run.holdings.elsewhere(server, topicKey(partition.name, replica))
    if (elsewhere > partition.known(replica) && !partition.folds.isReleased(replica)) {
      run.fail('W6', `${what}, though others know more of ${replica}`, server)
    }
  }
  if (after !== 'compensated' || before === 'parked') return
  const names = namesOf(node, item)
  if (names.length > 1) run.coverage.count('branch', 'compensatedAcrossRename')
  const rights = new Map<string, bigint>()
  for (const name of names) {
    for (const [holder, held] of naiveRights(partition, storage, name))
      rights.set(holder, (rights.get(holder) ?? 0n) + held)
  }
  run.checked('W4')
  let left = 0n
  for (const [holder, held] of rights) if (held < 0n || !inspection.isSuperseded(holder)) left += held
  if (left >= 0n) run.fail('W4', `${what} although ${left} ${item} are left`, server)
  const open = [...undecided(partition, storage, names)]
  const isById = run.options.resolvers.every((choice) => choice === 'lower-id')
  if (isById) run.checked('W16')
  if (isById && !losers(open, -left).has(id))
    run.fail('W16', `${what}, though later ones cover the ${-left} ${item} that are missing`, server)
  const { entries } = partition.table.findNamespace(CellKind.counter, storage)!
  for (const { replica: made, amount, item: taken } of open) {
    const entry = entries.get(taken)!
    const maker = naiveHolder(partition, entry, made)
    rights.set(maker, (rights.get(maker) ?? 0n) + BigInt(amount))
  }
  for (const [holder, held] of rights) {
    if (held < 0n) run.fail('W4', `${what} although nothing explains the debt of ${holder}`, server)
  }
}

function hasCellOf({ states, table }: Partition, decision: ProbeEvents['withdrawalDecided']): boolean {
  const entry = table.findNamespace(CellKind.provisional, decision.storage)?.entries.get(decision.id)
  const maker = states.get(decision.replica)
  return entry !== undefined && maker !== undefined && table.findCell(entry, maker.index) >= 0
}

/** The fewest withdrawals, highest ids first, that give back what is missing. */
function losers(open: readonly ProvisionalWithdrawal[], missing: bigint): Set<string> {
  const ids = new Set<string>()
  let restored = 0n
  for (const { amount, id } of [...open].sort((left, right) => (left.id < right.id ? 1 : -1))) {
    if (restored >= missing) break
    ids.add(id)
    restored += BigInt(amount)
  }
  return ids
}

function* undecided(
  partition: Partition,
  storage: string,
  names: readonly string[],
): Iterable<ProvisionalWithdrawal> {
  for (const entry of partition.table.findNamespace(CellKind.provisional, storage)?.entries.values() ?? []) {
    const withdrawal = readProvisional(partition, entry)?.withdrawal
    if (withdrawal && names.includes(withdrawal.item) && isUndecided(withdrawal.state)) yield withdrawal
  }
}
