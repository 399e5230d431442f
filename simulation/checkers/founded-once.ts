import { inspect } from '../../src/node/inspect.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** Servers whose lists of peers have a server in common found no group while any other disk holds one (RAFT-18). */
export function foundedOnce(run: Run): Checker {
  const { selfFounding } = run.options
  if (selfFounding === undefined || selfFounding === 'disjoint') return { invariants: [] }
  /** The servers that had a group when they last ran. */
  const members = new Set<number>()
  const observe = () => {
    for (const { node, number } of run.members) {
      if (node === undefined) continue
      if (inspect(node).groupId === '') members.delete(number)
      else members.add(number)
    }
  }
  run.onLostDisk(({ number }) => members.delete(number))
  run.probes.on('memberStarted', ({ entry }, server) => {
    if (entry !== 'found') return
    observe()
    run.checked('RAFT-18')
    const other = [...members].find((member) => member !== server)
    if (other !== undefined)
      run.fail('RAFT-18', `s${server} founds a group although s${other} has one`, server)
  })
  return { invariants: ['RAFT-18'], observe }
}
