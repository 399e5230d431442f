import { serverOfReplica } from '../../../src/base/model/identity.js'
import { inspect } from '../../../src/node/inspect.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Run } from '../../run/run.js'
import { strongOf } from '../../strong/access.js'
import type { Host, Operator } from '../ageing/operator.js'

const WHOLE_WITHIN_MS = 45_000

/** What a calm requires of the Raft group. */
export class Group {
  private anchors = 0

  constructor(
    private readonly run: Run,
    private readonly operator: Operator,
  ) {}

  /** The names of the servers that vote, as the leader sees them. */
  voters(): string[] {
    const statuses = this.run.members.flatMap(({ node }) => (node && strongOf(node).status()?.raft) ?? [])
    const leader = statuses.find(
      ({ role, configurationApplied }) => role === 'leader' && configurationApplied,
    )
    return leader?.configuration.voters.map(serverOfReplica) ?? []
  }

  /** All servers belong to one group, which has as many voters as their settings allow (RAFT-18). */
  requireWhole(): Promise<void> {
    this.run.checked('RAFT-18')
    return this.operator.until('RAFT-18', () => this.whyNotWhole(), WHOLE_WITHIN_MS)
  }

  /** Each of these servers takes a lock, and places an anchor under it (C3). */
  async requireService(servers: readonly Host[]): Promise<void> {
    const place = (node: MeshNode) => {
      const position = { x: this.anchors++, y: 0, z: 0 }
      return node.anchors.create({ storage: 'vault', world: 'calm', position })
    }
    const serve = (node: MeshNode) => node.locks.executeAtomic('calm', () => place(node))
    await Promise.all(
      servers.map((server) => this.operator.require('C3', server, 'place an anchor under a lock', serve)),
    )
  }

  private whyNotWhole(): string | undefined {
    const { members, options } = this.run
    const groups = members.map(({ node }) => (node && inspect(node).groupId) || 'none')
    if (groups.includes('none') || new Set(groups).size > 1) return `the servers have the groups ${groups}`
    const able = members.filter(({ number }) => !options.nonVoters!.includes(number))
    const most = Math.min(able.length, options.node.raft!.maxVoters!)
    const voters = this.voters()
    const isRight =
      voters.length === (most % 2 === 0 ? most - 1 : most) &&
      voters.every((voter) => able.some(({ name }) => name === voter))
    return isRight ? undefined : `the voters are [${voters}], although ${able.length} servers may vote`
  }
}
