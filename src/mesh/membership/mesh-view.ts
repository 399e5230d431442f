/**
 * Membership answers two questions: which servers belong to the mesh, and as which replica this server may write.
 *
 * Each server describes itself in a replicated member cell (presence.ts, members.ts), so membership is eventually
 * consistent, and `MeshView` combines it with the failure detector's verdicts. A server that is merely unreachable
 * stays a member. Only departure or retirement removes it, and the takeover of its state is agreed in the strong
 * store (retirements.ts).
 *
 * A restarted server may have lost writes that its peers hold. It assigns no sequence numbers until it has heard
 * from them (startup-check.ts), and takes a new incarnation if they know more than it does (writer-identity.ts).
 */

import { ConflictError, NotFoundError } from '../../base/model/errors.js'
import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import { GoneServers } from '../../state/model/gone-servers.js'
import type { ServerView } from '../../structure/group/membership-manager.js'
import type { RaftLinks } from '../../structure/group/raft-transport.js'
import type { Membership } from '../gossip/core/membership.js'
import { LEAST_TIME_MS } from '../gossip/core/mesh-time.js'
import type { Replicator } from '../gossip/core/replicator.js'
import { backendAddress } from '../link/backend-address.js'
import { type Binding, KEY_BYTES, type ServerRole } from '../trust/core/entries.js'
import type { SeenMember, SeenMesh } from './core/retiring.js'
import { FormerWritesBarrier } from './former-writes-barrier.js'
import type { MemberDirectory } from './members.js'

/**
 * A server that is away may return, and time in which it is off should not count. One that never returns should not leave
 * its cells for ever. So a day of retention lasts for thirty days of absence.
 */
const AWAY_PACE = 1 / 30
/** The binding of a name may be older than its member cell, so more than the last key stay released. */
const MAX_RELEASED_KEYS = 8

/** The mesh as this server sees it: what servers say of themselves, and whether they are heard. */
export class MeshView {
  /** How far this server knows what it wrote as an earlier incarnation. */
  readonly formerWrites: FormerWritesBarrier

  constructor(
    private readonly self: string,
    private readonly directory: MemberDirectory,
    private readonly membership: Membership,
    /** The keys that were given up under a name, one after the other; see `releaseName`. */
    private readonly releasedKey: (server: string) => Uint8Array | undefined,
    /** Servers that are gone for good. */
    private readonly gone = new GoneServers(),
    knowsRetirements: () => boolean = () => true,
    /** What the strong store says of a name. */
    private readonly binding: (server: string) => Binding | undefined = () => undefined,
  ) {
    this.formerWrites = new FormerWritesBarrier(
      self,
      (partition) => this.knownServers(partition),
      (server) => this.hasDeparted(server) || this.isObserver(server),
      knowsRetirements,
    )
  }

  /** This server, and the others that count in levels; with a partition, those that host it. */
  knownServers(partition: string = SHARED_PARTITION): string[] {
    return this.holders(partition).filter((server) => server === this.self || !this.isObserver(server))
  }

  /** A server that came with the secret and no token may do everything. */
  roleOf(server: string): ServerRole {
    return this.binding(server)?.role ?? 'voter'
  }

  isObserver(server: string): boolean {
    return this.roleOf(server) === 'observer'
  }

  /** The same with observers: a cell may go only when they hold what replaces it. */
  holders(partition: string = SHARED_PARTITION): string[] {
    const world = worldOfPartition(partition)
    const servers = [this.self]
    for (const [server, card] of this.directory.members()) {
      if (server === this.self) continue
      if (world === undefined || card.worlds.includes(world)) servers.push(server)
    }
    return servers
  }

  /** It has left the mesh for good, as far as known. */
  hasDeparted(server: string): boolean {
    const card = this.directory.get(server)
    if (card) return card.departed
    return this.gone.fenced.has(server) || this.gone.retired.has(server)
  }

  /** The latest incarnation that is known of a server. */
  lastReplicaOf(server: string): ReplicaId | undefined {
    return this.directory.get(server)?.replica
  }

  /** Its heartbeats arrive, or have not been late for long. */
  isHeard(server: string): boolean {
    const status = this.membership.status(server)
    return status === 'alive' || status === 'suspect'
  }

  /** Other servers are gone for good than before. */
  refresh(): void {
    this.directory.refresh()
  }

  /** For retirements: all that belong to the mesh. */
  seen(replica: ReplicaId): SeenMesh {
    const members = new Map<string, SeenMember>()
    for (const [server, card] of this.directory.members()) {
      if (this.isObserver(server)) continue
      const isAlive = this.isAliveAs(server, card.replica)
      members.set(server, { replica: card.replica, isAlive, memoryOnly: card.memoryOnly })
    }
    const memoryOnly = this.directory.get(this.self)?.memoryOnly ?? true
    members.set(this.self, { replica, isAlive: true, memoryOnly })
    return {
      self: this.self,
      members,
      hasLeft: (server) => this.hasDeparted(server) || this.isObserver(server),
    }
  }

  otherServers(): string[] {
    return this.knownServers().filter((server) => server !== this.self)
  }

  /**
   * The other servers of the mesh. Known servers appear by name. A configured address appears as it is when no known
   * server has it.
   */
  others(configured: readonly string[]): string[] {
    const advertised = new Set([...this.directory.all().values()].map(({ address }) => address))
    const strangers = configured.filter((address) => !advertised.has(address))
    return [...this.otherServers(), ...strangers]
  }

  liveServers(): string[] {
    return this.knownServers().filter((server) => this.isAlive(server))
  }

  /** The live servers that host a world, this one included, sorted. */
  hostsOf(world: string): string[] {
    const hosts = [...this.directory.members()].filter(
      ([server, { worlds }]) => worlds.includes(world) && !this.isObserver(server),
    )
    return hosts.flatMap(([server]) => (server === this.self || this.isAlive(server) ? [server] : [])).sort()
  }

  /** When the live server started that has run for longest, by its own clock; this one does not count. */
  oldestStartMs(): number {
    const starts = [...this.directory.members()]
      .filter(([server, { replica }]) => server !== this.self && this.isAliveAs(server, replica))
      .map(([, { startedMs }]) => startedMs)
    return Math.min(Number.POSITIVE_INFINITY, ...starts.filter((startedMs) => startedMs >= LEAST_TIME_MS))
  }

  /** `group`: the members of the strong group. */
  serverViews(group: readonly ReplicaId[]): ServerView[] {
    const views = [...this.directory.all()].map(
      ([serverId, { replica, departed, memoryOnly }]): ServerView => {
        const neverVotes = this.roleOf(serverId) !== 'voter'
        const alive = this.isAliveAs(serverId, replica)
        const isLeaving = departed && alive && !memoryOnly && !this.gone.has(replica)
        return { serverId, replica, departed, isLeaving, memoryOnly, neverVotes, alive }
      },
    )
    // Their member cells are gone, but the strong group may still count them.
    for (const serverId of group.map(serverOfReplica)) {
      const replica = this.gone.fenced.get(serverId) ?? this.gone.retired.get(serverId)
      if (replica !== undefined && !this.directory.get(serverId))
        views.push({ serverId, replica, departed: true, memoryOnly: false, alive: false })
    }
    return views
  }

  /**
   * The key that owns a name: the one in the strong store, or else that of the member cell. Undefined: nobody had the name,
   * or a memory-only server that is gone.
   */
  nameOwner(serverId: string): Uint8Array | undefined {
    const card = this.directory.get(serverId)
    const isFree =
      !card ||
      this.gone.has(card.replica) ||
      (card.memoryOnly && (card.departed || !this.isAliveAs(serverId, card.replica)))
    const keys = [this.binding(serverId)?.publicKey, isFree ? undefined : card.publicKey]
    return keys.find((key) => key && !this.isReleased(serverId, key))
  }

  isReleased(serverId: string, key: Uint8Array): boolean {
    const released = this.releasedKey(serverId) ?? new Uint8Array()
    for (let at = 0; at < released.length; at += KEY_BYTES)
      if (sameBytes(released.subarray(at, at + KEY_BYTES), key)) return true
    return false
  }

  /** The keys to give up so that another one may take the name. @throws NotFoundError, ConflictError */
  keysToRelease(serverId: string): Uint8Array {
    const keys = [this.directory.get(serverId), this.binding(serverId)].flatMap((one) =>
      one ? [one.publicKey] : [],
    )
    if (keys.length === 0) throw new NotFoundError(`no server named ${serverId} is known`)
    if (this.isAlive(serverId)) throw new ConflictError(`${serverId} is alive: its name cannot be given up`)
    const all = Buffer.concat([...keys, this.releasedKey(serverId) ?? new Uint8Array()])
    return Uint8Array.from(all.subarray(0, MAX_RELEASED_KEYS * KEY_BYTES))
  }

  /** Addresses to stay linked to: the configured ones, those that members advertise, and those at a shared backend. */
  addresses(configured: readonly string[], backends: readonly { readonly scheme: string }[]): string[] {
    const addresses = new Set(configured)
    for (const [server, { address }] of this.directory.members()) {
      if (server === this.self) continue
      if (address !== '') addresses.add(address)
      for (const { scheme } of backends) addresses.add(backendAddress(server, scheme))
    }
    return [...addresses]
  }

  /** The replicas that the given servers write as. */
  replicasOf(servers: Iterable<string>): Set<ReplicaId> {
    const replicas = new Set<ReplicaId>()
    for (const server of servers) {
      const card = this.directory.get(server)
      if (card && !this.isObserver(server)) replicas.add(card.replica)
    }
    return replicas
  }

  /** Those of the given servers that may take over rights in a partition, as the replicas that they write as; disks first. */
  heirs(servers: Iterable<string>, partition: string): ReplicaId[] {
    const hosts = new Set(this.knownServers(partition))
    const heirs = [...servers].flatMap((server) => {
      const card = this.directory.get(server)
      const isThere =
        card && server !== this.self && hosts.has(server) && this.isAliveAs(server, card.replica)
      return isThere ? [card] : []
    })
    heirs.sort((left, right) => Number(left.memoryOnly) - Number(right.memoryOnly))
    return heirs.map(({ replica }) => replica)
  }

  /** Whether one of these servers is there, and the member cell in which it says as whom it writes is still on its way. */
  expectsCards(servers: Iterable<string>): boolean {
    return [...servers].some((server) => {
      const status = this.membership.status(server)
      // No heartbeat has come yet.
      if (status === 'unknown') return true
      return status === 'alive' && this.directory.get(server)?.replica !== this.membership.replicaOf(server)
    })
  }

  /** Its server is known to write as a later incarnation. */
  isSuperseded(replica: ReplicaId): boolean {
    const latest = this.directory.get(serverOfReplica(replica))?.replica
    return latest !== undefined && incarnationOfReplica(latest) > incarnationOfReplica(replica)
  }

  /** Nobody writes as this replica any more, as far as known: its server is another one by now, or has left for good. */
  isFormer(replica: ReplicaId): boolean {
    const card = this.directory.get(serverOfReplica(replica))
    if (this.gone.has(replica) || this.isSuperseded(replica)) return true
    return card?.replica === replica && card.departed
  }

  /**
   * How fast this server counts the running time of another replica, by which its cells are forgotten. Each server
   * counts for its own former incarnations. For servers that are gone, the first live server by name counts. 0 means
   * that another server does it.
   */
  paceOf(replica: ReplicaId, partition: string): number {
    const server = serverOfReplica(replica)
    if (server === this.self) return 1
    if (this.isAlive(server)) return 0
    if (this.witness(partition) !== this.self) return 0
    return this.directory.isMember(server) && !this.isSuperseded(replica) ? AWAY_PACE : 1
  }

  /** The newest heartbeat of a later incarnation of this server. */
  get rival(): object | undefined {
    return this.membership.rival
  }

  /** Better one with a disk: what a memory-only server has written stays behind at each of its restarts. */
  witness(partition: string = SHARED_PARTITION): string | undefined {
    const live = this.knownServers(partition).filter((server) => this.isAlive(server))
    const lasting = live.filter((server) => this.directory.get(server)?.memoryOnly !== true)
    return (lasting.length > 0 ? lasting : live).sort()[0]
  }

  private isAlive(server: string): boolean {
    return this.membership.status(server) === 'alive'
  }

  /** Heartbeats of another replica are of a later process, whose own card may be long in coming. */
  private isAliveAs(server: string, replica: ReplicaId): boolean {
    return this.isAlive(server) && this.membership.replicaOf(server) === replica
  }
}

/** The gossip links as the Raft group uses them. */
export function raftLinks(replicator: () => Replicator, isQuiet: (server: string) => boolean): RaftLinks {
  return {
    isQuiet,
    sendTo: (server, message) => {
      const peer = replicator().peers.get(server)
      peer?.link.sendControl(message)
      return peer !== undefined
    },
    relayTo: (server) => {
      for (const peer of replicator().peers.values())
        if (peer.linked.has(server) && !peer.isObserver) return peer.server
      return undefined
    },
  }
}

/** Key of the shared state under which a name is given up. */
export function releasedNameKey(serverId: string): string {
  return `silo-mesh/released-name/${serverId}`
}
