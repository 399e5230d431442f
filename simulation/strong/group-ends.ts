import { serverOfReplica } from '../../src/base/model/identity.js'
import { GROUP_ENDED_KEY } from '../../src/consensus/kv/group-keys.js'
import { coreOf } from '../../src/node/internals.js'
import type { Run } from '../run/run.js'

/**
 * Records in favour of which group each group ended, whether by a log entry or by a recovery. The exported files
 * cannot show this, because a member may learn of the end from a server in a third group and name that one.
 */
export class GroupEnds {
  private readonly successors = new Map<string, Set<string>>()
  /** Servers that were recovered since the last observation. */
  private readonly recovered = new Set<string>()

  constructor(private readonly run: Run) {
    run.probes.on('memberStarted', ({ entry, member }) => {
      if (entry === 'recover') this.recovered.add(serverOfReplica(member))
    })
  }

  /** A member stays for an election timeout after the end of its group, which is longer than the pause between two calls. */
  observe(): void {
    for (const { name, node } of this.run.members) {
      if (node === undefined) continue
      const { durableState, strong } = coreOf(node)
      if (strong.status() === undefined) continue
      const { belongsTo, past } = durableState.raftDisk
      const former = past.ended.at(-1)
      if (this.recovered.delete(name) && former !== undefined) this.add(former, belongsTo)
      const goesOn = strong.get(GROUP_ENDED_KEY)
      if (goesOn) this.add(belongsTo, Buffer.from(goesOn.value).toString())
    }
  }

  /**
   * Finds a cycle of groups that ended in favour of each other. There must be none, since one group always prevails.
   */
  findCircle(): string | undefined {
    return [...this.successors.keys()].find((first) => {
      const reached = new Set(this.successors.get(first))
      for (const group of reached) for (const next of this.successors.get(group) ?? []) reached.add(next)
      return reached.has(first)
    })
  }

  private add(ended: string, successor: string): void {
    if (ended !== '' && successor !== '')
      this.successors.set(ended, (this.successors.get(ended) ?? new Set<string>()).add(successor))
  }
}
