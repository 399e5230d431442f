import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'

/** Stops a server as if it had missed the majority at that moment, so that retirements and folds wait for it. */
export function stopWithoutReport(node: MeshNode): ReturnType<MeshNode['stop']> {
  Object.defineProperty(coreOf(node).standingReport, 'isDue', { value: false })
  return node.stop()
}
