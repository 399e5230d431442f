/**
 * The mesh retires a disposable server that falls silent (`mesh/membership/disposable-servers.ts`). Silence is not death, so such
 * a server must be unable to make anything last that the mesh does not have (invariant F12). Its sessions store a save only once
 * a lasting server holds all that it has seen. Whatever else could carry items out of the mesh is refused.
 */

import { ConfigError, DisposableError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import type { Limit } from '../../base/util/deadline.js'
import { type CheckpointScope, scopeKeys } from '../../durable/checkpoints/scope.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { partitionOfWorld } from '../../durable/commit/partitions.js'
import { LastingCopies } from '../../items/levels/lasting-copies.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { NodeConfig } from '../config/config.js'

export interface DisposableParts {
  readonly environment: Environment
  readonly durableState: DurableState
  readonly gossip: GossipDriver
  readonly view: MeshView
}

const ON_LASTING_SERVER = 'Use a server that is not disposable for it'

/** The rules of a disposable server. A lasting one has no instance. */
export class DisposableRules {
  private readonly copies: LastingCopies

  constructor(private readonly parts: DisposableParts) {
    const { durableState, environment, gossip, view } = parts
    const holders = (partition: string) => view.lastingHolders(partition)
    this.copies = new LastingCopies({
      environment,
      reads: gossip.reads,
      sendAhead: (server) => gossip.sendAhead(server),
      partitions: () => durableState.partitions.byName.values(),
      groupOf: (partition) => durableState.groupOf(partition),
      isLasting(partition, replica) {
        const server = serverOfReplica(replica)
        return view.lastReplicaOf(server) === replica && holders(partition).includes(server)
      },
      standingReports: (partition) =>
        holders(partition).flatMap((server) => view.standingReportOf(server) ?? []),
      lastingHosts: (partition) => {
        const isLinked = (server: string) => Number(gossip.replicator.peers.has(server))
        const heard = holders(partition).filter((server) => view.isHeard(server))
        return heard.sort((left, right) => isLinked(right) - isLinked(left))
      },
    })
  }

  /** Resolves when a lasting server durably holds all that this one has written or merged. @throws NoLastingServerError */
  whenHeld(limit: Limit): Promise<void> {
    return this.copies.whenHeld(limit)
  }

  /** Only a session ties what it takes to a save that can wait. @throws DisposableError */
  requireSession(scope: CheckpointScope | readonly CheckpointScope[] | undefined): void {
    const { fence } = this.parts.durableState.checkpoints
    if (scope !== undefined && scopeKeys(scope).every((key) => fence.guardOf(key) !== undefined)) return
    throw new DisposableError(
      'withdraw items outside a save session',
      "Take them with a session's storage, or use a server that is not disposable",
    )
  }

  /** @throws DisposableError */
  requireLastingHost(world: string): void {
    if (this.parts.view.lastingHosts(partitionOfWorld(world)).length > 0) return
    throw new DisposableError(
      `use the world ${world} while it knows no lasting server that hosts it`,
      `Wait for \`node.ready\`, or run \`silo-mesh world add ${world}\` on a lasting server`,
    )
  }

  /** The worlds of this server that no lasting one hosts. No save is stored once such a world has been used. */
  orphanedWorlds(): string[] {
    const { durableState, view } = this.parts
    return durableState.partitions
      .worlds()
      .filter((world) => view.lastingHosts(partitionOfWorld(world)).length === 0)
  }

  /** @throws DisposableError */
  refuse(what: string): never {
    throw new DisposableError(what, ON_LASTING_SERVER)
  }
}

/** The directory of a disposable server was opened without the option. */
export class StillDisposableError extends ConfigError {}

/**
 * A server that is cut off could not tell the mesh that it has stopped being disposable, and would then be retired although its
 * saves no longer wait. @throws ConfigError
 */
export function requireStillDisposable(
  { dataDir, disposable, serverId }: NodeConfig,
  directory: MemberDirectory,
): void {
  if (disposable || directory.get(serverId)?.retireAfterMs === undefined) return
  throw new StillDisposableError(
    `disposable: ${dataDir} belongs to a disposable server, which the mesh may retire at any time. Start it with the option and let it leave; it can then join again without the option`,
  )
}
