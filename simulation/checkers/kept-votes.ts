import { serverOfReplica } from '../../src/base/model/identity.js'
import type { Run } from '../run/run.js'
import { strongOf } from '../strong/access.js'
import type { Checker } from './checker.js'

/** While all voters answer, a member with a disk replaces a voter without one within this time. */
const LIMIT_US = 3_000_000

/**
 * A server without a disk is no voter in a group that has voters with disks (RAFT-20): its votes end with its process.
 */
export function keptVotes(run: Run): Checker {
  const since = new Map<string, number>()
  const { durability, names } = run.options
  const isKept = (voter: string) => durability[names.indexOf(serverOfReplica(voter))] !== 'memory'
  return {
    invariants: ['RAFT-20'],
    observe() {
      if (run.options.founder === undefined) return
      const mixed = new Set<string>()
      for (const { machine, node } of run.members) {
        const status = node && strongOf(node).status()
        if (status?.raft.role !== 'leader' || !status.raft.committedInTerm || machine.process?.blocked)
          continue
        const { configuration, members } = status.raft
        const areHeard = members.every(
          (member) => member.active || !configuration.voters.includes(member.node),
        )
        run.checked('RAFT-20')
        if (areHeard && configuration.voters.some(isKept) && !configuration.voters.every(isKept))
          mixed.add(status.group.groupId)
      }
      for (const group of since.keys()) if (!mixed.has(group)) since.delete(group)
      for (const group of mixed) {
        const atUs = since.get(group) ?? run.nowUs
        since.set(group, atUs)
        if (run.nowUs - atUs > LIMIT_US)
          run.fail('RAFT-20', `a server without a disk votes in group ${group} with others`, undefined)
      }
    },
  }
}
