import type { MeshNode } from '../../../src/node/mesh-node.js'
import { unwrapState } from '../../../src/saves/core/save-envelope.js'
import { POOL } from '../../run/for-factory.js'
import { inTransit } from '../../run/in-transit.js'
import type { Run } from '../../run/run.js'
import { itemOf, worldOf } from './blocks.js'
import { namesOfItem } from './plan.js'
import type { SavedState } from './sessions.js'
import type { Works } from './works.js'

/** Once the games have closed, the storages and the saves hold what was made and not used, as every server sees it (T4). */
export function requireExactCount(run: Run, works: Works): void {
  for (const item of run.items) {
    const { least, most } = works.books.bounds(item)
    const elsewhere = inMachineStorages(run, works, item) + takenBySessions(run, works, item)
    for (const { name, node, number } of run.members) {
      const found = elsewhere + inSharedStorages(run, node!, item)
      run.checked('T4')
      if (found < least || found > most)
        run.fail('T4', `${name} finds ${found} ${item}, and the moves allow ${least} to ${most}`, number)
    }
  }
}

function inSharedStorages(run: Run, node: MeshNode, item: string): number {
  const transit = inTransit(node)
  const pooled = node.storage(POOL).visible(item)
  return Number(namesOfItem(run, item).reduce((sum, name) => sum + (transit.get(name) ?? 0n), pooled))
}

function inMachineStorages(run: Run, { plan }: Works, item: string): number {
  return plan.machines
    .filter((machine) => machine.way === 'anchor' && itemOf(machine) === item)
    .map(({ name, server }) => run.members[server]!.node!.storage(name, { world: worldOf(run, server) }))
    .reduce((sum, storage) => sum + Number(storage.visible(item)), 0)
}

/** What the stored saves hold or are owed, beyond what their farms have made and their machines have not used. */
function takenBySessions(run: Run, { tables }: Works, item: string): number {
  const names = namesOfItem(run, item)
  let taken = 0
  for (const [id, { json }] of [...tables.values()].flatMap(({ saves }) => [...saves])) {
    const { debts, state } = unwrapState(JSON.parse(json), id)
    const { boxes, made } = state as SavedState
    for (const box of Object.values(boxes)) for (const name of names) taken += box[name] ?? 0
    for (const { amount, text } of debts) if (names.includes(text)) taken += Number(amount)
    taken -= made[item] ?? 0
  }
  return taken
}
