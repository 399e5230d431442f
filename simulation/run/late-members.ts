import { Retiring } from '../../src/mesh/membership/core/retiring.js'
import type { Run } from './run.js'

/**
 * Returns a function that says whether a server joined only after the last numbers of a retired replica were fixed. Nobody could
 * ask such a server. What it holds beyond them is refused, and then dropped (docs/internals/garbage-collection.md).
 */
export function watchLateMembers(run: Run): (last: string, server: string) => boolean {
  const asked = new Map<string, ReadonlySet<string>>()
  run.override(Retiring.prototype, 'next', (original) => {
    return function (this: Retiring, server, mesh) {
      const step = original.call(this, server, mesh)
      if (step?.do === 'reclaim') asked.set(this.entries.get(server)!.last, new Set(mesh.members.keys()))
      return step
    }
  })
  return (last, server) => asked.get(last)?.has(server) === false
}
