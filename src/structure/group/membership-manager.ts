import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { MAX_MEMBERS, type MembershipChange } from '../raft/configuration.js'
import { quorumActive } from '../raft/quorum.js'
import type { RaftStatus } from '../raft/status.js'
import type { NodeId } from '../raft/types.js'

/** A server as the leader sees it. */
export interface ServerView {
  readonly serverId: string
  /** The replica it writes as now; an older one of the same server is gone for good. */
  readonly replica: ReplicaId
  readonly alive: boolean
  /** Left the mesh for good. */
  readonly departed: boolean
  /** It has departed, and still needs the group to write that. */
  readonly isLeaving?: boolean
  /** Keeps nothing on disk. */
  readonly memoryOnly: boolean
  /** Its role keeps it a learner. */
  readonly neverVotes?: boolean
}

export interface MembershipPolicy {
  readonly maxVoters: number
  /** A voter is replaced when it has been gone for so long. */
  readonly voterGraceMs: number
}

/**
 * Decides, at the leader, the next change of the Raft membership, one at a time: every server becomes a
 * learner; an odd number of them, up to `maxVoters`, voters; one that is gone for good gives its place to a
 * learner while there still is a quorum; replicas that no longer exist are removed. Pure.
 */
export class MembershipManager {
  private readonly goneSinceMs = new Map<ReplicaId, number>()

  constructor(private readonly policy: MembershipPolicy) {}

  /** The change to propose now, or undefined. Call now and then; only while `status` is a leader's. */
  next(status: RaftStatus, servers: readonly ServerView[], nowMs: number): MembershipChange | undefined {
    const { voters, learners } = status.configuration
    const current = new Map(servers.map((server) => [server.replica, server]))
    this.watch([...voters, ...learners], current, nowMs)
    // A full group first removes replicas that no longer exist.
    const isFull = voters.length + learners.length >= MAX_MEMBERS
    const steps = [
      () => (isFull ? this.removal(status, servers, current) : this.addition(status, servers)),
      () => this.retreat(status, current),
      () => this.formerVoter(status, servers),
      () => this.promotion(status, current),
      () => this.resignation(status, current),
      () => this.replacement(status, current, nowMs),
      () => this.surplus(status),
      () => this.removal(status, servers, current),
    ]
    // A change that must wait does not hold up the others.
    for (const step of steps) {
      const change = step()
      if (change && keepsQuorum(status, change, current)) return change
    }
    return undefined
  }

  /**
   * The voter to which a leader without a disk hands over. What only voters without disks have acknowledged is gone
   * with their processes, so none of them votes where a member has a disk.
   */
  heir({ id, configuration: { voters }, members }: RaftStatus, servers: readonly ServerView[]) {
    const isKept = (voter: NodeId) => servers.some((server) => server.replica === voter && !server.memoryOnly)
    if (isKept(id)) return undefined
    return members.find(({ node, active }) => active && node !== id && voters.includes(node) && isKept(node))
      ?.node
  }

  /**
   * Members with disks take the place of voters without. The first one is promoted before any other goes. A single voter
   * gives its place away at once. With two of them, the group would be lost if the one without a disk stopped then.
   */
  private retreat(status: RaftStatus, current: ReadonlyMap<ReplicaId, ServerView>) {
    const { voters } = status.configuration
    // The only voter leaves: it votes on until another one leads, and has removed it.
    if (voters.length === 1 && current.get(status.id)?.departed === true) {
      const [heir] = this.candidates(status, current)
      return heir === undefined ? undefined : change('promote', heir)
    }
    // A former replica of a server is neither: nobody knows any more whether it had a disk.
    const forgetful = voters.filter((voter) => current.get(voter)?.memoryOnly === true)
    if (forgetful.length === 0) return undefined
    if (voters.some((voter) => current.get(voter)?.memoryOnly === false)) {
      const other = forgetful.find((voter) => voter !== status.id)
      return other === undefined ? undefined : change('demote', other)
    }
    const successor = this.candidates(status, current).find((node) => !current.get(node)!.memoryOnly)
    if (successor === undefined) return undefined
    return change(voters.length === 1 ? 'take-over' : 'promote', successor)
  }

  /** A server that leaves waits for this. As a learner it can still write its departure. */
  private resignation(
    { id, configuration: { voters } }: RaftStatus,
    current: ReadonlyMap<ReplicaId, ServerView>,
  ) {
    const leaving = voters.find((voter) => voter !== id && current.get(voter)?.isLeaving)
    return leaving === undefined ? undefined : change('demote', leaving)
  }

  private addition({ configuration: { voters, learners } }: RaftStatus, servers: readonly ServerView[]) {
    const newcomer = servers.find(
      ({ replica, alive, departed }) =>
        alive && !departed && !voters.includes(replica) && !learners.includes(replica),
    )
    return newcomer && change('add-learner', newcomer.replica)
  }

  /**
   * A voter whose server is another replica now never answers again, so it goes before anybody is promoted. Its server
   * would otherwise have two votes of four, and the group would be lost with the next disk of that server.
   */
  private formerVoter({ id, configuration: { voters } }: RaftStatus, servers: readonly ServerView[]) {
    const isFormer = (voter: ReplicaId) =>
      servers.some(({ replica, serverId }) => serverId === serverOfReplica(voter) && replica > voter)
    const former = voters.find((voter) => voter !== id && isFormer(voter))
    return former === undefined ? undefined : change('remove', former)
  }

  /** Voters come in odd numbers: an even one adds a failure but no tolerance. Two are passed on the way. */
  private promotion(status: RaftStatus, current: ReadonlyMap<ReplicaId, ServerView>) {
    const { voters } = status.configuration
    const candidates = this.candidates(status, current)
    const possible = Math.min(this.policy.maxVoters, voters.length + candidates.length)
    const wanted = possible % 2 === 0 ? possible - 1 : possible
    if (voters.length >= wanted || candidates.length === 0) return undefined
    return change('promote', candidates[0]!)
  }

  /**
   * A voter that has been gone for long gives its place to a learner. The successor is promoted first, so the group has
   * one voter above the limit for a moment. The gone voter may only be frozen, and another voter may have lost its disk
   * unnoticed. Demoting the gone voter first would leave a quorum that needs that other one.
   */
  private replacement(status: RaftStatus, current: ReadonlyMap<ReplicaId, ServerView>, nowMs: number) {
    const { voters } = status.configuration
    const gone = voters.find((voter) => voter !== status.id && this.isGone(voter, nowMs))
    if (gone === undefined) return undefined
    // An even number of voters: the successor is in already. One whose server is another replica now never returns.
    if (voters.length % 2 === 0) return change('demote', voters.find((voter) => !current.has(voter)) ?? gone)
    const [successor] = this.candidates(status, current)
    return successor === undefined ? undefined : change('promote', successor)
  }

  /** The voter that was to be replaced has come back meanwhile: one too many, of which one goes that does not lead. */
  private surplus({ id, configuration: { voters }, members }: RaftStatus): MembershipChange | undefined {
    if (voters.length <= this.policy.maxVoters) return undefined
    const others = voters.filter((voter) => voter !== id)
    const silent = members.find(({ node, active }) => others.includes(node) && !active)
    return change('demote', silent?.node ?? others.at(-1)!)
  }

  private removal(
    { id, configuration: { voters, learners } }: RaftStatus,
    servers: readonly ServerView[],
    current: ReadonlyMap<ReplicaId, ServerView>,
  ) {
    const servesAs = new Map(servers.map(({ serverId, replica }) => [serverId, replica]))
    const isObsolete = (node: ReplicaId) => {
      const now = servesAs.get(serverOfReplica(node))
      const { departed = false, isLeaving = false } = current.get(node) ?? {}
      return node !== id && ((now !== undefined && now !== node) || (departed && !isLeaving))
    }
    const obsolete = [...learners, ...voters].find(isObsolete)
    return obsolete === undefined ? undefined : change('remove', obsolete)
  }

  /** Learners that could vote: alive, close behind, on disk (or no member that stays is). Sorted, so that leaders agree. */
  private candidates(status: RaftStatus, current: ReadonlyMap<ReplicaId, ServerView>): ReplicaId[] {
    const { voters, learners } = status.configuration
    const isKept = (member: ReplicaId) => {
      const server = current.get(member)
      return server?.memoryOnly === false && !server.departed && !server.neverVotes
    }
    const onlyMemory = ![...voters, ...learners].some(isKept)
    return learners.filter((learner) => {
      const server = current.get(learner)
      if (!server?.alive || server.departed || (server.memoryOnly && !onlyMemory)) return false
      if (server.neverVotes) return false
      const member = status.members.find(({ node }) => node === learner)
      return member?.active === true && member.state === 'replicate' && member.match + 64 >= status.commit
    })
  }

  private isGone(voter: ReplicaId, nowMs: number): boolean {
    const since = this.goneSinceMs.get(voter)
    return since !== undefined && nowMs - since >= this.policy.voterGraceMs
  }

  private watch(
    members: readonly ReplicaId[],
    current: ReadonlyMap<ReplicaId, ServerView>,
    nowMs: number,
  ): void {
    for (const member of members) {
      const server = current.get(member)
      if (server?.alive && !server.departed) this.goneSinceMs.delete(member)
      else if (!this.goneSinceMs.has(member)) this.goneSinceMs.set(member, nowMs)
    }
    for (const member of this.goneSinceMs.keys())
      if (!members.includes(member)) this.goneSinceMs.delete(member)
  }
}

/**
 * Whether a majority of the voters answers after the change. A replica that its server no longer writes as never answers
 * again, although the leader may have heard from it a moment ago.
 */
function keepsQuorum(
  { configuration: { voters }, id, members }: RaftStatus,
  { kind, node }: MembershipChange,
  current: ReadonlyMap<ReplicaId, ServerView>,
): boolean {
  if ((kind !== 'demote' && kind !== 'remove') || !voters.includes(node)) return true
  const active = new Set(members.flatMap((member) => (member.active ? [member.node] : [])))
  const isThere = (voter: NodeId) => voter === id || (active.has(voter) && current.get(voter)?.alive === true)
  return quorumActive(
    voters.filter((voter) => voter !== node),
    isThere,
  )
}

function change(kind: MembershipChange['kind'], node: ReplicaId): MembershipChange {
  return { kind, node }
}
