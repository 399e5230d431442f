import { Agreement } from '../../run/agreement.js'
import { openRetirement } from '../../run/retirements-end.js'
import type { Run } from '../../run/run.js'
import { withoutWaking } from '../../run/sleep-sooner.js'
import { whyNotClaimed } from '../../withdrawals/held-rights.js'
import type { Operator } from './operator.js'

/** A mesh that has all it needs finishes each kind of work within this time, even if a short fault is still to come. */
const CALM_MS = 45_000

/** Starts every member. Then all retirements end (F9), former replicas' rights are claimed (F4), and all agree (C2). */
export async function calm(run: Run, operator: Operator): Promise<void> {
  const demand = (invariant: string, whyNot: () => string | undefined) =>
    operator.until(invariant, () => withoutWaking(run, whyNot), CALM_MS)
  const present = run.members
  await Promise.all(present.map((server) => operator.start(server)))
  await demand('F9', () => openRetirement(run))
  await demand('F4', () => present.map(({ node }) => node && whyNotClaimed(node)).find(Boolean))
  const agreement = new Agreement(run, false)
  await demand('C2', () => agreement.whyNot(present.map(({ number }) => number)))
  run.ledger.secure(() => true)
}
