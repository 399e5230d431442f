/** Connects the strong group, the audit and the parts that move items to the other parts of a node. */

import { MeshAuditor } from '../../audit/mesh-auditor.js'
import type { RenamedIds } from '../../base/model/items/item-names.js'
import { partitionOfWorld } from '../../durable/commit/partitions.js'
import { describeDoubleFold } from '../../mesh/membership/core/double-folds.js'
import type { Partition } from '../../state/partition/partition.js'
import { isLasting } from '../config/config.js'
import { answerDoctor } from '../health/mesh-health.js'
import type { NodeCore } from '../node-core.js'
import { cutLedger } from '../rollback/cut-ledger.js'
import { reportRuns } from '../status/transfer-runs.js'
import { createStructure, type Structure } from './create-structure.js'
import type { NodeParts } from './node-parts.js'

export function nodeParts(core: NodeCore, names: RenamedIds): NodeParts {
  return {
    ...baseParts(core),
    view: core.view,
    names,
    capacityOf: (place) => core.registry.storages.capacityOf(place),
    knowsRenames: () => core.groups.knowsRenames && !names.areInDoubt,
    recorder: core.recorder,
    disk: core.disk,
    canWrite: () => core.isWritable,
    isMerging: () => !core.standingReport.mayStand,
    isLoading: () => core.readiness.standing === 'loading' || (names.areInDoubt && core.freshness.isAwaited),
    hasNotLoaded: (partition) => !core.hasCopyOf(partition),
    succession: {
      restores: () => core.retirements.restores(),
      due: (partition: Partition) => core.retirements.due(partition),
      mayEnd: (...fold) => core.retirements.mayEnd(...fold),
      reopenings: () => core.retirements.reopenings(),
      ended: (...fold) => core.retirements.ended(...fold),
      settled: (...fold) => core.retirements.settled(...fold),
      namedBy: (...fold) => core.retirements.namedBy(...fold),
    },
  }
}

export function buildStructure(core: NodeCore, parts: NodeParts): Structure {
  const { backends, directory } = core
  return createStructure({
    ...parts,
    isFirstRun: core.start.isFirstRun,
    isHeld: () => core.moveGate.isClosed,
    isOnFirstLoad: () => core.start.hasNeverLoaded && !core.readiness.reached,
    requireLoaded: () => core.requireLoaded(),
    onWritten: () => core.presence.strongWritten(),
    links: core.links,
    overlay: core.overlay,
    directory,
    awaitedPeers: () => core.swarm.awaited(),
    nominate: (nominee) => core.presence.nominate(nominee),
    backends,
    state: core.state,
    consistency: core.consistency,
    advertisementChanged: () => core.gossip.sendHeartbeats(),
    renamed: () => {
      core.storages.renamed()
      core.reachable.ask()
    },
    withdrawals: core.settlements,
    changed: (partition, entry) => core.changes.changedHere(partition, entry),
    membersChanged: () => core.changes.membersChanged(),
    keepsWorld: (world) =>
      isLasting(core.config) &&
      core.worlds.list().includes(world) &&
      core.hasCopyOf(core.partition(partitionOfWorld(world))!),
    onTaken: (entry) => {
      core.returned.taken(entry)
      core.inheritedWorlds.look()
    },
    onDoubleFold: (last) => reportOnce(core, describeDoubleFold(last)),
  })
}

function reportOnce({ config, losses }: NodeCore, message: string): void {
  if (losses.messages('doubled').some((earlier) => earlier.startsWith(message))) return
  config.logger.error({}, message)
  losses.add('doubled', message)
}

export function buildAuditor(core: NodeCore): MeshAuditor {
  const { config, duplicates, durableState, environment, gossip, groups, settlements, view } = core
  return new MeshAuditor({
    ...config,
    isKeeper: () => core.presence.isKeeper,
    vocabulary: core.vocabulary,
    duplicates,
    environment,
    durableState,
    gossip,
    groups,
    settlements,
    view,
    writeSums: () => core.recorder?.writeSums(),
    isSaveBusy: (scope) => core.saves.isBusy(scope),
    reportRuns: (ids) => reportRuns(core, ids),
    findings: (isRoutine) => answerDoctor(core, isRoutine),
    cutLedger: (filter) => cutLedger(core, filter),
  })
}

export function baseParts(
  core: NodeCore,
): Pick<NodeCore, 'config' | 'durableState' | 'emitter' | 'environment' | 'gossip'> {
  const { config, durableState, emitter, environment, gossip } = core
  return { config, environment, durableState, emitter, gossip }
}
