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
  /** The server has announced its departure but still needs the group to record it. */
  readonly isLeaving?: boolean
  /** Keeps nothing on disk. */
  readonly memoryOnly: boolean
  /** Its role keeps it a learner. */
  readonly neverVotes?: boolean
  /** In a mesh with tiers, it is to follow the log at a hub instead of being a learner. */
  readonly hasNoSeat?: boolean
}

export interface MembershipPolicy {
  readonly maxVoters: number
  /** A voter is replaced when it has been gone for so long. */
  readonly voterGraceMs: number
}

/**
 * Decides, on the leader, the next single change to the Raft membership. Every server with a seat becomes a learner, and an odd
 * number of them, up to `maxVoters`, become voters. A voter that stays away is replaced by a learner while there is
 * still a quorum, and replicas that no longer exist are removed. Pure.
 */
export class MembershipManager {
  /** The members that are away, each until it is back or has been removed from the group. */
  private readonly goneSinceMs = new Map<ReplicaId, number>()
  /** A voter has given up its role, and the number of voters has not been odd since. */
  private hasLostVoter = false

  constructor(private readonly policy: MembershipPolicy) {}

  /** The change to propose now, or undefined. Call now and then; only while `status` is a leader's. */
  next(status: RaftStatus, servers: readonly ServerView[], nowMs: number): MembershipChange | undefined {
    const { voters, learners } = status.configuration
    const current = new Map(servers.map((server) => [server.replica, server]))
    this.watch([...voters, ...learners], current, nowMs)
    // A full group first removes replicas that no longer exist.
    const isFull = voters.length + learners.length >= MAX_MEMBERS
    const admission = () => (isFull ? this.removal(status, servers, current) : this.addition(status, servers))
    // When many servers start at once, the group gets its voters before it admits all the others.
    const lacking = this.policy.maxVoters - voters.length
    const hasCandidates = lacking > 0 && this.candidates(status, current).length >= lacking
    const steps = [
      () => (hasCandidates ? undefined : admission()),
      () => this.retreat(status, current),
      () => this.formerVoter(status, servers),
      () => this.promotion(status, current),
      admission,
      () => this.resignation(status, current),
      () => this.abstention(status, current),
      () => this.oddCount(status, current),
      () => this.replacement(status, current, nowMs),
      () => this.surplus(status),
      () => this.removal(status, servers, current),
      () => this.dismissal(status, current),
    ]
    // A change that must wait does not hold up the others.
    for (const step of steps) {
      const change = step()
      if (change && keepsQuorum(status, change, current)) return change
    }
    return undefined
  }

  /**
   * The voter to which a memory-only leader transfers leadership. Entries acknowledged only by memory-only voters
   * vanish with their processes, so such members do not vote once any member has a disk. A leader whose role has been
   * lowered does the same, because it cannot demote itself.
   */
  heir({ id, configuration: { voters }, members }: RaftStatus, servers: readonly ServerView[]) {
    const isKept = (voter: NodeId) =>
      servers.some((server) => server.replica === voter && !server.memoryOnly && !server.neverVotes)
    if (isKept(id)) return undefined
    return members.find(({ node, active }) => active && node !== id && voters.includes(node) && isKept(node))
      ?.node
  }

  /**
   * Replaces memory-only voters with members that have disks. The first such member is promoted before any voter is
   * demoted. A sole voter swaps places in one step, because a two-voter group would be lost if its memory-only voter
   * stopped.
   */
  private retreat(status: RaftStatus, current: ReadonlyMap<ReplicaId, ServerView>) {
    const { voters } = status.configuration
    // The only voter is leaving. It keeps voting until a successor leads and removes it.
    if (voters.length === 1 && current.get(status.id)?.departed === true) {
      const [heir] = this.candidates(status, current)
      return heir === undefined ? undefined : change('promote', heir)
    }
    // A former replica counts as neither kind, because it is no longer known whether it had a disk.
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

  /** Demotes a leaving voter, which waits for this. As a learner it can still write its departure. */
  private resignation(
    { id, configuration: { voters } }: RaftStatus,
    current: ReadonlyMap<ReplicaId, ServerView>,
  ) {
    const leaving = voters.find((voter) => voter !== id && current.get(voter)?.isLeaving)
    return leaving === undefined ? undefined : change('demote', leaving)
  }

  /**
   * Takes the vote from a server whose role was lowered after its promotion. If that server leads, it needs an heir among
   * the voters first.
   */
  private abstention(status: RaftStatus, current: ReadonlyMap<ReplicaId, ServerView>) {
    const { voters } = status.configuration
    const lowered = voters.filter((voter) => current.get(voter)?.neverVotes)
    if (lowered.length > 0) this.hasLostVoter = true
    else if (voters.length % 2 === 1) this.hasLostVoter = false
    if (lowered.length === voters.length) {
      const [heir] = this.candidates(status, current).filter((node) => !current.get(node)!.memoryOnly)
      return heir === undefined ? undefined : change('promote', heir)
    }
    const other = lowered.find((voter) => voter !== status.id)
    return other === undefined ? undefined : change('demote', other)
  }

  /**
   * Demotes one more voter if a lowered one has left an even number, and nobody can take its place. In the other order, the group
   * would depend for a moment on the very server that is being restarted.
   */
  private oddCount(status: RaftStatus, current: ReadonlyMap<ReplicaId, ServerView>) {
    const { configuration, id, members } = status
    const { voters } = configuration
    if (!this.hasLostVoter || voters.some((voter) => current.get(voter)?.neverVotes)) return undefined
    // A leader that is leaving has promoted its heir on purpose.
    if (current.get(id)?.departed || this.candidates(status, current).length > 0) return undefined
    const isAway = (voter: NodeId) =>
      !current.get(voter)?.alive || !members.some(({ active, node }) => active && node === voter)
    const other = [...voters.filter(isAway), ...voters].find((voter) => voter !== id)
    return other === undefined ? undefined : change('demote', other)
  }

  private addition({ configuration: { voters, learners } }: RaftStatus, servers: readonly ServerView[]) {
    const newcomer = servers.find(
      ({ replica, alive, departed, hasNoSeat }) =>
        alive && !departed && !hasNoSeat && !voters.includes(replica) && !learners.includes(replica),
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

  /**
   * Promotes towards an odd number of voters, since an even number adds a point of failure but no fault tolerance.
   * The count is even only in passing.
   */
  private promotion(status: RaftStatus, current: ReadonlyMap<ReplicaId, ServerView>) {
    const { voters } = status.configuration
    // The retreat would demote a memory-only voter again.
    const hasDisk = voters.some((voter) => current.get(voter)?.memoryOnly === false)
    const candidates = this.candidates(status, current).filter(
      (node) => !(hasDisk && current.get(node)!.memoryOnly),
    )
    // A voter whose role was lowered is about to go.
    const willing = voters.filter((voter) => !current.get(voter)?.neverVotes).length
    const possible = Math.min(this.policy.maxVoters, willing + candidates.length)
    const wanted = possible % 2 === 0 ? possible - 1 : possible
    if (willing >= wanted || voters.length >= this.policy.maxVoters || candidates.length === 0)
      return undefined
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
    // An even count means that the successor is already promoted. Prefer to demote a former replica, which can never
    // return.
    if (voters.length % 2 === 0) return change('demote', voters.find((voter) => !current.has(voter)) ?? gone)
    const [successor] = this.candidates(status, current)
    return successor === undefined ? undefined : change('promote', successor)
  }

  /**
   * Demotes a non-leader when there is one voter too many, which happens if a voter returns during its replacement.
   */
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

  private dismissal(
    { configuration: { learners } }: RaftStatus,
    current: ReadonlyMap<ReplicaId, ServerView>,
  ) {
    const outsider = learners.find(
      (learner) => current.get(learner)?.hasNoSeat && !current.get(learner)?.isLeaving,
    )
    return outsider === undefined ? undefined : change('remove', outsider)
  }

  /**
   * The learners eligible for promotion: alive, nearly caught up, and with a disk unless no remaining member has
   * one. They are sorted, so that successive leaders agree.
   */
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
  // A new leader takes every member for active during its first election timeout.
  const active = new Set(members.flatMap(({ active, match, node }) => (active && match > 0 ? [node] : [])))
  const isThere = (voter: NodeId) => voter === id || (active.has(voter) && current.get(voter)?.alive === true)
  return quorumActive(
    voters.filter((voter) => voter !== node),
    isThere,
  )
}

function change(kind: MembershipChange['kind'], node: ReplicaId): MembershipChange {
  return { kind, node }
}
