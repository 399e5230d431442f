import { NotRunningError } from '../../base/model/errors.js'
import { partitionOfWorld } from '../../durable/commit/partitions.js'
import { MeshHold } from '../../saves/hold/mesh-hold.js'
import { ServerHold } from '../../saves/hold/server-hold.js'
import type { NodeCore } from '../node-core.js'

/** Creates both sides of the hold of a backup. */
export function createHold(core: NodeCore): { serverHold: ServerHold; meshHold: MeshHold } {
  const { config, durableState, environment, gossip, view } = core
  const serverHold = new ServerHold({
    environment,
    logger: config.logger,
    instanceId: core.links.instanceId,
    gate: core.moveGate,
    saves: core.saves,
    log: durableState.checkpoints,
    scopesInDoubt: () =>
      core.settlements.unfinished().flatMap(({ caller, id }) => (caller?.scopes.length ? caller.scopes : id)),
    publishWrites: () => publishWrites(core),
    announce: (hold) => core.emitter.emit('hold', hold),
  })
  const meshHold = new MeshHold({
    serverId: config.serverId,
    environment,
    here: serverHold,
    members: () => view.knownServers(),
    stoppedMembers: core.stoppedMembers,
    linkTo: (server) => gossip.linkTo(server),
    worldsElsewhere: () => worldsElsewhere(core),
    catchUp: (servers, timeoutMs) => catchUp(core, servers, timeoutMs),
    requireReady: () => {
      core.requireWritable()
      core.disposable?.refuse(
        'be the one that a backup with saves copies, since no mesh can be restored from it',
      )
      if (!core.readiness.reached)
        throw new NotRunningError(
          'this server has yet to meet its mesh, so it cannot hold it; try again shortly',
        )
    },
  })
  // The event precedes the link's first use.
  core.on('linkUp', ({ serverId }) => environment.scheduler.soon(() => meshHold.linkOpened(serverId)))
  return { serverHold, meshHold }
}

/** Peers can ask only for writes that have a number, which a server that has just started withholds. */
async function publishWrites(core: NodeCore): Promise<void> {
  const { committer } = core.durableState
  await core.flush('LOCAL', {})
  const unnumbered = [...core.partitions()].filter((partition) => committer.unnumberedEntries(partition) > 0)
  await Promise.all(unnumbered.map((partition) => core.groupOf(partition).numbered.wait()))
}

/** With all servers, these reads add up to one at STRONG. Asking each by itself lets a backup go on without one. */
async function catchUp(core: NodeCore, servers: readonly string[], timeoutMs: number): Promise<void> {
  const { config, durableState, groups, registry, view } = core
  const reads = [...core.partitions()].flatMap((partition) =>
    servers
      .filter(
        (from) =>
          from !== config.serverId && partition.takes === 'everything' && view.isKnown(from, partition.name),
      )
      .map((from) => core.consistency.read(partition, { level: 'STRONG', from, timeoutMs }, () => undefined)),
  )
  const barrier = groups.knowsOfGroup && registry.parts.store.barrier({ timeoutMs })
  const results = await Promise.allSettled([...reads, barrier])
  await durableState.whenAllDurable()
  for (const result of results) if (result.status === 'rejected') throw result.reason
}

function worldsElsewhere(core: NodeCore): Map<string, string> {
  const hosted = [...core.directory.members()].flatMap(([server, { worlds }]) =>
    worlds.map((world) => [world, server] as const),
  )
  return new Map(hosted.filter(([world]) => core.partition(partitionOfWorld(world))?.takes !== 'everything'))
}
