import { serverOfReplica } from '../../src/base/model/identity.js'
import { SHARED_PARTITION } from '../../src/durable/commit/partitions.js'
import { inspect } from '../../src/node/inspect.js'
import { POOL } from '../run/for-factory.js'
import type { Run } from '../run/run.js'
import { naiveRights } from '../withdrawals/naive-rights.js'
import type { Output } from '../workloads/factory/books.js'
import {
  type MachinePlan,
  namesOfItem,
  type Plan,
  perSecond,
  producedPerSecond,
} from '../workloads/factory/plan.js'
import { fairShares } from './fair-shares.js'

/** A window is short, and items come in lumps, so a machine need only get this part of its share. `bench factory` measures the rest. */
const LEAST_PART = 0.5
/** A consumer that takes nothing may hold the rights to this much of the production. */
const MOST_HELD_SECONDS = 8

/** In a window without faults, each of these machines has used a good part of its max-min fair share of the supply (W25). */
export function requireFedMachines(
  run: Run,
  machines: readonly MachinePlan[],
  output: Output,
  seconds: number,
): void {
  const sharesOf = (item: string) => {
    const rivals = machines.filter(({ items }) => items.includes(item))
    const wants = rivals.map((machine) => perSecond(machine) * seconds)
    const shares = fairShares(wants, output.supplied.get(item) ?? 0)
    return new Map(rivals.map((machine, index) => [machine, shares[index]!]))
  }
  const shares = new Map(run.items.map((item) => [item, sharesOf(item)]))
  for (const machine of machines) {
    const { amount, items, name, server, way } = machine
    const share = Math.floor(Math.min(...items.map((item) => shares.get(item)!.get(machine)!)))
    const used = output.used.get(name) ?? 0
    run.checked('W25')
    // The window may end just before the machine's next batch is complete.
    if (used + amount >= LEAST_PART * share) continue
    const what = `${name} (${way}, ${amount} at a time) got ${used} ${items.join(' and ')} in ${seconds} s`
    run.fail('W25', `${what}, although its fair share is ${share}`, server)
  }
}

/** A server whose machines have stopped taking holds back little of a scarce item, as the first server sees it (W26). */
export function requireLittleHeldBack(run: Run, plan: Plan, trouble: string): void {
  const partition = inspect(run.members[0]!.node!).partitions.get(SHARED_PARTITION)!
  const { name } = run.members[plan.victim]!
  for (const item of run.items) {
    const held = namesOfItem(run, item)
      .flatMap((each) => [...naiveRights(partition, POOL, each)])
      .reduce((sum, [replica, rights]) => sum + (serverOfReplica(replica) === name ? Number(rights) : 0), 0)
    const produced = producedPerSecond(plan, item)
    run.checked('W26')
    if (held > MOST_HELD_SECONDS * produced)
      run.fail(
        'W26',
        `${name} is ${trouble}, and holds ${held} ${item}, of which ${produced} are made a second`,
        plan.victim,
      )
  }
}
