import type { NodeCore } from '../node-core.js'
import { describeNode, type NodeStatus } from './status.js'

export function statusOf(core: NodeCore): NodeStatus {
  const { config, durables, groups, links, transfers } = core
  return describeNode({
    config,
    durables,
    groups,
    strongProblem: core.home.problem ?? groups.problem,
    nameRefused: core.readiness.nameRefused,
    address: links.listenAddress,
    links: links.links.size,
    ...links.relayStatus,
    members: core.view.holders().length,
    partitions: [...core.partitions()],
    ...core.upkeep.status(),
    retiring: core.retirements.status(),
    transfers: { owned: transfers.count, moved: transfers.moved },
    uptimeMs: core.environment.clock.monotonicMs() - core.startedMs,
  })
}
