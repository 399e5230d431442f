import { DepartureRefusedError, NoQuorumError, SiloMeshError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import {
  DEPARTURE_HELD_MS,
  DEPARTURE_QUORUM_MS,
  GIVE_UP_VOTE_MS,
  LEAVE_GROUP_MS,
} from '../../base/model/timings.js'
import type { Environment } from '../../base/ports/environment.js'
import { holdsWithin } from '../../base/util/deadline.js'
import type { GroupGuard } from '../../consensus/group/group-guard.js'
import type { StrongGroup } from '../../consensus/group/strong-group.js'
import type { Registry } from '../../consensus/registry/registry.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { partitionOfWorld, worldOfPartition } from '../../durable/commit/partitions.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import type { LinkManager } from '../../mesh/link/link-manager.js'
import { heldRows } from '../../mesh/membership/core/host-entry.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import { planFences } from '../../mesh/membership/retire.js'
import { changeRecords } from '../../mesh/membership/retirement-parts.js'
import type { NodeConfig } from '../config/config.js'
import type { HostedWorlds } from '../worlds/hosted-worlds.js'
import { forgetLeaving, noteLeaving } from './interrupted-leave.js'
import type { ReturnedServer } from './returned-server.js'

const BEING_RETIRED =
  'an operator is retiring it. `silo-mesh status` on another server shows when that is over'
const LEAVE_AGAIN =
  'Keep its data directory, start it again, and repeat `silo-mesh leave` once its peers answer'

/** The parts of a node that are involved in leaving the mesh. */
export interface LeavingParts {
  readonly config: NodeConfig
  readonly environment: Environment
  readonly durableState: DurableState
  readonly gossip: GossipDriver
  readonly links: LinkManager
  readonly view: MeshView
  readonly strong: StrongGroup
  readonly groups: GroupGuard
  readonly registry: Registry
  readonly worlds: HostedWorlds
  readonly returned: ReturnedServer
  readonly stopping: Promise<unknown> | undefined
}

/** Checks that the server may leave, before anything is changed. @throws DepartureRefusedError */
export async function requireMayLeave(core: LeavingParts): Promise<void> {
  const { durableState, environment, groups, links, registry, view } = core
  if (core.returned.error)
    throw new DepartureRefusedError('retiring', 'it has already left or been retired. Stop it instead')
  if (![...links.links.keys()].some((server) => view.mayInherit(server)))
    throw new DepartureRefusedError(
      'no-peer',
      'no other server is linked to inherit its rights and writes, observers and disposable ones aside. Stop it instead, or leave when one is linked',
    )
  // Without a strong group, the departure is recorded only in the server's member cell. A server that is ready may
  // still be about to join a group, which the barrier waits for. A link that is new has yet to tell of the group.
  await holdsWithin(
    environment,
    () => groups.hasHeardOfGroup || groups.hasAllAdvertisements,
    DEPARTURE_QUORUM_MS,
  )
  if (core.stopping) return
  if (!groups.hasHeardOfGroup) {
    if (groups.hasAnyAdvertisement) return
    throw new DepartureRefusedError(
      'no-peer',
      'no other server has answered since it was linked. Stop it instead, or leave when one answers',
    )
  }
  await registry.parts.store.barrier({ timeoutMs: DEPARTURE_QUORUM_MS }).catch((cause: unknown) => {
    const advice = groups.knowsOfGroup
      ? 'no majority of the Raft group answers. Wait for it, or stop this server instead'
      : 'no linked server belongs to the Raft group. Wait for one, or restart this server first if the group is gone for good'
    throw new DepartureRefusedError('no-quorum', `${advice} (${String(cause)})`)
  })
  if (isBeingRetired(core)) throw new DepartureRefusedError('retiring', BEING_RETIRED)
  for (const world of durableState.partitions.worlds()) {
    // A disposable server could not use a world without a lasting host, and has then nothing to hand over.
    if (
      core.config.disposable &&
      durableState.partitions.byName.get(partitionOfWorld(world))!.table.storages.count === 0
    )
      continue
    const hosts = view.knownServers(partitionOfWorld(world))
    if (!hosts.some((server) => view.mayTakeWorld(world, server, core.config.serverId)))
      throw new DepartureRefusedError(
        'last-host',
        `no other server hosts ${world}, unless it is disposable. Run \`silo-mesh world add ${world}\` on another one, or give up its items here with \`silo-mesh world drop ${world} --force\``,
      )
  }
  requireOtherVoters(core)
}

/** The retirement of an earlier server of this name does not count, since a departure extends it. */
function isBeingRetired({ config, durableState, registry, view }: LeavingParts): boolean {
  return (
    planFences({ store: registry.parts.store, view }, config.serverId, [durableState.incarnation.replica]) ===
    undefined
  )
}

/** Checks that the strong group can still form a majority without this server. */
function requireOtherVoters({ strong, view }: LeavingParts): void {
  const raft = strong.status()?.raft
  const { learners, voters } = raft?.configuration ?? { learners: [], voters: [] }
  if (!raft || !voters.includes(raft.id)) return
  const others = voters.filter((voter) => voter !== raft.id)
  const mayVote = (learner: string) => view.roleOf(serverOfReplica(learner)) === 'voter'
  if (others.length === 0 && !learners.some(mayVote))
    throw new DepartureRefusedError(
      'last-voter',
      'it is the only member of the Raft group, so anchors, transfers and locks would be lost. Wait until another one has joined',
    )
  // Only the leader knows who answers.
  const answers = new Set(raft.members.flatMap(({ active, node }) => (active ? [node] : [])))
  const present = others.filter((voter) => answers.has(voter))
  if (raft.role === 'leader' && others.length > 0 && 2 * present.length <= others.length)
    throw new DepartureRefusedError(
      'no-quorum',
      'without it the Raft group has no majority. Wait for its other voters, or retire those that are gone for good',
    )
}

/**
 * Has another host confirm that it holds each world, as a drop does, and returns the problem if none does. This server may be the
 * only one with the writes of a former host, which has counted on it to keep them. It must precede the announcement of the
 * departure, after which peers delete this server's entries.
 */
export async function handOverWorlds(core: LeavingParts): Promise<string | undefined> {
  const { config, durableState, environment, groups } = core
  if (!groups.hasHeardOfGroup) return undefined
  const { committer, partitions } = durableState
  const untilMs = environment.clock.monotonicMs() + DEPARTURE_HELD_MS
  await committer.whenIdle()
  const problems = partitions.worlds().map(async (world) => {
    const hosted = () => partitions.byName.get(partitionOfWorld(world))
    // A drop that is under way uses the same entry.
    await holdsWithin(
      environment,
      () => (hosted()?.takes ?? 'everything') === 'everything',
      DEPARTURE_HELD_MS,
    )
    const partition = hosted()
    // Nobody counts on a disposable server for the writes of others.
    if (!partition || (config.disposable && partition.ownReplica.known === 0)) return undefined
    const rows = heldRows(partition)
    try {
      if (rows.length > 0) await core.worlds.hosts.handOver(world, rows, untilMs)
      return undefined
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      return `${world} is not handed over, which needs another host that runs, or that has stopped with all of it and a standing report. ${LEAVE_AGAIN} (${error.message})`
    }
  })
  return (await Promise.all(problems)).find((problem) => problem !== undefined)
}

/**
 * Whether, in each partition, another server's journal holds everything that this one wrote. That includes the rights which it
 * hands over after its worlds.
 */
function isHeld({ durableState, gossip, links, view, worlds }: LeavingParts): boolean {
  const { partitions } = durableState
  return [...partitions.byName.values()].every((partition) => {
    const { name } = partition
    const { known, replica } = partition.ownReplica
    const holds = (server: string) =>
      view.mayInherit(server) && gossip.replicator.acknowledgements.get(server, name, replica) >= known
    if (known === 0 || [...links.links.keys()].some(holds)) return true
    const world = worldOfPartition(name)
    return world !== undefined && worlds.hosts.stoppedHeir(world, heldRows(partition)) !== undefined
  })
}

/**
 * The last step of leaving, after debts are settled and rights handed over. The server gives up its vote and fences
 * itself, and the others then fold its writes as they would a retired server's
 * (docs/internals/garbage-collection.md). If the fence cannot be committed, the member cell still shows the
 * departure, and an operator can retire the server.
 * Returns what is unfinished, with its remedy, or undefined if the server has left.
 */
export async function leaveMesh(core: LeavingParts): Promise<string | undefined> {
  const { config, durableState, environment, registry } = core
  const { replica } = durableState.incarnation
  const untilMs = environment.clock.monotonicMs() + LEAVE_GROUP_MS
  const restMs = () => untilMs - environment.clock.monotonicMs()
  const unheld = await awaitHolder(core)
  // Give up the vote first. Peers refuse a fenced server, so a group that still needed its vote would be stuck for
  // good.
  if (
    !(await holdsWithin(
      environment,
      () => givesUpVote(core),
      Math.max(GIVE_UP_VOTE_MS, restMs() - DEPARTURE_QUORUM_MS),
    ))
  )
    return `it still has a vote${unheld ? ', and may still hold rights' : ''}. ${LEAVE_AGAIN}`
  // A fence would shut out the writes that only this server has.
  if (unheld && !isHeld(core)) return unheld
  if (isBeingRetired(core)) return BEING_RETIRED
  const { serverId } = config
  const { dataDir: directory } = config
  const unrecorded = `its departure may not be recorded. If another server still lists it, run \`silo-mesh members retire ${serverId}\` there`
  try {
    if (directory !== undefined) await noteLeaving(environment.disk, directory, replica)
    const limits = { timeoutMs: Math.max(DEPARTURE_QUORUM_MS, restMs()), signal: core.returned.signal }
    await changeRecords(
      { store: registry.parts.store, environment, view: core.view },
      'departure',
      limits,
      () => planFences({ store: registry.parts.store, view: core.view }, serverId, [replica]),
    )
    await core.returned.record(replica)
    return undefined
  } catch (error) {
    if (!(error instanceof SiloMeshError)) throw error
    // Peers that have applied the request refuse this server, which may be why no answer has come.
    if (core.returned.error) return undefined
    // The request certainly failed, so remove the marker. Otherwise the next start would need a majority before it
    // accepted writes.
    if (directory !== undefined && error instanceof NoQuorumError)
      await forgetLeaving(environment.disk, directory, config.logger)
    return `${unrecorded} (${error.message})`
  }
}

/** Waits until other servers hold all writes, which include the handed rights. Returns the problem if they do not. */
export async function awaitHolder(core: LeavingParts): Promise<string | undefined> {
  await core.durableState.committer.whenIdle()
  if (await holdsWithin(core.environment, () => isHeld(core), DEPARTURE_HELD_MS)) return undefined
  return `no other server is known to hold all of its writes and rights. ${LEAVE_AGAIN}`
}

/**
 * Returns whether this server has stopped being a voter. A leader cannot demote itself, so it first transfers
 * leadership.
 */
function givesUpVote({ durableState, strong }: LeavingParts): boolean {
  const { replica } = durableState.incarnation
  const raft = strong.status()?.raft
  if (!raft?.configuration.voters.includes(replica)) return true
  const { voters } = raft.configuration
  const heir = raft.members.find(({ active, node }) => active && node !== replica && voters.includes(node))
  if (raft.role === 'leader' && heir) strong.handLeadershipTo(heir.node)
  return false
}
