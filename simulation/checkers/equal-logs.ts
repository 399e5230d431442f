import { encodeMessage } from '../../src/base/codec/encode.js'
import { hashBytes, hashText } from '../../src/base/util/hash.js'
import type { StateMachine } from '../../src/consensus/kv/state-machine.js'
import { inspect } from '../../src/node/inspect.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/**
 * Members apply the same commands at the same log indexes, with the same results (RAFT-11). So they have the same state
 * at the same index (RAFT-12). This is Raft's state-machine safety.
 */
export function equalLogs(run: Run): Checker {
  const entries = new Map<string, number>()
  const states = new Map<string, { readonly hash: number; readonly server: number }>()
  const seen = new Map<number, number>()
  run.probes.on('commandApplied', ({ command, group, index, result }) => {
    const place = `${group} index ${index}`
    const hash = hashText(JSON.stringify(result), hashBytes(command))
    if (entries.has(place)) run.checked('RAFT-11')
    const before = entries.get(place) ?? hash
    entries.set(place, before)
    if (before === hash) return
    run.fail(
      'RAFT-11',
      `two members apply different commands or get different results at ${place}`,
      undefined,
    )
  })
  return {
    invariants: ['RAFT-11', 'RAFT-12'],
    observe() {
      for (const server of run.cluster.servers) {
        if (server.node === undefined) continue
        const { strongGroup, strongState } = inspect(server.node)
        const { appliedIndex } = strongState
        if (appliedIndex === 0 || seen.get(server.number) === appliedIndex) continue
        seen.set(server.number, appliedIndex)
        const place = `${strongGroup} index ${appliedIndex}`
        const hash = hashOfState(strongState)
        if (states.has(place)) run.checked('RAFT-12')
        const other = states.get(place) ?? { hash, server: server.number }
        states.set(place, other)
        if (other.hash === hash) continue
        run.fail('RAFT-12', `s${other.server} and ${server.name} differ at ${place}`, server.number)
      }
    },
  }
}

function hashOfState(machine: StateMachine): number {
  let hash = machine.revision
  for (const chunk of machine.snapshot()) hash = hashText(String(hashBytes(encodeMessage(chunk))), hash)
  return hash
}
