import t from 'tap'
import type { Run } from '../../simulation/run/run.js'
import { GroupSurvival } from '../../simulation/strong/group-survival.js'
import { registerCore } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { NodeCore } from '../../src/node/node-core.js'

/** A running node whose journal names that group; `voters`: it leads the group already. */
function nodeIn(groupId: string, voters?: readonly string[]): MeshNode {
  const node = {} as MeshNode
  const configuration = { voters, learners: [] }
  const raft = { role: 'leader', term: 1, committedInTerm: true, configurationApplied: true, configuration }
  const strong = { status: () => voters && { group: { groupId }, raft } }
  const durableState = { raftDisk: { belongsTo: groupId }, partitions: {} }
  registerCore(node, { durableState, links: {}, strong } as unknown as NodeCore)
  return node
}

function survivalOf(...nodes: readonly MeshNode[]): GroupSurvival {
  const servers = nodes.map((node, number) => ({ node, number }))
  const options = { names: ['s0', 's1'], durability: ['group', 'group'], founder: 0 }
  return new GroupSurvival({ options, cluster: { servers } } as unknown as Run)
}

t.test(
  'founders, seed 39228960547991: the only disk of a group is kept while its server starts',
  async (t) => {
    const leader = nodeIn('one', ['s1@1'])
    t.notOk(survivalOf(nodeIn('other'), leader).mayLose(0), 'it takes no part in its group yet')
    t.notOk(survivalOf(nodeIn('other', ['s0@1']), leader).mayLose(0))
    t.ok(survivalOf(nodeIn(''), leader).mayLose(0), 'it belongs to none')
    t.ok(survivalOf(nodeIn('one'), leader).mayLose(0), 'it has no vote')
    t.notOk(survivalOf(nodeIn('one'), leader).mayLose(1))
  },
)
