import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Run } from './run.js'

const END_WITHIN_MS = 60_000

/** In a healed mesh every retirement ends (F9). */
export async function retirementsEnd(
  run: Run,
  pass: (ms: number, done: () => boolean) => Promise<void>,
): Promise<void> {
  if (unfinished(run) !== undefined) await pass(END_WITHIN_MS, () => unfinished(run) === undefined)
  if (run.over) return
  if (run.members.some(({ node }) => node && hasEndedAny(node))) run.checked('F9')
  const open = unfinished(run)
  if (open !== undefined) run.fail('F9', `after ${END_WITHIN_MS} ms ${open}`, undefined)
}

function hasEndedAny(node: MeshNode): boolean {
  return coreOf(node).durableState.partitions.shared.folds.gone.retired.size > 0
}

/** With every member back, that includes the retirements which the status hides because they wait only for stopped ones. */
function unfinished(run: Run): string | undefined {
  for (const { name, node } of run.members) {
    const [fenced] = node ? coreOf(node).durableState.partitions.gone.fenced.values() : []
    if (fenced) return openRetirement(run) ?? `${name} has not seen the retirement of ${fenced} end`
  }
  return undefined
}

export function openRetirement({ members }: Run): string | undefined {
  for (const { name, node } of members) {
    const [open] = node ? coreOf(node).retirements.status() : []
    if (open) return `${name} sees ${open.serverId} ${open.phase}, waiting for ${open.waitsFor.join(', ')}`
  }
  return undefined
}
