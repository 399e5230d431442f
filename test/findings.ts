import type { MeshNode } from '../src/index.js'
import { type Finding, judge } from '../src/node/health/verdict.js'
import { coreOf } from '../src/node/internals.js'
import { Monitor } from '../src/node/status/monitor.js'

/** What one check of `doctor` finds on a node that is not served to operators. */
export function findingsOf(node: MeshNode, check: string): Finding[] {
  const monitor = new Monitor(coreOf(node))
  const { findings } = judge(monitor.facts())
  monitor.stop()
  return findings.filter((finding) => finding.check === check)
}
