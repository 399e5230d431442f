import { unquotedItemId } from '../../src/base/model/items/item-id.js'
import { idOfKey } from '../../src/base/model/items/item-names.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Run } from '../run/run.js'
import { allNamespaces } from '../run/sleep-sooner.js'
import { partitionsOf } from '../withdrawals/provisionals.js'
import { inTurn, TIMEOUT_MS, untilItComesAbout } from './come-about.js'
import { withdrawals } from './withdrawals.js'
import type { Workload } from './workload.js'

/** A healed mesh has moved everything to the new names within this time. */
const MOVED_WITHIN_MS = 30_000
/** Time for `finishRenames`. */
export const RENAMED_WITHIN_MS = MOVED_WITHIN_MS + 5_000

/**
 * The workload of withdrawals, while the items get other names. The servers learn that one after another, and are asked
 * for items under either name all the time.
 */
export const renames: Workload = {
  name: 'renames',
  finishMs: RENAMED_WITHIN_MS,
  begin(run) {
    for (const item of run.items) run.renamed.set(item, item.replace('item', 'renamed'))
    withdrawals.begin(run)
    beginRenames(run)
  },
  finish: finishRenames,
}

/** The same, but the items have upper-case ids, which the mesh merges into their lower-case forms all at once. */
export const upperCase: Workload = {
  ...renames,
  name: 'upper-case',
  begin(run) {
    for (const item of run.items) run.renamed.set(item, lowerCase(item))
    withdrawals.begin(run)
    beginRenames(run)
  },
}

function lowerCase(id: string): string {
  return unquotedItemId(id).toLowerCase()
}

/** Renames all of `run.renamed` during the safety phase. */
export function beginRenames(run: Run): void {
  const random = run.cluster.kernel.random.fork('renames')
  for (const [from, to] of run.renamed)
    run.cluster.after(random.uniform() * 0.8 * run.options.safetyMs, () => inTurn(run, [rename(from, to)]))
  run.plannedEvents += run.renamed.size
}

/** In the end both names are one kind of item on every server, and all of it is stored under the new one (C4). */
export function finishRenames(run: Run): void {
  void untilRenamed(run)
}

/** The same for a story that goes on afterwards. */
export function untilRenamed(run: Run): Promise<void> {
  const steps = [...run.renamed].map(([from, to]) => rename(from, to))
  let areRenamed = false
  inTurn(run, steps, () => {
    areRenamed = true
  })
  const whyNot = () => (areRenamed ? whatIsLeft(run) : 'not all are renamed yet')
  return untilItComesAbout(run, 'C4', 'not one kind of item', MOVED_WITHIN_MS, whyNot)
}

function rename(from: string, to: string): (node: MeshNode) => Promise<unknown> {
  if (to === lowerCase(from)) return (node) => node.renames.mergeUpperCase({ timeoutMs: TIMEOUT_MS })
  // Players use the new name before the servers know of it.
  return (node) => node.renames.create(idOfKey(from), idOfKey(to), { merge: true, timeoutMs: TIMEOUT_MS })
}

function whatIsLeft(run: Run): string | undefined {
  for (const { name, node, number } of run.cluster.servers) {
    if (node === undefined) continue
    for (const place of run.places.filter((each) => run.hosts(number, each))) {
      const storage = run.storage(node, place)
      for (const [from, to] of run.renamed) {
        run.checked('C4')
        if (storage.visible(from) !== storage.visible(to))
          return `${name} counts ${from} and ${to} by themselves`
      }
    }
    const left = leftUnderFormerNames(run, node)
    if (left !== undefined) return `${name} still has ${left}`
  }
  return undefined
}

function leftUnderFormerNames(run: Run, node: MeshNode): string | undefined {
  for (const partition of partitionsOf(node)) {
    for (const { entries, kind, name } of allNamespaces(partition.table)) {
      if (kind !== CellKind.counter) continue
      for (const from of run.renamed.keys()) {
        const entry = entries.get(from)
        const held = entry === undefined ? [] : [...partition.rightsOf(entry)]
        const [holder, amount] = held.find(([, rights]) => rights !== 0) ?? []
        if (holder !== undefined) return `rights of ${holder} to ${amount} ${from} in ${name}`
      }
    }
  }
  return undefined
}
