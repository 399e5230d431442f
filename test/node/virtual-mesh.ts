import type { Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { TestMesh, type TestMeshOptions, type TestNodeOptions } from '../../src/testing.js'
import { until } from '../until.js'

export const LASTING_VOTERS = { heartbeatMs: 50, electionMs: 300, voterGraceMs: 60_000 }

/** A mesh in virtual time, which stops with the test. */
export function virtualMesh(t: Test, options: TestMeshOptions = {}): TestMesh {
  const mesh = new TestMesh(options)
  t.teardown(() => mesh.stop())
  return mesh
}

export async function threeVoters(
  t: Test,
): Promise<{ mesh: TestMesh; a: MeshNode; b: MeshNode; c: MeshNode }> {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a', { raft: LASTING_VOTERS })
  const b = await mesh.start('b', { raft: LASTING_VOTERS })
  const c = await mesh.start('c', { raft: LASTING_VOTERS })
  await until(() => a.raft.view()?.peers.filter(({ voter }) => voter).length, { is: 3, mesh })
  return { mesh, a, b, c }
}

/** One server for each letter of `names`, after they have run for `ms`. */
export async function meshAfter(t: Test, ms: number, names: string, options: TestNodeOptions = {}) {
  const mesh = virtualMesh(t)
  const nodes: MeshNode[] = []
  for (const name of names) nodes.push(await mesh.start(name, options))
  await mesh.pass(ms)
  return { mesh, nodes: nodes as [MeshNode, MeshNode, MeshNode, ...MeshNode[]] }
}
