import { isUndone } from '../../src/durable/checkpoints/scoped-operation.js'
import { SHARED_PARTITION } from '../../src/durable/commit/partitions.js'
import { inspect, type NodeInspection } from '../../src/node/inspect.js'
import { CellKind } from '../../src/state/model/cell.js'
import { DEPOT, EXCHANGE, hasCheats, KIT } from '../run/dealers.js'
import { POOL } from '../run/for-factory.js'
import type { Run } from '../run/run.js'
import { TRAVELLERS_ITEM, TRAVELLERS_STORAGES, travellersWithhold } from '../run/travellers.js'
import type { Checker } from './checker.js'

/** A server always holds the rights that the undos of all its sessions need, and no insertion ever becomes a correction (U15). */
export function insertionsWithheld(run: Run): Checker {
  const isFactory = run.options.workload === 'factory'
  const isWithheld = () => hasCheats(run) || isFactory || travellersWithhold(run)
  run.probes.on('insertionReconciled', (event, server) => {
    if (!isWithheld()) return
    run.checked('U15')
    if (!event.isUndone) run.fail('U15', `an insertion of ${event.scope} becomes a correction`, server)
  })
  return {
    invariants: ['U15'],
    observe() {
      if (!isWithheld()) return
      // A move keeps the name that its item had, so the undos of a renamed item cannot be matched with its rights.
      const [storages, items] = isFactory
        ? [[POOL], run.items.filter((item) => !run.renamed.has(item))]
        : hasCheats(run)
          ? [[DEPOT, EXCHANGE], Object.keys(KIT)]
          : [TRAVELLERS_STORAGES, [TRAVELLERS_ITEM]]
      for (const { node, number } of run.members)
        if (node) requireRights(run, inspect(node), number, storages, items)
    },
  }
}

function requireRights(
  run: Run,
  node: NodeInspection,
  server: number,
  storages: readonly string[],
  items: readonly string[],
): void {
  const { own, table } = node.partitions.get(SHARED_PARTITION)!
  for (const storage of storages)
    for (const item of items) {
      const entry = table.awakeNamespace(CellKind.counter, storage)?.entries.get(item)
      if (entry === undefined) continue
      const needed = neededByAll(node, storage, item)
      if (own.rights(entry) < needed)
        run.fail(
          'U15',
          `undos need ${needed} ${item} in ${storage}, but only ${own.rights(entry)} are here`,
          server,
        )
    }
}

/** Plays each session's undo, newest move first, and adds up what each has taken out at its worst moment. */
function neededByAll(node: NodeInspection, storage: string, item: string): number {
  const undos = new Map<string, { taken: number; most: number }>()
  const moves = node.undoableOperations().filter((move) => !isUndone(move) && !node.isFinal(move))
  for (const { changes, scopes, undone } of moves.sort((one, other) => other.number - one.number)) {
    const change = changes.find((each) => each.storage === storage && each.item === item)
    if (!change) continue
    const before = undos.get(scopes[0]!) ?? { taken: 0, most: 0 }
    const taken = before.taken + Number(change.deposited) - Number(change.withdrawn) - Number(undone)
    undos.set(scopes[0]!, { taken, most: Math.max(before.most, taken) })
  }
  return [...undos.values()].reduce((sum, { most }) => sum + most, 0)
}
