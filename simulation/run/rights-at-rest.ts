import { PASS_PAUSE_MS } from '../../src/items/keepers/core/idle-rights.js'
import { FORGOTTEN_AFTER_MS } from '../../src/items/withdrawals/core/demand.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { isStorage } from '../../src/state/table/namespace.js'
import { heldRights } from '../withdrawals/held-rights.js'
import { neededForUndo } from '../withdrawals/needed-for-undo.js'
import type { Run } from './run.js'

/** Within this time every demand is forgotten, and a pass over the dormant storages has followed. */
const REST_MS = FORGOTTEN_AFTER_MS + PASS_PAUSE_MS + 30_000
/** A mesh has fallen quiet when it has made no grant for this long, which is several rounds of the sweep. */
const QUIET_MS = 8_000

/** Once the games have ended, idle rights reach a keeper (P1), and then the grants cease (P2). */
export async function rightsAtRest(
  run: Run,
  pass: (ms: number, done: () => boolean) => Promise<void>,
): Promise<void> {
  if (!run.options.keepers?.length || run.over) return
  let grantedUs = run.nowUs
  run.probes.on('rightsHandedOver', ({ cause }) => {
    if (cause === 'idle') grantedUs = run.nowUs
  })
  const isQuiet = () => run.nowUs - grantedUs >= QUIET_MS * 1000
  const idle = () =>
    run.members.map(({ node }) => node && idleRightsOf(node)).find((found) => found !== undefined)
  await pass(REST_MS, () => isQuiet() && idle() === undefined)
  if (run.over) return
  run.checked('P1')
  run.checked('P2')
  const left = idle()
  if (!isQuiet()) run.fail('P2', `rights still move ${REST_MS} ms after the last operation`, undefined)
  else if (left) run.fail('P1', `after ${REST_MS} ms ${left}`, undefined)
}

function idleRightsOf(node: MeshNode): string | undefined {
  const { keepers, partitions, replica } = inspect(node)
  if (node.members.list().some(({ keeper, self }) => self && keeper)) return undefined
  for (const partition of partitions.values()) {
    if (keepers(partition.name).length === 0) continue
    for (const { entry, held, item } of heldRights(partition, (holder) => holder === replica)) {
      const storage = partition.table.namespaceOf(entry)
      if (!isStorage(storage)) continue
      const { most } = neededForUndo(inspect(node), {
        partition: partition.name,
        storage: storage.name,
        item,
      })
      if (held > most) return `${replica} still has the rights to ${held} ${item} in ${storage.name}`
    }
  }
  return undefined
}
