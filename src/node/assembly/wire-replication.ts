import type { ReplicaId } from '../../base/model/identity.js'
import { lostWritesPatienceMs } from '../../base/model/timings.js'
import { firstFew } from '../../base/util/first-few.js'
import type { Incarnation } from '../../durable/commit/journal-records.js'
import { Consistency } from '../../items/levels/consistency.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import { numberIn } from '../../mesh/membership/core/retiring.js'
import { MeshView, releasedNameKey } from '../../mesh/membership/mesh-view.js'
import { StartupCheck } from '../../mesh/membership/startup-check.js'
import { WriterIdentity } from '../../mesh/membership/writer-identity.js'
import { guardStart } from '../lifecycle/older-servers.js'
import { StandingReport } from '../lifecycle/standing-report.js'
import type { NodeCore } from '../node-core.js'
import { firstPeers } from './create-backend.js'
import { createGossip } from './create-gossip.js'
import { createDuplicateServerCheck } from './create-links.js'
import type { OpenParts } from './open-parts.js'

export function buildGossip(core: NodeCore, opened: OpenParts): GossipDriver {
  const { config, durableState, environment } = core
  return createGossip({
    config,
    environment,
    durableState,
    keyPair: opened.keyPair,
    keyOf: (server) => core.view.nameOwner(server),
    serverEvents: core.events.server,
    isMember: (server) => core.directory.isMember(server),
    ownWritesLost: (replica, number, name) => core.writerIdentity.writesLost(replica, number, name),
    digestHeard: (server, digest, isReport) => {
      core.readiness.digestHeard()
      core.startupCheck.heardFrom(server, digest, isReport)
      core.worldLoads.heardFrom(server, digest)
      core.writerIdentity.progressed()
    },
    loadStage: () => core.startupCheck.stage,
    isClosed: () => core.standingReport.mayStand,
    holdsNothing: (server, partition, replica) => {
      const report = core.view.confirmedReportOf(server)
      return report !== undefined && numberIn(report.portions, partition, replica) === 0
    },
    linkDown: (server) => core.startupCheck.linkDown(server),
    merged: (replica) => merged(core, replica),
    acknowledged: () => {
      core.consistency.acknowledged()
      core.joining.advance()
    },
    groups: () => core.groups,
    onBorrowMessage: (server, type, tuple) => core.settlements.receive(server, type, tuple),
    onAuditMessage: (server, type, tuple) => core.auditor.receive(server, type, tuple),
    onSaveMessage: (server, type, tuple) => core.saves.receive(server, type, tuple),
    onStoreMessage: (server, type, tuple) => core.saves.admission.tokenService.receive(server, type, tuple),
    onDepositMessage: (server, type, tuple) => core.duplicates.checks.receive(server, type, tuple),
    onHoldMessage: (server, type, tuple) => core.meshHold.receive(server, type, tuple),
    knownServers: (partition) => core.view.knownServers(partition),
    admissionOf: (server) => core.view.admissionInQuorums(server),
    lasting: () => core.view,
    isReady: () => core.readiness.reached,
    isObserver: (server) => core.view.isObserver(server),
    isFormer: (replica) => core.view.isFormer(replica),
    holders: (partition) => core.view.holders(partition),
    awaitedReports: (partition) => [
      ...core.view.formerWrites.takeAwaited(partition),
      ...unheardFirstPeers(core),
      ...core.worldLoads.awaitedReports(partition),
    ],
    hasMemberCell: (server) => core.directory.get(server) !== undefined,
    members: {
      memberCount: () => core.directory.members().size,
      isLasting: (server) => core.view.isLasting(server),
    },
    onStance: () => core.overlay.linksChanged(),
    onStatusChange: () => core.reachable.ask(),
  })
}

/**
 * A member whose report may stand sends no digest until the Raft group has answered it, and a voter that has heard no peer
 * does not vote. A server therefore asks for the version vectors of linked peers until it has heard one.
 */
function unheardFirstPeers(core: NodeCore): string[] {
  if (!core.startupCheck.awaitsFirstPeer) return []
  return [...core.links.links.keys()].filter((server) => !core.view.isObserver(server))
}

function merged(core: NodeCore, replica: ReplicaId): void {
  core.view.formerWrites.heardOf(replica)
  for (const part of [core.startupCheck, core.writerIdentity]) part.progressed()
  core.worldLoads.check()
  core.consistency.merged()
}

export function buildView(core: NodeCore): MeshView {
  const { config, durableState } = core
  return new MeshView(
    config.serverId,
    core.directory,
    core.gossip.membership,
    (server) => core.state.get(releasedNameKey(server)),
    durableState.partitions.gone,
    () => core.groups.knowsRetirements,
    () => core.trust.parts.entries,
    () => core.stoppedMembers,
    () => Math.max(0, core.gossip.time.nowMs()),
  )
}

export function buildConsistency(core: NodeCore): Consistency {
  const { config, environment } = core
  return new Consistency({
    serverId: config.serverId,
    gossip: core.gossip,
    view: core.view,
    scheduler: environment.scheduler,
    readiness: core.readiness,
  })
}

export function buildWriterIdentity(core: NodeCore): WriterIdentity {
  const { config, durableState, environment } = core
  return new WriterIdentity({
    durableState,
    formerWrites: core.view.formerWrites,
    logger: config.logger,
    scheduler: environment.scheduler,
    isNewReplica: core.start.isNewReplica,
    patienceMs: lostWritesPatienceMs(config.rejoinGraceMs),
    duplicateCheck: createDuplicateServerCheck({ config, durableState, view: core.view }, () => core.links),
    onMayVote: () => {
      core.startStrong()
      core.standingReport.start()
    },
    onIncarnation: (incarnation, before) => incarnationChanged(core, incarnation, before),
  })
}

function incarnationChanged(core: NodeCore, { replica, starts }: Incarnation, before: string): void {
  core.gossip.membership.changeIncarnation(replica, starts)
  core.presence.announce()
  core.joining.incarnationChanged()
  core.startupCheck.verify()
  core.strong.changeIncarnation(replica)
  core.settlements.changeIncarnation()
  core.standingReport.incarnationChanged()
  core.emitter.emit('incarnation', { replica, before })
}

export function buildStartupCheck(core: NodeCore): StartupCheck {
  const { config, durableState, environment } = core
  const others = () => core.view.others([...firstPeers(config), ...core.swarm.firstPeers()])
  const isHeldByOlder = guardStart(core)
  return new StartupCheck({
    partitions: durableState.partitions.byName,
    scheduler: environment.scheduler,
    nowMs: () => environment.clock.monotonicMs(),
    probe: environment.probe,
    graceMs: config.rejoinGraceMs,
    formerWrites: core.view.formerWrites,
    isNew: core.start.isNewReplica,
    isClockSet: core.gossip.time.isSet(),
    hasDisk: config.dataDir !== undefined,
    others,
    expected: () => {
      const linked = [...core.links.links.keys()].filter((server) => !core.view.isObserver(server))
      return [...linked, ...core.links.unlinked(others())]
    },
    possibleHolders: () => possibleHolders(core),
    isFirstOfMesh: config.found === 'without-asking',
    onAwaiting: (peers) =>
      config.logger.warn(
        { peers },
        `this server is new, and refuses reads until it has heard from ${firstFew(peers)}, which may have the mesh's data. Start them, or remove them from the peers`,
      ),
    hasNeverLoaded: core.start.hasNeverLoaded,
    isStranded: core.start.isStranded && config.recoverRaft === undefined,
    isRefused: () => core.readiness.standing === 'refused',
    mayBeReady: () =>
      core.readiness.crowdedOut === undefined &&
      (!core.standingReport.mayStand || core.standingReport.hasGoneOn) &&
      !isHeldByOlder(),
    doesWithoutLoad: () => core.standingReport.mayStand && core.standingReport.hasGoneOn,
    onVerified: () => {
      core.writerIdentity.verified()
      core.presence.verified()
    },
    onStage: (stage) => {
      core.gossip.replicator.stageChanged()
      core.worldLoads.check()
      if (stage === 'loaded') core.joining.loaded()
    },
  })
}

function possibleHolders({ config, links, overlay, swarm, view }: NodeCore): string[] {
  const configured = [...firstPeers({ ...config, peers: [...overlay.unheardPeers()] }), ...swarm.firstPeers()]
  const loadedBefore = view.otherServers().filter((server) => view.admissionOf(server) !== 'loading')
  return [...links.unlinked(configured), ...loadedBefore]
}

export function buildStandingReport(core: NodeCore): StandingReport {
  return new StandingReport(core, {
    onWithdrawn: (hasCellChanged) => {
      if (hasCellChanged) core.presence.changed()
      core.gossip.opened()
      core.startupCheck.progressed()
      core.reachable.ask()
    },
    onGoneOn: () => core.startupCheck.progressed(),
  })
}
