/**
 * Membership answers two questions: which servers belong to the mesh, and as which replica this server may write.
 *
 * Each server describes itself in a replicated member cell (presence.ts, members.ts), so membership is eventually
 * consistent, and `MeshView` combines it with the failure detector's verdicts. A server that is merely unreachable
 * stays a member. Only departure or retirement removes it, and the reclaim of its state is agreed in the strong
 * keys (retirements.ts).
 *
 * A restarted server may have lost writes that its peers hold. It assigns no sequence numbers until it has heard
 * from them (startup-check.ts), and takes a new incarnation if they know more than it does (writer-identity.ts).
 */

import { ConflictError, NotFoundError } from '../../base/model/errors.js'
import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { isOlderVersion } from '../../base/util/older-version.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import type { ServerView } from '../../consensus/group/membership-manager.js'
import type { RaftLinks } from '../../consensus/group/raft-transport.js'
import { partitionOfWorld, SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import { GoneServers } from '../../state/model/gone-servers.js'
import type { Acknowledgements } from '../gossip/core/acknowledgements.js'
import type { Membership } from '../gossip/core/membership.js'
import { LEAST_TIME_MS } from '../gossip/core/mesh-time.js'
import type { Admission } from '../gossip/core/quorum.js'
import { MAX_CONTROL_BYTES } from '../gossip/core/router.js'
import type { GossipDriver } from '../gossip/gossip-driver.js'
import { backendAddress } from '../link/backend-address.js'
import { KEY_BYTES, type ServerRole } from '../trust/core/entries.js'
import type { TrustStore } from '../trust/trust-store.js'
import type { Holding } from './core/retirement.js'
import { rowsIn, type SeenMember, type SeenMesh } from './core/retiring.js'
import { FormerWritesBarrier } from './former-writes-barrier.js'
import type { MemberDirectory, MemberRecord } from './members.js'
import type { StoppedMembers } from './stopped-members.js'

/** An admission asks half of the servers, and in a larger mesh one joiner delays no majority. */
const MOST_SERVERS_FOR_ADMISSION = 32

/**
 * The rate at which an absent server's running time is counted. Downtime should not count, because the server may
 * return, but one that never returns must not keep its cells forever. At this rate, one day of retention lasts for
 * thirty days of absence.
 */
const AWAY_PACE = 1 / 30
/** A name's binding may be older than its member cell, so several released keys are remembered. */
const MAX_RELEASED_KEYS = 8

/** What the failure detector says of the other servers. */
export type Verdicts = Pick<Membership, 'isHeard' | 'replicaOf' | 'rival' | 'startsOf' | 'status'>

/** This server's view of the mesh: the member records combined with the failure detector's verdicts. */
export class MeshView {
  /** Tracks whether this server holds all the writes of its earlier incarnations. */
  readonly formerWrites: FormerWritesBarrier

  constructor(
    private readonly self: string,
    private readonly directory: MemberDirectory,
    private readonly membership: Verdicts,
    /** The released keys of a name, concatenated; see `releaseName`. */
    private readonly releasedKey: (server: string) => Uint8Array | undefined,
    /** The fenced and retired servers. */
    private readonly gone = new GoneServers(),
    knowsRetirements: () => boolean = () => true,
    /** The bindings of names in the strong keys. */
    private readonly bindings: () => Pick<TrustStore, 'binding' | 'role'> | undefined = () => undefined,
    private readonly stopped: () => StoppedMembers | undefined = () => undefined,
    /** The time on which the servers agree, whatever their wall clocks say. */
    readonly timeMs: () => number | undefined = () => undefined,
  ) {
    this.formerWrites = new FormerWritesBarrier({
      self,
      shared: directory.shared,
      knownServers: (partition) => this.knownServers(partition),
      isKnown: (server, partition) => this.isKnown(server, partition),
      isHeard: (server) => this.isHeard(server),
      hasLeft: (server, replica) =>
        (this.hasDeparted(server) && (replica === undefined || this.isFormer(replica))) ||
        this.isObserver(server),
      knowsRetirements,
      standingReportOf: (server) => this.confirmedReportOf(server),
      isOccasional: (server) => this.isOccasional(server),
    })
  }

  /** This server, and the others that count in levels; with a partition, those that host it. */
  knownServers(partition: string = SHARED_PARTITION): string[] {
    return this.holders(partition).filter((server) => server === this.self || !this.isObserver(server))
  }

  /** Whether `knownServers` lists the server for this partition. */
  isKnown(server: string, partition: string): boolean {
    return (
      this.directory.isMember(server) && !this.isKnownNotToHost(server, partition) && !this.isObserver(server)
    )
  }

  hasDisk(server: string): boolean {
    return this.directory.get(server)?.memoryOnly === false
  }

  isDisposable(server: string): boolean {
    return this.directory.get(server)?.retireAfterMs !== undefined
  }

  /** Whether the server has a disk that the mesh does not give up by itself. */
  isLasting(server: string): boolean {
    return this.hasDisk(server) && !this.isDisposable(server)
  }

  /** The other lasting members that host a partition. */
  lastingHosts(partition: string): string[] {
    return this.knownServers(partition).filter((server) => server !== this.self && this.isLasting(server))
  }

  /** Whether the server's acknowledgement counts as that of a lasting one, which takes that every retirement would wait for it. */
  countsAsLasting(server: string): boolean {
    return this.isLasting(server) && this.isBound(server) && !this.mayHaveInheritedReport(server)
  }

  /**
   * The other hosts of a partition on which a disposable server may rely for its saves. One that is still loading may have a
   * sequence number without all the cells below it.
   */
  lastingHolders(partition: string): string[] {
    return this.lastingHosts(partition).filter(
      (server) => this.countsAsLasting(server) && this.admissionOf(server) === 'admitted',
    )
  }

  /** Whether a server that leaves may entrust its writes to this one. A memory-only server will do, since it hands them on when it stops. */
  mayInherit(server: string): boolean {
    return !this.isDisposable(server) && !this.isObserver(server)
  }

  /**
   * Whether a host of a world may take it over from another, in a drop or a departure. A memory-only host loses a world in a
   * crash, so it does not stand in for a lasting one that is merely off.
   */
  mayTakeWorld(world: string, heir: string, leaver: string): boolean {
    if (heir === leaver || !this.mayInherit(heir)) return false
    if (this.hasDisk(heir) || !this.hasDisk(leaver)) return true
    return this.lastingHosts(partitionOfWorld(world)).every((server) => server === leaver)
  }

  /**
   * Whether the server has bound its name in the strong keys. One that has joined on this side of a split cannot have, and is
   * unknown to the leader's retirements.
   */
  isBound(server: string): boolean {
    const binding = this.bindings()?.binding(server)
    return binding !== undefined && !binding.isOnlyInvited
  }

  admissionOf(server: string): Admission {
    return this.directory.get(server)?.admission ?? 'admitted'
  }

  get isTooLargeForAdmissions(): boolean {
    return this.otherServers().length > MOST_SERVERS_FOR_ADMISSION
  }

  /** A joiner of a large mesh never announces itself, so it counts from its first contact. */
  admissionInQuorums(server: string): Admission {
    const admission = this.admissionOf(server)
    return admission !== 'admitted' && this.isTooLargeForAdmissions ? 'admitted' : admission
  }

  /** A server that joined with the mesh secret instead of a token is a voter, unless its options decline that. */
  roleOf(server: string): ServerRole {
    const invited = this.bindings()?.role(server) ?? 'voter'
    return invited === 'voter' && this.directory.get(server)?.declinesVote ? 'member' : invited
  }

  isObserver(server: string): boolean {
    return this.bindings()?.role(server) === 'observer'
  }

  /** Like `knownServers`, but includes observers: a cell may be removed only once they too hold its replacement. */
  holders(partition: string = SHARED_PARTITION): string[] {
    const world = worldOfPartition(partition)
    const servers = [this.self]
    for (const [server, record] of this.directory.members()) {
      if (server === this.self) continue
      if (world === undefined || record.worlds.includes(world)) servers.push(server)
    }
    return servers
  }

  /** Whether the server's member cell has arrived, and does not list the partition's world. */
  isKnownNotToHost(server: string, partition: string): boolean {
    const world = worldOfPartition(partition)
    return world !== undefined && this.directory.get(server)?.worlds.includes(world) === false
  }

  /** Whether the server is known to have left the mesh permanently. */
  hasDeparted(server: string): boolean {
    const record = this.directory.get(server)
    if (record) return record.departed
    return this.gone.fenced.has(server) || this.gone.retired.has(server)
  }

  /** Whether that holds for this server or for an earlier one of the same name. */
  hasEverDeparted(server: string): boolean {
    return this.hasDeparted(server) || this.gone.fenced.has(server) || this.gone.retired.has(server)
  }

  /** Whether some write of the replica has arrived here. Its first is its member cell. */
  hasWritten(replica: ReplicaId): boolean {
    return this.directory.shared.known(replica) > 0
  }

  /**
   * Whether the server runs as a later replica than its entry in the strong keys names. It cannot know whether its predecessor has left a
   * standing report, by which a retirement would pass it on the other side of a split (invariant F10).
   */
  private mayHaveInheritedReport(server: string): boolean {
    const named = this.stopped()?.entryOf(server)?.replica
    if (named === undefined || this.gone.has(named)) return false
    return [this.lastReplicaOf(server), this.membership.replicaOf(server)].some(
      (replica) => replica !== undefined && replica > named,
    )
  }

  /**
   * The same doubt about this server, which must not borrow meanwhile. It also ends once all members have heard of the new replica,
   * so a replacement still borrows in a mesh that has lost its majority with that disk.
   */
  mayBeOverlooked(acknowledgements: Acknowledgements): boolean {
    const own = this.directory.shared.ownReplica.replica
    if (!this.isLasting(this.self) || this.stopped()?.entryOf(this.self)?.replica === own) return false
    if (!this.formerWrites.hasPredecessor()) return false
    // Until then it may not know all members.
    if (!this.formerWrites.hasCaughtUp(this.directory.shared)) return true
    return this.otherServers().some((server) => acknowledgements.get(server, SHARED_PARTITION, own) === 0)
  }

  /** The latest incarnation that is known of a server. */
  lastReplicaOf(server: string): ReplicaId | undefined {
    return this.directory.get(server)?.replica
  }

  /** Whether the failure detector considers the server alive or merely suspect. */
  isHeard(server: string): boolean {
    return this.membership.isHeard(server)
  }

  /** All that a member holds, if it has stopped with a standing report. See `StoppedMembers` for when it can be relied on. */
  standingReportOf(server: string): Holding | undefined {
    return this.stopped()?.reportOf(server)
  }

  isOccasional(server: string): boolean {
    return this.directory.get(server)?.usesStandingReports === true
  }

  /** Whether the server has a standing report that also rules out that anybody plays there. */
  isKnownToBeOff(server: string): boolean {
    return this.isOccasional(server) && this.standingReportOf(server) !== undefined
  }

  /** A report that names an unknown member does not count, because that member would have to report too. */
  confirmedReportOf(server: string): Holding | undefined {
    const report = this.standingReportOf(server)
    // The name of a server that has left may mean a later one, whose writes the report then lists.
    const hasReturned = (other: string) =>
      rowsIn(report!.portions, SHARED_PARTITION).some(
        ({ replica }) => serverOfReplica(replica) === other && !this.isFormer(replica),
      )
    const isKnown = (other: string) =>
      this.hasDeparted(other) ? !hasReturned(other) : this.directory.get(other) !== undefined
    return report?.knows.every(isKnown) ? report : undefined
  }

  /** Called when the set of retired servers has changed. */
  refresh(): void {
    this.directory.refresh()
    this.formerWrites.forgetRetired()
  }

  /** The view of the membership that retirement decisions use. */
  seen(
    replica: ReplicaId,
    { isLoading, voters }: Pick<SeenMember, 'isLoading'> & Pick<SeenMesh, 'voters'> = {},
  ): SeenMesh {
    const members = new Map<string, SeenMember>()
    const traitsOf = (server: string) => {
      const { keeper, usesStandingReports = false } = this.directory.get(server) ?? {}
      return {
        isLasting: this.isLasting(server),
        keeper,
        usesStandingReports,
        mayVote: this.roleOf(server) === 'voter',
      }
    }
    for (const [server, record] of this.directory.members()) {
      if (this.isObserver(server)) continue
      const isAlive = this.isAliveAs(server, record.replica)
      members.set(server, {
        replica: record.replica,
        isAlive,
        isLoading: record.admission === 'loading',
        standing: this.standingReportOf(server),
        ...traitsOf(server),
      })
    }
    members.set(this.self, { replica, isAlive: true, isLoading: isLoading === true, ...traitsOf(this.self) })
    return {
      self: this.self,
      members,
      voters: voters ?? [],
      lastReplicaOf: (server) => this.lastReplicaOf(server),
      worldsOf: (last) => this.directory.worldsUpTo(last).map(partitionOfWorld),
      hasLeft: (server) => this.hasDeparted(server) || this.isObserver(server),
    }
  }

  /** The members, running or not, whose last start was with a release before that one. */
  membersBefore(release: string): string[] {
    return [...this.directory.members()].flatMap(([server, { version }]) =>
      isOlderVersion(version, release) ? server : [],
    )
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

  /** Whether another member hosts the partition, running or not. */
  hasOtherHost(partition: string): boolean {
    return this.knownServers(partition).length > 1
  }

  /** The start time, by its own clock, of the longest-running live server other than this one. */
  oldestStartMs(): number {
    const starts = [...this.directory.members()]
      .filter(([server, { replica }]) => server !== this.self && this.isAliveAs(server, replica))
      .map(([, { startedMs }]) => startedMs)
    return Math.min(Number.POSITIVE_INFINITY, ...starts.filter((startedMs) => startedMs >= LEAST_TIME_MS))
  }

  /**
   * `group`: the members of the strong group. With `seats`, only those servers belong in the group, and the result is
   * limited to them and the members.
   */
  serverViews(group: readonly ReplicaId[], seats?: ReadonlySet<string>): ServerView[] {
    const cardsOf = (servers: readonly string[]) =>
      [...new Set(servers)].flatMap((server) => {
        const record = this.directory.get(server)
        return record ? [[server, record] as const] : []
      })
    const records = seats
      ? cardsOf([...seats, ...group.map(serverOfReplica), this.self])
      : [...this.directory.all()]
    const views = records.map(([serverId, { replica, departed, memoryOnly }]): ServerView => {
      const neverVotes = this.roleOf(serverId) !== 'voter'
      const alive = this.isAliveAs(serverId, replica)
      const hasNoSeat = seats?.has(serverId) === false
      const isLeaving = departed && alive && !memoryOnly && !this.gone.has(replica)
      return { serverId, replica, departed, isLeaving, memoryOnly, neverVotes, alive, hasNoSeat }
    })
    // A retired server's member cell is gone, but the server may still be in the Raft configuration.
    for (const serverId of group.map(serverOfReplica)) {
      const replica = this.gone.fenced.get(serverId) ?? this.gone.retired.get(serverId)
      if (replica !== undefined && !this.directory.get(serverId))
        views.push({ serverId, replica, departed: true, memoryOnly: false, alive: false })
    }
    return views
  }

  /**
   * The key that owns a name: the one in the strong keys, or else the one in the member cell. Undefined if the name
   * was never used, or belonged to a memory-only server that is gone.
   */
  nameOwner(serverId: string): Uint8Array | undefined {
    const record = this.directory.get(serverId)
    const isFree =
      !record ||
      this.gone.has(record.replica) ||
      (record.memoryOnly && (record.departed || !this.isAliveAs(serverId, record.replica)))
    const keys = [this.bindings()?.binding(serverId)?.publicKey, isFree ? undefined : record.publicKey]
    return keys.find((key) => key && !this.isReleased(serverId, key))
  }

  /**
   * The key of a lasting member whose cell is hidden by that of a namesake which has never loaded the mesh. Such a cell proves no
   * admission, because a server that was empty too may have passed it on.
   */
  displacedOwner(serverId: string): Uint8Array | undefined {
    const latest = this.directory.get(serverId)
    if (latest?.admission !== 'loading' || this.isReleased(serverId, latest.publicKey)) return undefined
    const owner = this.directory.incarnationsOf(serverId).findLast(({ admission }) => admission !== 'loading')
    if (!owner || owner.memoryOnly || owner.departed || this.gone.has(owner.replica)) return undefined
    return this.isReleased(serverId, owner.publicKey) ? undefined : owner.publicKey
  }

  isReleased(serverId: string, key: Uint8Array): boolean {
    const released = this.releasedKey(serverId) ?? new Uint8Array()
    for (let at = 0; at < released.length; at += KEY_BYTES)
      if (sameBytes(released.subarray(at, at + KEY_BYTES), key)) return true
    return false
  }

  /** The keys to give up so that another one may take the name. @throws NotFoundError, ConflictError */
  keysToRelease(serverId: string): Uint8Array {
    const keys = [this.directory.get(serverId), this.bindings()?.binding(serverId)].flatMap((one) =>
      one ? [one.publicKey] : [],
    )
    if (keys.length === 0) throw new NotFoundError(`no server named ${serverId} is known`)
    if (this.isAlive(serverId))
      throw new ConflictError(
        `${serverId} is alive: its name cannot be given up. If it has just been killed, repeat this in a few seconds`,
      )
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

  /** Whether the replica is the one that its server writes as, and that server may hold rights. */
  isCurrent(replica: ReplicaId): boolean {
    const server = serverOfReplica(replica)
    return this.directory.get(server)?.replica === replica && !this.isObserver(server)
  }

  /** Returns the current replicas of those servers that may reclaim rights in a partition, the lasting ones first. */
  heirs(servers: Iterable<string>, partition: string): ReplicaId[] {
    const hosts = new Set(this.knownServers(partition))
    const heirs = [...servers].flatMap((server) => {
      const record = this.directory.get(server)
      const isThere =
        record && server !== this.self && hosts.has(server) && this.isAliveAs(server, record.replica)
      return isThere ? [record] : []
    })
    // A server that is loading acknowledges a grant only after the whole load.
    const rank = ({ admission, replica }: MemberRecord) =>
      2 * Number(admission === 'loading') + Number(!this.isLasting(serverOfReplica(replica)))
    heirs.sort((left, right) => rank(left) - rank(right))
    return heirs.map(({ replica }) => replica)
  }

  /** Whether another member is a keeper, running or not. */
  hasOtherKeepers(): boolean {
    return this.directory.keepers().size > (this.directory.keepers().has(this.self) ? 1 : 0)
  }

  /** The current replicas of the other keepers that are alive, host the partition and take rights. */
  keepers(partition: string): ReplicaId[] {
    return [...this.directory.keepers()]
      .filter(([server, record]) => server !== this.self && this.takesRights(server, record))
      .filter(([server, { replica }]) => this.isKnown(server, partition) && this.isAliveAs(server, replica))
      .map(([, { replica }]) => replica)
      .filter((replica) => !this.mayHaveInheritedReport(serverOfReplica(replica)))
  }

  /** The other keepers that are alive or merely suspect, whether or not they take rights. */
  heardKeepers(): string[] {
    return [...this.directory.keepers().keys()].filter(
      (server) => server !== this.self && this.isHeard(server),
    )
  }

  /**
   * A hand-over ends with its process. The heartbeats show the next start at once, whereas the new member cell has to
   * wait until that server may number its writes.
   */
  private takesRights(server: string, { handsOverInStart, keeper }: MemberRecord): boolean {
    if (keeper === 'keeping') return true
    return handsOverInStart !== undefined && (this.membership.startsOf(server) ?? 0) > handsOverInStart
  }

  /**
   * Whether one of these servers may be alive while the member cell that names its current replica has not arrived
   * yet.
   */
  expectsRecords(servers: Iterable<string>): boolean {
    return [...servers].some((server) => {
      const status = this.membership.status(server)
      // No heartbeat has come yet.
      if (status === 'unknown') return true
      return status === 'alive' && this.directory.get(server)?.replica !== this.membership.replicaOf(server)
    })
  }

  /** Whether the replica's server is known to write as a later incarnation. */
  isSuperseded(replica: ReplicaId): boolean {
    const latest = this.directory.get(serverOfReplica(replica))?.replica
    return latest !== undefined && incarnationOfReplica(latest) > incarnationOfReplica(replica)
  }

  /**
   * Whether the replica is known to write no more, because its server has a later incarnation or has left
   * permanently.
   */
  isFormer(replica: ReplicaId): boolean {
    const record = this.directory.get(serverOfReplica(replica))
    if (this.gone.has(replica) || this.isSuperseded(replica)) return true
    return record?.replica === replica && record.departed
  }

  /**
   * The rate at which this server advances another replica's running time, which expires that replica's cells. Each
   * server counts for its own former incarnations, and the first live server by name counts for absent servers. 0
   * means that another server is responsible.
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

  /**
   * The live server that acts for absent ones. One with a disk is preferred, because a memory-only server leaves a
   * former replica behind at each restart. It need not be lasting, and all versions must choose the same one.
   */
  witness(partition: string = SHARED_PARTITION): string | undefined {
    const live = this.knownServers(partition).filter((server) => this.isAlive(server))
    const withDisk = live.filter((server) => this.directory.get(server)?.memoryOnly !== true)
    return (withDisk.length > 0 ? withDisk : live).sort()[0]
  }

  private isAlive(server: string): boolean {
    return this.membership.status(server) === 'alive'
  }

  /**
   * Heartbeats from a different replica come from a later process, whose member record may take a long time to
   * arrive.
   */
  private isAliveAs(server: string, replica: ReplicaId): boolean {
    return this.isAlive(server) && this.membership.replicaOf(server) === replica
  }
}

/** The gossip links as the Raft group uses them. */
export function raftLinks(gossip: GossipDriver, isQuiet: (server: string) => boolean): RaftLinks {
  const { peers } = gossip.replicator
  return {
    isQuiet,
    sendTo: (server, message) => {
      const peer = peers.get(server)
      peer?.link.sendControl(message)
      return peer !== undefined
    },
    relayTo: (server, bytes) => {
      // A frozen neighbour's list of links stays as it was until its own link is closed, half a minute later.
      for (const peer of peers.values())
        if (peer.linked.has(server) && !peer.isObserver && !isQuiet(peer.server)) return peer.server
      if (bytes > MAX_CONTROL_BYTES) return undefined
      const hop = gossip.nextHop(server)
      return hop && hop.server !== server && !isQuiet(hop.server) ? hop.server : undefined
    },
    route: (server, message) => {
      const link = gossip.linkTo(server)
      link?.sendControl(message)
      return link !== undefined
    },
  }
}

/** Key of the shared state under which a name is given up. */
export function releasedNameKey(serverId: string): string {
  return `silo-mesh/released-name/${serverId}`
}
