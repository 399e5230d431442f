import { prepareItem } from '../../base/model/items/item-key.js'
import { idOfKey } from '../../base/model/items/item-names.js'
import { CheckedClock } from '../../base/util/checked-clock.js'
import { holdsWithin } from '../../base/util/deadline.js'
import { Pacer } from '../../base/util/pacer.js'
import { MESH_PLACE } from '../../consensus/home/core/home.js'
import { ScopeLineReader } from '../../desk/scope-lines.js'
import { MoveTallies } from '../../durable/checkpoints/move-tallies.js'
import type { CheckpointParts } from '../../items/checkpoints/checkpoint-parts.js'
import { Checkpoints } from '../../items/checkpoints/checkpoints.js'
import { Witnesses } from '../../saves/copies/witnesses.js'
import { Acceptances } from '../../saves/handover/acceptances.js'
import { FreedIds } from '../../saves/handover/freed-ids.js'
import { OutdatedSaves } from '../../saves/handover/outdated-saves.js'
import { OwnerWatch } from '../../saves/handover/owner-watch.js'
import { SaveNumbers } from '../../saves/handover/save-numbers.js'
import { RemoteGames } from '../../saves/remote/remote-games.js'
import type { SaveParts } from '../../saves/save-parts.js'
import { Saves } from '../../saves/saves.js'
import { KnownStores, type KnownStoresParts } from '../../saves/stores/known-stores.js'
import { type AdmissionParts, StoreAdmission } from '../../saves/stores/store-admission.js'
import { StoreLimiter } from '../../saves/stores/store-limiter.js'
import { PendingLogouts } from '../../saves/writing/pending-logouts.js'
import { alertOf } from '../alert.js'
import { START_WAIT_MS } from '../lifecycle/first-load.js'
import { isRehearsal } from '../lifecycle/rehearsal.js'
import { watchRejoining } from '../lifecycle/restored-directory.js'
import { awaitFirstLink, isLogConfirmed, noStrongKeys } from '../lifecycle/standing.js'
import type { NodeCore } from '../node-core.js'
import { readRepairs } from './read-repairs.js'
import { tallyParts } from './tally-parts.js'
import { watchRenames } from './watch-renames.js'

/** The snapshot of a well-equipped player takes up to a millisecond. */
const SNAPSHOTS_PER_TURN = 4

/** Creates `node.checkpoints` and `node.saves`, which share one undo log. */
export function createCheckpoints(core: NodeCore): { checkpoints: Checkpoints; saves: Saves } {
  const parts = checkpointParts(core)
  parts.log.tallies = new MoveTallies(parts.log, {
    ...parts,
    random: core.environment.random,
    runningMs: () => parts.runningTime.nowMs(),
    wrote: (partition) => core.groupOf(partition),
  })
  const saves = new Saves(saveParts(core, parts))
  core.on('compensated', ({ scope }) => saves.compensated(scope))
  core.on('incarnation', () => saves.marksLost())
  core.on('linkUp', () => saves.linkOpened())
  core.on('linkUp', ({ serverId }) => saves.admission.comparison.linkOpened(serverId))
  core.on('stopped', () => saves.stop.stopped())
  watchRenames(core, parts)
  return { checkpoints: new Checkpoints(parts), saves }
}

function checkpointParts(core: NodeCore): CheckpointParts {
  const { config, durableState, recorder, settings, settlements } = core
  const lines = new ScopeLineReader(core)
  return {
    serverId: config.serverId,
    settings,
    recorder,
    host: core,
    latestRestore: () => core.retirements.restores()[0],
    log: durableState.checkpoints,
    runningTime: durableState.runningTime,
    partition: (name) => core.partition(name),
    withdrawals: (partition) => settlements.of(partition),
    operations: (partition) => core.operations(partition),
    isCertain: () => !durableState.committer.numberingHeld,
    learnRenames: async (timeoutMs) => {
      if (core.freshness.isCurrent) return
      // Without a quorum the undo goes by the renames known here, and reports what it could not take back.
      await holdsWithin(core.environment, () => core.freshness.isCurrent || !core.isWritable, timeoutMs)
    },
    journal: durableState,
    whenDurable: (position) => durableState.whenDurable(position),
    openGroups: () => durableState.openGroups(),
    linesSince: (save) => lines.since(save),
    repairsSince: (sinceMs) => readRepairs(core, sinceMs),
    itemHistory: () => core.itemHistory(),
  }
}

function saveParts(core: NodeCore, parts: CheckpointParts): SaveParts {
  const { config, directory, durableState, environment, gossip, links, registry, settlements, view } = core
  const { definitions } = durableState.partitions
  const prepare: SaveParts['prepare'] = (item) => prepareItem(item, config.itemNamespace, definitions.textOf)
  const alert = alertOf(config.logger, environment)
  const { clock } = environment
  const checkedClock = new CheckedClock(clock, {
    meshMs: () => gossip.time.nowMs(),
    startTimes: () => view.otherServers().map((server) => directory.get(server)?.startedMs ?? 0),
  })
  const acceptances = new Acceptances(registry.parts.store, { ...parts, checkedClock }, config.logger)
  const numbers = new SaveNumbers({ ...parts, checkedClock, logger: config.logger })
  const linkTo = (server: string) => gossip.linkTo(server)
  const { disposable } = core
  const heardServers = () => view.otherServers().filter((server) => view.isHeard(server))
  const isRejoining = watchRejoining(
    config,
    environment.disk,
    core.freshness,
    // In a backend's mesh, a server that was restored alone would pass for a member.
    () => core.home.place === MESH_PLACE && links.lineage?.isVouchedFor === true,
  )
  return {
    ...parts,
    logger: config.logger,
    alert,
    checkedClock,
    storage: (id, world) => core.storages.open(id, world),
    moveGate: core.moveGate,
    beat: durableState.beat,
    hurryPeers: () => gossip.replicator.patience.suspend(),
    sendMovesTo: (server) => gossip.sendAhead(server),
    spreadMoves: () => {
      if (gossip.replicator.rounds?.areInUse)
        core.consistency.spreadWhenDurable(core.groupOf(durableState.partitions.shared))
    },
    learnNumbers: (timeoutMs) =>
      Promise.allSettled(
        heardServers().map((from) =>
          core.consistency.read(
            durableState.partitions.shared,
            { level: 'STRONG', from, timeoutMs },
            () => undefined,
          ),
        ),
      ).then((reads) => reads.every(({ status }) => status === 'fulfilled')),
    storeLimiter: new StoreLimiter(environment.scheduler),
    pacer: new Pacer(environment.scheduler, SNAPSHOTS_PER_TURN),
    hasDisk: config.dataDir !== undefined,
    dataDir: config.dataDir,
    awaitsDisk: config.durability === 'sync',
    disk: core.disk,
    hasUnscopedMovesDurably: () => core.storages.unscoped.areDurable,
    prepare,
    renamed: (item) => {
      const key = registry.names.confirmed.current(item.key)
      return key === item.key ? item : prepare(idOfKey(key) + item.text.slice(item.id.length))
    },
    hasRenames: () => !registry.names.confirmed.isEmpty,
    unfinishedWithdrawals: (scope) =>
      settlements.unfinished().filter(({ caller }) => caller?.scopes.includes(scope)),
    acknowledge: (id) => settlements.acknowledge(id),
    describeItem: (key) => {
      const item = registry.names.confirmed.current(key)
      const hasText = definitions.textOf(item) !== undefined
      return { item, text: hasText ? prepare(item).text : item }
    },
    replica: () => core.durableState.incarnation.replica,
    acceptances,
    ...storeParts(core),
    outdated: new OutdatedSaves({ ...parts, acceptances, alert }, core.losses),
    numbers,
    witnesses: new Witnesses({
      ...parts,
      instanceId: links.instanceId,
      linkTo,
      logger: config.logger,
      numbers,
    }),
    owners: new OwnerWatch({
      clock,
      // The failure detector allows for a stall of this server, which the time since a heartbeat includes.
      silentMs: (server) =>
        view.isHeard(server) ? 0 : gossip.membership.detail(server, clock.monotonicMs())?.silentMs,
      hasProcessEnded: (server, tag) => links.processes.hasEnded(server, tag),
    }),
    games: new RemoteGames(parts, (client) => durableState.requests.last(client)?.instance),
    pendingLogouts: new PendingLogouts(),
    instanceId: links.instanceId,
    askToBeWatched: () => links.processes.askToBeWatched(),
    freedIds: new FreedIds(parts),
    linkTo,
    heardServers,
    unstoppedServers: () =>
      view.otherServers().filter((server) => gossip.membership.status(server) !== 'left'),
    serversBefore: (release) => view.membersBefore(release),
    replicated: async (name, timeoutMs, inBeat) => {
      const partition = core.partition(name)
      const hasPeer = [...gossip.replicator.peers.keys()].some((server) => view.isKnown(server, name))
      if (!partition || !hasPeer) return false
      const { committer } = durableState
      const group = inBeat ? committer.groupOfDurable(partition) : core.groupOf(partition)
      // After a restart, no write leaves this server until a grace period has passed since it first heard a peer.
      const graceMs = committer.numberingHeld ? config.rejoinGraceMs : 0
      const resumePatience = inBeat ? undefined : gossip.replicator.patience.suspend()
      // A peer that is slow must not keep a player from saving.
      const reached = core.consistency.waiters.reach(group.numbered, 'ANY', {
        timeoutMs: graceMs + timeoutMs,
      })
      return reached
        .then(
          () => true,
          () => false,
        )
        .finally(resumePatience)
    },
    heldByLasting: disposable && ((limit) => disposable.whenHeld(limit)),
    requireAccepted: () => core.readiness.requireAccepted(),
    mayReportStand: () => core.standingReport.holdsLogins,
    hasMetMesh: () => !core.start.hasNeverLoaded || core.readiness.reached,
    awaitFirstLink: (signal) => awaitFirstLink(core, signal),
    awaitsStrongKeys: () =>
      core.standingReport.holdsLogins ||
      core.freshness.isAwaited ||
      isRejoining() ||
      links.lineage?.inherited !== undefined,
    noStrongKeys: () => noStrongKeys(core, isRejoining()),
    startEndsMs: core.startedMs + START_WAIT_MS,
    isRejoining,
    hasEverDeparted: (server) => view.hasEverDeparted(server),
    ...tallyParts(core),
    isLogConfirmed: () => isLogConfirmed(core),
    membershipOf: (server) => {
      if (view.hasDeparted(server)) return 'departed'
      return directory.get(server) ? 'member' : 'unknown'
    },
  }
}

function storeParts(core: NodeCore): Pick<SaveParts, 'admission' | 'stores'> {
  const { config, durableState, environment, links, registry, view } = core
  const parts: AdmissionParts & KnownStoresParts = {
    serverId: config.serverId,
    environment,
    logger: config.logger,
    store: registry.parts.store,
    clusterId: config.clusterId,
    expectsGroup: () => core.groups.hasHeardOfGroup || Boolean(config.found),
    isNew: core.start.hasNeverLoaded,
    isRehearsal: isRehearsal(config),
    replica: () => durableState.incarnation.replica,
    instanceId: links.instanceId,
    hasLeft: ({ replica, serverId }) =>
      durableState.partitions.gone.has(replica) || view.hasDeparted(serverId),
    canWrite: () => core.groups.knowsOfGroup && core.isWritable,
    isStopping: () => core.stopping !== undefined,
    hasLinkWithFeature: (feature) =>
      [...links.links.values()].some(({ remote }) => remote.features.has(feature)),
    linkTo: (server) => core.gossip.linkTo(server),
    heardServers: () => view.otherServers().filter((server) => view.isHeard(server)),
    hasDeparted: (server) => view.hasDeparted(server),
    awaitsPeers: () => !core.readiness.reached && view.otherServers().length > 0,
  }
  const stores = new KnownStores(parts)
  return { stores, admission: new StoreAdmission(parts, stores) }
}
