import type { MeshNode } from '../../../src/node/mesh-node.js'
import { Agreement } from '../../run/agreement.js'
import { openRetirement } from '../../run/retirements-end.js'
import type { Run } from '../../run/run.js'
import { withoutWaking } from '../../run/sleep-sooner.js'
import { heldRights, whyNotClaimed } from '../../withdrawals/held-rights.js'
import { partitionsOf } from '../../withdrawals/provisionals.js'
import type { Host, Operator } from './operator.js'

/** A mesh that has all it needs finishes each kind of work within this time, even if a short fault is still to come. */
const CALM_MS = 45_000

/**
 * Waits until every retirement has ended and freed its rights (F9), the rights of former replicas are claimed (F4), and the servers agree
 * (C2). The members that are not present have left standing reports.
 */
export async function calm(run: Run, operator: Operator, present: readonly Host[]): Promise<void> {
  const demand = (invariant: string, whyNot: () => string | undefined) =>
    operator.until(invariant, () => withoutWaking(run, whyNot), CALM_MS)
  const onAnyServer = (whyNot: (node: MeshNode) => string | undefined) =>
    present.map(({ node }) => node && whyNot(node)).find((reason) => reason !== undefined)
  await demand('F9', () => openRetirement(run) ?? onAnyServer(whatIsLocked))
  await demand('F4', () => onAnyServer(whyNotClaimed))
  const numbers = present.map(({ number }) => number)
  const agreement = new Agreement(run, false)
  await demand('C2', () => agreement.whyNot(numbers))
  run.ledger.secure((server) => numbers.includes(server) || server >= run.members.length)
}

function whatIsLocked(node: MeshNode): string | undefined {
  for (const partition of partitionsOf(node)) {
    const [locked] = heldRights(partition, (holder) => partition.folds.gone.has(holder))
    if (locked) return `the retired ${locked.holder} still has the rights to ${locked.held} ${locked.item}`
  }
  return undefined
}
