import { coreOf } from '../../node/internals.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Run } from './run.js'

/** A departure may wait for earlier folds about as long as those have had, which is at most the time for faults. */
const END_WITHIN_MS = 120_000

/** In a healed mesh every retirement ends (F9). */
export async function retirementsEnd(
  run: Run,
  pass: (ms: number, done: () => boolean) => Promise<void>,
): Promise<void> {
  if (openRetirement(run) !== undefined) await pass(END_WITHIN_MS, () => openRetirement(run) === undefined)
  if (run.over) return
  if (run.members.some(({ node }) => node && hasEndedAny(node))) run.checked('F9')
  const open = openRetirement(run)
  if (open !== undefined) run.fail('F9', `after ${END_WITHIN_MS} ms ${open}`, undefined)
}

function hasEndedAny(node: MeshNode): boolean {
  return coreOf(node).durableState.partitions.shared.folds.gone.retired.size > 0
}

export function openRetirement({ members }: Run): string | undefined {
  for (const { name, node } of members) {
    const [open] = node ? coreOf(node).retirements.status() : []
    if (open) return `${name} sees ${open.serverId} ${open.phase}, waiting for ${open.waitsFor.join(', ')}`
  }
  return undefined
}
