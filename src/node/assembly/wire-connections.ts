/** Connects the links to other servers, and this server's presence among them, to the other parts of a node. */

import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { LinkManager } from '../../mesh/link/link-manager.js'
import { STRANDED } from '../../mesh/membership/core/start-kind.js'
import { Joining } from '../../mesh/membership/joining.js'
import { Presence } from '../../mesh/membership/presence.js'
import { Overlay } from '../../mesh/overlay/overlay.js'
import { candidacyOf } from '../config/candidacy.js'
import { describeSkew, findSettingSkews, summarizeSettings } from '../config/mesh-settings.js'
import { isOffline } from '../lifecycle/offline-network.js'
import type { NodeCore } from '../node-core.js'
import { createLinks } from './create-links.js'
import { NodeSwarm } from './create-swarm.js'
import type { OpenParts } from './open-parts.js'
import { baseParts } from './wire-items.js'

export function buildSwarm(core: NodeCore, opened: OpenParts): NodeSwarm {
  const { config, directory, environment, view } = core
  return new NodeSwarm({ ...opened, config, environment, directory, view }, () =>
    core.overlay.membersChanged(),
  )
}

export function buildLinks(core: NodeCore, opened: OpenParts): LinkManager {
  // A server that has just started without a group has only the member cells of its last run.
  const mayYetJoinGroup = () =>
    !core.groups.hasHeardOfGroup &&
    !core.readiness.reached &&
    core.environment.clock.monotonicMs() - core.startedMs < core.config.rejoinGraceMs
  return createLinks({
    ...baseParts(core),
    ...opened,
    view: core.view,
    trust: core.trust,
    crowdedOut: () => core.readiness.crowdedOut,
    retirements: () => core.retirements,
    // A server that stops no longer follows the retirements.
    areNamesStale: () => Boolean(core.stopping) || !core.groups.knowsRetirements || mayYetJoinGroup(),
    refusedBy: () => core.readiness.refusedBy,
    holdsName: () => core.readiness.standing === 'ready',
    isGuest: () => core.backends.some(({ isGuest }) => isGuest),
    isInFirstLoad: () => !core.hasLoaded,
    hasReplacedStores: () => core.saves.stores.restored.length > 0,
    knowsOfGroup: () => core.groups.hasHeardOfGroup,
    isReady: () => core.readiness.reached,
    barrier: (options) => core.home.store.barrier(options),
    relays: [core.swarm.relay, ...core.backends].filter((relay) => relay !== undefined),
    onLinksChanged: () => {
      core.reachable.ask()
      core.overlay.linksChanged()
    },
    onLinkLost: (server) => core.groups.linkLost(server),
  })
}

export function buildOverlay(core: NodeCore): Overlay {
  const { config, directory, environment, gossip, links, view } = core
  return new Overlay({
    ...config,
    environment,
    directory,
    gossip,
    links,
    maxVoters: config.raft.maxVoters,
    allAddresses: () => [
      ...view.addresses(
        config.peers,
        core.backends.filter(({ isGuest }) => !isGuest),
      ),
      ...core.swarm.addresses(),
    ],
    isObserver: (server) => view.isObserver(server),
    mayVote: (server) => view.roleOf(server) === 'voter',
    voters: () => core.strong.voters.map(serverOfReplica),
    needsLogToStart: () => core.standingReport.mayStand || core.writerIdentity.awaitsReports,
  })
}

export function buildPresence(core: NodeCore, opened: OpenParts): Presence {
  const { config, durableState, environment } = core
  const isPlain = core.backends.length === 0 && core.swarm.relay === undefined
  return new Presence({
    ...config,
    environment,
    durableState,
    directory: core.directory,
    publicKey: opened.keyPair.publicKey,
    address: () => core.links.listenAddress,
    // A backend and the swarm offer a link to every server, and have no addresses by which to choose among them.
    hub: isPlain ? config.hub : undefined,
    secretGeneration: () => opened.ring.generation,
    // The record of an offline node outlives it, and other servers would compare its settings with theirs.
    settings: isOffline(environment.network)
      ? core.directory.get(config.serverId)?.settings
      : summarizeSettings(config),
    isNewReplica: core.start.isNewReplica,
    admission: config.observer ? 'admitted' : core.start.admission,
    hasLoaded: () => core.hasLoaded,
    candidacy: () => candidacyOf(config, durableState.raftDisk),
    onAnnounced: () => core.worldLoads.announced(),
    decidesAlone: () => core.strong.decidesAlone,
    usesStandingReports: () => core.standingReport.isAnnounced,
    mayHaveReport: () => core.standingReport.isNoted,
  })
}

export function buildJoining(core: NodeCore): Joining {
  const { config, consistency, durableState, environment, gossip, presence, view } = core
  return new Joining({
    serverId: config.serverId,
    partitions: durableState.partitions.byName,
    scheduler: environment.scheduler,
    gossip,
    view,
    presence,
    isFirstRun: core.start.isFirstRun,
    onReady: () => {
      for (const skew of findSettingSkews(core.directory.members()))
        config.logger.warn({}, describeSkew(skew))
      if (view.formerWrites.refreshStranded()) config.logger.warn({}, STRANDED)
      core.readiness.reach(undefined)
      core.inheritedWorlds.look()
      updateReachable(core)
    },
    onAdmitted: () => consistency.membersMayDiffer(),
  })
}

export function updateReachable(core: NodeCore): void {
  const { gossip, view } = core
  core.links.review()
  // The link to a frozen server stays open long after its heartbeats have stopped.
  const answers = (server: string) =>
    gossip.linkTo(server) !== undefined && !gossip.membership.isSilent(server)
  // A server that merges nothing would only strand the rights that it borrows.
  const mayBorrow = () =>
    !core.standingReport.mayStand &&
    !(view.mayBeOverlooked(gossip.replicator.acknowledgements) && core.groups.hasHeardOfGroup)
  const has = (replica: ReplicaId) =>
    view.isCurrent(replica) && answers(serverOfReplica(replica)) && mayBorrow()
  core.settlements.setReachable({ has })
  core.keepers.membersChanged()
  core.lineSender?.membersChanged()
  core.worldLoads.check()
  core.joining.advance()
  core.presence.membersChanged()
  core.consistency.membersMayDiffer()
}
