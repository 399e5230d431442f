import { keptOf } from '../run/kept.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

interface Memory {
  kept: Set<string>
  readonly forgotten: Set<string>
}

/** What a server has forgotten does not come back while its process lives (K2), unless somebody does it again. */
export function forgottenForGood(run: Run): Checker {
  const memories = new Map<string, Memory>()
  return {
    invariants: ['K1', 'K2'],
    observe() {
      if (run.options.node.operationRetentionMs === undefined) return
      for (const server of run.cluster.servers) {
        if (server.node === undefined) continue
        const process = `${server.number} ${server.generation}`
        const memory = memories.get(process) ?? { kept: new Set(), forgotten: new Set() }
        const kept = new Set(keptOf(server.node))
        for (const what of memory.kept) if (!kept.has(what)) memory.forgotten.add(what)
        if (memory.forgotten.size > 0) run.checked('K2')
        for (const what of kept) {
          const isDoneAgain = (run.repeated.get(what.replace('operation ', ''))?.effects ?? 0) > 1
          if (memory.forgotten.has(what) && !isDoneAgain)
            run.fail('K2', `${server.name} had forgotten ${what}, and has it again`, server.number)
        }
        memories.set(process, { kept, forgotten: memory.forgotten })
      }
    },
  }
}
