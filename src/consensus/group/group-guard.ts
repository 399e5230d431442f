import type { WireTuple } from '../../base/codec/wire-value.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { nextPoll } from '../../base/util/polls.js'
import { FIRST_HOME, type Home, homeOfGroup, latestHome } from '../home/core/home.js'
import { areRivals, isElsewhere } from '../home/core/other-homes.js'
import { GROUP_ENDED_KEY, GROUP_MEMBERS_KEY, RETIREMENTS_KEY } from '../kv/group-keys.js'
import type { NodeId } from '../raft/types.js'
import { RENAMES_KEY } from '../registry/keys.js'
import { Founding } from './core/founding.js'
import { type Obstacle, obstacleToFounding } from './core/founding-obstacles.js'
import type { BackendAdvertisement, GroupAdvertisement } from './core/group-advertisement.js'
import { HeardRetirements } from './core/heard-retirements.js'
import type { Choice } from './core/nomination.js'
import { membersOfOthers, type OtherMember, outlives } from './core/other-groups.js'
import type { EndedGroups } from './ended-groups.js'
import { GroupEnd } from './group-end.js'
import { type LastMember, LostVoters } from './lost-voters.js'
import { MemberCount } from './member-count.js'
import type { ServerView } from './membership-manager.js'
import type { RaftDisk } from './raft-disk.js'
import type { GroupEntry, StrongGroup } from './strong-group.js'
import type { StrongKeys } from './strong-keys.js'
import type { StrongStatus } from './strong-status.js'

export interface GroupGuardOptions {
  readonly environment: Environment
  readonly logger: Logger
  readonly serverId: string
  readonly disk: RaftDisk
  readonly strong: StrongGroup
  /** Where this server has its strong keys: `strong`, or a backend. */
  readonly store: Pick<StrongKeys, 'get' | 'revision'>
  /** This server's advertisement of its backends, if it has any. */
  readonly backends?: () => BackendAdvertisement
  /** The options say that this server founds the group of its mesh when there is none. */
  readonly isFounder: boolean
  /** Where the options name no founder, the servers choose one. */
  readonly choice: {
    /** How far this server's listed peers agree. Undefined if it takes no part. */
    current(): Choice | undefined
    nominate(nominee: NodeId): void
  }
  /** This server may not write. */
  readonly observes?: boolean
  /** How long the founder waits after all have said that there is no group. */
  readonly graceMs: number
  readonly linkedServers: () => Iterable<string>
  /** Configured addresses at which no linked server listens. */
  readonly unlinkedPeers: () => readonly string[]
  /** The servers that are in the group or belong there, and this one. With tiers, these are few. */
  readonly servers: () => readonly ServerView[]
  /** All other servers of the mesh. */
  readonly otherServers: () => readonly string[]
  /** Whether the server's heartbeats arrive, over a link or by way of others. */
  readonly isHeard: (server: string) => boolean
  readonly isMemoryOnly: (server: string) => boolean
  /** Sends a heartbeat at once, because the advertisement has changed. */
  readonly advertisementChanged: () => void
  /** Saves the entries of a group that has ended. */
  readonly exports: EndedGroups
  readonly electionMs: number
  /** Called when the group has ended, which invalidates everything that this server holds in it. */
  readonly onEnded: () => void
}

const LOOK_EVERY_MS = 250
/** A founder that is still waiting after this time logs which peers it is waiting for. */
const WARN_AFTER_MS = 5_000

/** How long two groups know of each other before one ends: their leaders have counted their members by then. */
const PATIENCE_MS = 1_000
const TIMEOUT_MS = 2_000
const SAME_HOME = 'give all servers the same backend and the same strongKeys'

/**
 * Ensures that a mesh has one strong group. It reports this server's group to the linked servers. It founds a group
 * only where none exists. Where two groups meet, it ends the lesser one.
 */
export class GroupGuard {
  /** What each linked server says of its group, removed with its link. */
  private readonly advertisements = new Map<string, GroupAdvertisement>()
  private readonly retirements = new HeardRetirements()
  private founding: Founding | undefined
  private askingSinceMs = 0
  private hasWarned = false
  private lastAdvertised = ''
  private timer: Timer | undefined
  private isOver = false
  private readonly members: MemberCount
  private readonly end: GroupEnd
  /** When this server, as a member of `groupId`, first had a link to a member of another group. */
  private met: { readonly groupId: string; readonly sinceMs: number } | undefined
  private readonly lost = new LostVoters()
  private isWriting = false

  constructor(private readonly options: GroupGuardOptions) {
    const { electionMs, servers, advertisementChanged, strong } = options
    this.members = new MemberCount(strong, servers)
    this.end = new GroupEnd({ ...options, lingerMs: electionMs, onLeft: advertisementChanged })
  }

  /** Begins to take part in the strong group as `node`; see `StrongGroup.start`. */
  start(node: NodeId, how: GroupEntry): void {
    this.options.strong.start(node, how)
    this.look()
  }

  /** Called when the strong keys have moved to another home. There is no group to guard until the next `start`. */
  leaveHome(): void {
    this.timer?.cancel()
    this.founding = undefined
  }

  /** Linked servers that are not connected to the backend with that name. */
  lacking(place: string): string[] {
    return [...this.options.linkedServers()].filter(
      (server) => !this.advertisements.get(server)?.backends?.places.includes(place),
    )
  }

  /** Whether this server belongs to a group, or is linked with one that does and will therefore join it. */
  get knowsOfGroup(): boolean {
    const advertised = [...this.advertisements.values()].map(({ groupId }) => groupId)
    return [this.options.disk.belongsTo, ...advertised].some((groupId) => groupId !== '')
  }

  /** The same, or a link that has since closed had advertised a group, which is not known to have ended. */
  get hasHeardOfGroup(): boolean {
    const { lastAdvertised } = this
    return this.knowsOfGroup || (lastAdvertised !== '' && !this.options.disk.past.isPast(lastAdvertised))
  }

  /** Whether each linked server has said which group it belongs to, as its first heartbeat does. */
  get hasAllAdvertisements(): boolean {
    return [...this.options.linkedServers()].every((server) => this.advertisements.has(server))
  }

  get hasAnyAdvertisement(): boolean {
    return this.advertisements.size > 0
  }

  /** The latest home of the strong keys that a linked server is in. */
  get latestAdvertisedHome(): Home {
    return latestHome(...[...this.advertisements.values()].map(({ groupId }) => homeOfGroup(groupId)))
  }

  get peerHasBackend(): boolean {
    return [...this.advertisements.values()].some(({ backends }) => backends !== undefined)
  }

  /** The saved contents of ended groups. */
  get exports(): EndedGroups {
    return this.options.exports
  }

  stop(): void {
    this.isOver = true
    this.timer?.cancel()
    this.end.stop()
  }

  /** The advertisement that this server sends in its heartbeats. */
  advertisement(): GroupAdvertisement {
    const { disk } = this.options
    const groups = new Set([...this.advertisements.values()].map(({ groupId }) => groupId))
    return {
      groupId: disk.belongsTo,
      members: this.members.known,
      isLed: this.isLed,
      isFounding: this.founding?.isReady ?? false,
      ended: disk.past.ended.filter((id) => groups.has(id)),
      renamesAt: this.options.store.get(RENAMES_KEY)?.modRevision ?? 0,
      retirementsAt: this.options.store.get(RETIREMENTS_KEY)?.modRevision ?? 0,
      ...(this.options.backends && { backends: this.options.backends() }),
    }
  }

  /** Whether this server has applied every item rename that a linked server has. */
  get knowsRenames(): boolean {
    return this.hasApplied(({ renamesAt }) => renamesAt)
  }

  /** Whether this server has applied every retirement change that a peer has advertised during this run. */
  get knowsRetirements(): boolean {
    const { disk, store } = this.options
    const own = { groupId: disk.belongsTo, revision: store.revision, isGone: (id: string) => this.isGone(id) }
    return this.hasApplied(({ retirementsAt }) => retirementsAt) && this.retirements.areApplied(own)
  }

  /** A member without a link may still belong to the group, so each must say that it does not. */
  private isGone(groupId: string): boolean {
    const { disk, otherServers } = this.options
    const isOutside = (server: string) => (this.advertisements.get(server)?.groupId ?? groupId) !== groupId
    return disk.past.isPast(groupId) || otherServers().every(isOutside)
  }

  private hasApplied(revisionOf: (advertisement: GroupAdvertisement) => number): boolean {
    const { disk, store } = this.options
    for (const advertisement of this.advertisements.values()) {
      const revision = revisionOf(advertisement)
      if (revision > 0 && (advertisement.groupId !== disk.belongsTo || revision > store.revision))
        return false
    }
    return true
  }

  /** Records a linked server's advertisement. */
  heard(server: string, advertisement: GroupAdvertisement): void {
    const before = this.advertisements.get(server)
    this.advertisements.set(server, advertisement)
    this.retirements.heard(advertisement)
    if (advertisement.groupId !== '') this.lastAdvertised = advertisement.groupId
    if (!advertisement.backends && !this.options.backends) return
    const own = this.advertisement()
    // Different homes are no error here, because a server in an earlier home follows the move automatically.
    if (homeOfGroup(own.groupId) !== homeOfGroup(advertisement.groupId)) return
    if (isElsewhere(own, advertisement) && !(before && isElsewhere(own, before)))
      this.options.logger.error({ server }, `this mesh has two strong homes: ${SAME_HOME}`)
  }

  /** A message of the group, from a linked server. @throws FrameError when that link is to be closed */
  receive(server: string, tuple: WireTuple): void {
    this.options.strong.receive(server, tuple)
  }

  /** The link to that server is gone. */
  linkLost(server: string): void {
    this.advertisements.delete(server)
    this.options.strong.linkLost(server)
  }

  get strong(): StrongStatus | undefined {
    return this.options.strong.status()
  }

  /** Why this server's member has stopped although the server runs on; undefined while it runs. */
  get stopped(): string | undefined {
    return this.options.strong.status()?.stopped
  }

  /** A human-readable description of what is wrong with the strong group, or undefined. */
  get problem(): string | undefined {
    const groupId = this.options.disk.belongsTo
    if (this.hasToFound) return `no Raft group is founded yet: ${this.whyNotFounded().reason}`
    if (this.end.isLeaving)
      return `its Raft group ${groupId} has ended because another group in the mesh prevailed`
    const own = this.advertisement()
    const elsewhere = [...this.advertisements].flatMap(([server, advertisement]) =>
      isElsewhere(own, advertisement) ? [server] : [],
    )
    if (elsewhere.length > 0)
      return `this mesh has two strong homes: the strong keys of ${elsewhere.join(', ')} are in a different store. Unless a move is under way, ${SAME_HOME}`
    if (this.hasLostGroup)
      return 'this server is in no Raft group any more, so it has no anchors, capacities, transfers or locks'
    const { others } = this
    if (others.length === 0) return undefined
    const servers = others.map((other) => `${other.serverId} (${other.groupId})`).join(', ')
    return `this mesh has two Raft groups: this server belongs to ${groupId}, and not ${servers}`
  }

  /** What an operator can do if `problem` says that no group is founded. Undefined if waiting is enough. */
  get foundingRemedy(): string | undefined {
    return this.hasToFound ? this.whyNotFounded().remedy : undefined
  }

  get hasLostGroup(): boolean {
    const { belongsTo, past } = this.options.disk
    return belongsTo === '' && past.mayHaveBelonged
  }

  /** The servers that have said that they belong to no group. */
  get serversWithoutGroup(): string[] {
    return [...this.advertisements].flatMap(([server, { groupId }]) => (groupId === '' ? server : []))
  }

  /** The reason and the remedy for a call that has failed for want of a group. */
  get adviceWithoutGroup(): string {
    const { reason, remedy = 'Try again in a few seconds.' } = this.whyNotFounded()
    return `${reason}. ${remedy}`
  }

  /** Whether the mesh seems to need a founding. Any server but a named founder first gives its peers time to add it to their group. */
  private get hasToFound(): boolean {
    const { disk, environment, isFounder } = this.options
    if (!this.founding || disk.belongsTo !== '') return false
    const waitedMs = environment.clock.monotonicMs() - this.askingSinceMs
    return isFounder || (waitedMs >= WARN_AFTER_MS && !this.knowsOfGroup && !disk.past.mayHaveBelonged)
  }

  /** Linked servers that belong to another strong group of this mesh: an error, which lasts a few seconds. */
  get others(): OtherMember[] {
    const { belongsTo, past } = this.options.disk
    const ended = [...this.advertisements.values()].flatMap((advertisement) => advertisement.ended)
    return membersOfOthers(belongsTo, this.advertisements, [...past.ended, ...ended])
  }

  /** Whether this server's group has a leader and has not ended. */
  private get isLed(): boolean {
    const status = this.options.strong.status()
    return status?.stopped === undefined && status?.raft.leader !== undefined && !this.hasEnded
  }

  private get hasEnded(): boolean {
    return this.options.strong.get(GROUP_ENDED_KEY) !== undefined
  }

  private look(): void {
    if (this.isOver) return
    this.timer = nextPoll(this.options.environment.scheduler, LOOK_EVERY_MS, () => this.look())
    const { disk, servers, strong } = this.options
    // This also applies after a group has ended or was lost, because no other server would found the next one.
    const mayFound = strong.home === FIRST_HOME
    if (mayFound && disk.belongsTo === '' && !this.end.isLeaving) this.founding ??= this.begin()
    if (this.founding) this.considerFounding(this.founding)
    if (disk.belongsTo === '') return
    if (this.leaveIfEnded()) return
    const { voters } = strong.status()?.raft.configuration ?? { voters: [] }
    this.lost.observe(voters, (server) => this.options.isMemoryOnly(server))
    if (!this.isLed) {
      this.leaveIfLost(voters, servers())
      return
    }
    this.lost.isLed()
    this.members.update(this.others.length > 0)
    this.raiseRevision()
    this.compare()
  }

  /** Leaves the group if its log, or a server that has already left, says that it has ended. */
  private leaveIfEnded(): boolean {
    const { disk, strong } = this.options
    const goesOn = strong.get(GROUP_ENDED_KEY)
    const teller = [...this.advertisements.values()].find(({ ended }) => ended.includes(disk.belongsTo))
    if (goesOn === undefined && teller === undefined) return false
    if (goesOn) this.end.leave(Buffer.from(goesOn.value).toString(), 'log')
    else this.end.leave(teller!.groupId, 'word')
    return true
  }

  /** Leaves a group that has permanently lost a majority of memory-only voters. */
  private leaveIfLost(voters: readonly NodeId[], servers: readonly ServerView[]): void {
    const nowMs = this.options.environment.clock.monotonicMs()
    if (this.lost.isLost(voters, servers, this.isLastMember(), nowMs)) this.end.leave('', 'lost-voters')
  }

  /** Any server may lead the group, including one that has no seat in it, so none of them may be out of reach. */
  private isLastMember(): LastMember {
    const { backends, disk, isHeard, otherServers, unlinkedPeers } = this.options
    // Keys in a backend have no voters.
    if (backends || unlinkedPeers().length > 0) return false
    const groups = [...this.advertisements.values()].map(({ groupId }) => groupId)
    if (groups.length === 0 || groups.includes(disk.belongsTo)) return false
    const unlinked = otherServers().filter((server) => !this.advertisements.has(server))
    return unlinked.length === 0 || (unlinked.every(isHeard) && 'presumed')
  }

  /** Ends this group when a linked server belongs to another group that goes on instead (`outlives`). */
  private compare(): void {
    const { environment, logger } = this.options
    const others = this.others.filter(({ groupId }) => areRivals(groupId, this.options.disk.belongsTo))
    const nowMs = environment.clock.monotonicMs()
    if (others.length === 0) {
      this.met = undefined
      return
    }
    const groupId = this.options.disk.belongsTo
    if (this.met?.groupId !== groupId) {
      this.met = { groupId, sinceMs: nowMs }
      logger.error({ groupId, others }, 'this mesh has two Raft groups: one of them ends now')
    }
    if (nowMs - this.met.sinceMs < PATIENCE_MS || this.members.isUnderstated) return
    const own = this.advertisement()
    const greater = others
      .map(({ serverId }) => this.advertisements.get(serverId)!)
      .find((advertisement) => advertisement.isLed && outlives(advertisement, own))
    if (greater) this.endFor(greater.groupId)
  }

  /** Ends this group, provided that its member count is still the one that was compared. */
  private endFor(otherGroupId: string): void {
    const { strong } = this.options
    const operand = strong.get(GROUP_MEMBERS_KEY)?.modRevision ?? 0
    this.write(() =>
      strong.transact(
        {
          comparisons: [{ key: GROUP_MEMBERS_KEY, target: 'mod-revision', operator: '=', operand }],
          success: [{ kind: 'put', key: GROUP_ENDED_KEY, value: Buffer.from(otherGroupId), lease: 0 }],
        },
        { timeoutMs: TIMEOUT_MS },
      ),
    )
  }

  /** Raises the revision above that of this server's previous group, which may have issued higher fencing tokens. */
  private raiseRevision(): void {
    const { disk, strong } = this.options
    const { revision } = disk.past
    if (strong.revision < revision)
      this.write(() => strong.raiseRevision(revision, { timeoutMs: TIMEOUT_MS }))
  }

  /** Runs one write at a time. A failed write is retried at a later check. */
  private write(write: () => Promise<unknown>): void {
    if (this.isWriting || this.options.observes) return
    this.isWriting = true
    const done = () => {
      this.isWriting = false
    }
    write().then(done, done)
  }

  private begin(): Founding {
    const { disk, environment, graceMs, serverId } = this.options
    this.askingSinceMs = environment.clock.monotonicMs()
    this.hasWarned = false
    return new Founding({ serverId, graceMs, mayHaveBelonged: disk.past.mayHaveBelonged })
  }

  private considerFounding(founding: Founding): void {
    const { disk, environment, logger, advertisementChanged, strong } = this.options
    if (disk.belongsTo !== '') {
      this.founding = undefined
      return
    }
    const nowMs = environment.clock.monotonicMs()
    const wasReady = founding.isReady
    const isChosen = this.takePartInChoice()
    if (founding.isDue({ nowMs, advertisements: this.advertisements, unheard: this.unheard(), isChosen })) {
      this.founding = undefined
      strong.start(strong.replica, 'found')
      advertisementChanged()
      return
    }
    if (founding.isReady !== wasReady) advertisementChanged()
    if (this.hasWarned || founding.isReady || nowMs - this.askingSinceMs < WARN_AFTER_MS) return
    if (!this.hasToFound) return
    this.hasWarned = true
    logger.warn({ ...this.whyNotFounded() }, 'the Raft group is not founded yet')
  }

  /** Publishes this server's nominee, and returns whether it is the founder itself. */
  private takePartInChoice(): boolean {
    const { choice, isFounder, strong } = this.options
    // A group that was heard of may go on out of reach.
    const current = this.hasHeardOfGroup ? undefined : choice.current()
    if (current?.kind !== 'nominated') return isFounder
    choice.nominate(current.nominee)
    return isFounder || (current.nominee === strong.replica && current.dissenters.length === 0)
  }

  private unheard(): string[] {
    const { linkedServers, unlinkedPeers } = this.options
    return [...unlinkedPeers(), ...[...linkedServers()].filter((server) => !this.advertisements.has(server))]
  }

  private whyNotFounded(): Obstacle {
    const { choice, isFounder, strong } = this.options
    return obstacleToFounding({
      advertisements: this.advertisements,
      unheard: this.unheard(),
      hasHeardOfGroup: this.hasHeardOfGroup,
      isNamed: isFounder,
      choice: choice.current(),
      self: strong.replica,
    })
  }
}
