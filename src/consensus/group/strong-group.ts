import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import type { JournalPosition } from '../../base/model/brand.js'
import { ConflictError, NoQuorumError, SiloMeshError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { nextPoll } from '../../base/util/polls.js'
import { FIRST_HOME, groupAt, type Home, homeOfGroup } from '../home/core/home.js'
import type { StateMachine } from '../kv/state-machine.js'
import type { MembershipChange } from '../raft/configuration.js'
import type { Message, MessageType as RaftMessageType } from '../raft/messages.js'
import { founding, joining } from '../raft/raft-node.js'
import type { NodeId } from '../raft/types.js'
import { committedState, recoveredLog } from './committed-state.js'
import { handOver } from './hand-over.js'
import { LogFeed } from './log-feed.js'
import { LoggedStore } from './logged-store.js'
import { MembershipManager, type ServerView } from './membership-manager.js'
import type { RaftDisk } from './raft-disk.js'
import { RaftDriver, type RaftTimings } from './raft-driver.js'
import type { RaftOwner } from './raft-owner.js'
import { FIRST_EPOCH, type GroupRecord } from './raft-records.js'
import type { RaftSizes } from './raft-sizes.js'
import { type GroupMessage, type RaftLinks, RaftTransport } from './raft-transport.js'
import { RejectedMessages } from './rejected-messages.js'
import { isRefusal } from './report-raft.js'
import { isNewest } from './stale-disk-guard.js'
import { decidesAloneIn, type StrongStatus, strongStatus } from './strong-status.js'

export interface StrongGroupOptions extends RaftTimings {
  readonly environment: Environment
  readonly logger: Logger
  readonly serverId: string
  readonly disk: RaftDisk
  readonly links: RaftLinks
  readonly maxVoters: number
  /** This server keeps nothing on disk. */
  readonly keepsNothing: boolean
  readonly voterGraceMs: number
  readonly append: (records: readonly Uint8Array[]) => JournalPosition
  readonly whenDurable: (position: JournalPosition) => Promise<void>
  /**
   * Whether an earlier process ran as this replica, in which case a restored disk may have forgotten its promises.
   */
  readonly hasRunBefore: () => boolean
  /** All servers of the mesh, this one included, as seen here. */
  readonly servers: () => readonly ServerView[]
  /** The servers at which this one may follow the log while it is no member, best first. */
  readonly feeders?: () => readonly string[]
  /** Why this server has never had a group, and the remedy. */
  readonly whyNoGroup?: () => string | undefined
  readonly onLeaderChange: (leader: NodeId | undefined) => void
  /** Overrides the driver's default message, window and log sizes. */
  readonly sizes?: Partial<RaftSizes>
}

/** How a server enters the strong group at its start. */
export type GroupEntry =
  /** Resume the previous membership, or wait for a leader to add this server. */
  | 'rejoin'
  /** The one explicit founding of the mesh, at the first start of one server. */
  | 'found'
  /** Abandon the other voters and begin a new epoch with this server alone. Entries that only they held are lost. */
  | 'recover'
  /** This server has just begun the group with the keys of the former home. */
  | 'move'

/** How often the leader looks after the membership. */
const MEMBERSHIP_INTERVAL_MS = 250
const GROUP_ID_BYTES = 16
const NO_GROUP = 'nothing was done, because this server belongs to no Raft group'
const SEE_DOCTOR = '`silo-mesh doctor` says how it gets one'

/** The messages of a leader that a server without a group treats as an invitation to join. */
const INVITATIONS: ReadonlySet<RaftMessageType> = new Set<RaftMessageType>([
  'append',
  'heartbeat',
  'snapshot',
])

/** This server's part in the Raft group of the mesh, and the strong keys on top of it. */
export class StrongGroup extends LoggedStore implements RaftOwner {
  /** This server enters only groups of this home. */
  home: Home = FIRST_HOME
  private driver: RaftDriver | undefined
  private node: NodeId = ''
  private readonly transport: RaftTransport
  private readonly manager: MembershipManager
  private readonly rejected: RejectedMessages
  private readonly feed: LogFeed
  private membershipTimer: Timer | undefined
  private stopped = false
  /** Why this member has stopped though the server runs on. */
  private stoppedBy: string | undefined
  /** The disk's committed state while no member runs. Whatever changes the disk's log must clear it. */
  private idle: StateMachine | undefined

  constructor(private readonly options: StrongGroupOptions) {
    super(options.environment, options.serverId)
    const { serverId, links, maxVoters, voterGraceMs } = options
    this.client.explainTimeout = () => {
      if (options.disk.belongsTo !== '') return undefined
      if (options.disk.past.mayHaveBelonged) return new NoQuorumError(`${NO_GROUP} any more. ${SEE_DOCTOR}`)
      const why = options.whyNoGroup?.()
      return new NoQuorumError(why ? `${NO_GROUP} yet: ${why}` : `${NO_GROUP} yet. ${SEE_DOCTOR}`)
    }
    this.transport = new RaftTransport(serverId, links)
    this.manager = new MembershipManager({ maxVoters, voterGraceMs })
    this.rejected = new RejectedMessages(options.logger, options.environment.clock)
    this.feed = new LogFeed({
      clock: options.environment.clock,
      scheduler: options.environment.scheduler,
      electionMs: options.electionMs,
      group: () => options.disk.group,
      driver: () => this.driver,
      feeders: () => options.feeders?.() ?? [],
      isWaiting: () => this.isWaiting,
      send: (server, message) => void links.route(server, message),
    })
  }

  /**
   * Begins to take part as `node`, this server's replica. Call when it is certain that no write of that replica was
   * lost: a restored backup must not repeat its votes (invariant RAFT-9). A server whose disk was lost is another
   * replica, so a new member: it answers no one but a leader that takes it in (RAFT-17).
   * @throws ConflictError for 'found' where there is a group already
   */
  start(node: NodeId, entry: GroupEntry): void {
    const { disk, environment, serverId } = this.options
    if (entry === 'found' && disk.belongsTo !== '')
      throw new ConflictError('this server already belongs to a mesh')
    this.node = node
    const decidesAlone = decidesAloneIn(disk.configuration, node)
    environment.probe?.memberStarted?.({ server: serverId, member: node, entry, decidesAlone })
    this.orFail(() => this.begin(node, entry))
    const { scheduler } = this.options.environment
    this.membershipTimer ??= nextPoll(scheduler, MEMBERSHIP_INTERVAL_MS, () => this.manage())
  }

  private begin(node: NodeId, entry: GroupEntry): void {
    const { group } = this.options.disk
    if (entry === 'found') {
      this.enter({ groupId: this.newGroupId(), epoch: FIRST_EPOCH, node, start: founding(node).snapshot })
    } else if (entry === 'recover') this.recoverAlone()
    else if (group.node !== node) this.enter({ groupId: '', epoch: 0, node, start: joining().snapshot })
    const mayBeOlder = entry === 'rejoin' && this.options.hasRunBefore() && !isNewest(this.options, node)
    this.options.disk.isConfirmed = !mayBeOlder
    this.run()
  }

  /** Runs the action. If the journal refuses a write, this member stops but the host server keeps running. */
  private orFail(action: () => void): void {
    try {
      action()
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      this.driver?.stop()
      this.failed(error)
    }
  }

  /** This server writes as another replica now: for the group it is a new member. */
  changeIncarnation(node: NodeId): void {
    if (this.stopped || this.node === '' || this.node === node) return
    this.start(node, 'rejoin')
  }

  /** This member acknowledges nothing more, until `leaveEnded`. */
  suspend(): void {
    this.driver?.stop()
    this.client.attach(undefined)
  }

  /** The group has given way to another one, which takes this server in. */
  leaveEnded(isCertain: boolean): void {
    const { disk } = this.options
    disk.past.groupEnded(disk.group.groupId, this.revision, isCertain)
    this.client.groupEnded()
    this.orFail(() => {
      this.enter({ groupId: '', epoch: 0, node: this.node, start: joining().snapshot })
      this.run()
    })
  }

  /** Call before `start`, once the journal holds no state from another home. */
  enterHome(home: Home): void {
    this.home = home
    this.idle = undefined
  }

  /** The keys have moved. This member takes no part until the next `start`. */
  leaveHome(): void {
    this.driver?.stop()
    this.driver = undefined
    this.node = ''
    this.client.groupEnded()
    this.client.attach(undefined)
  }

  /** Hands over the leadership, and a memory-only member's vote, and then stops. */
  async stop(): Promise<void> {
    if (this.driver) await handOver(this.driver, this.node, this.options)
    this.stopped = true
    this.membershipTimer?.cancel()
    this.feed.reset()
    this.driver?.close()
    this.client.stop()
  }

  status(): StrongStatus | undefined {
    if (!this.driver) return undefined
    const seen = { store: this.machine.usage, stopped: this.stoppedBy }
    return strongStatus(this.options, this.driver.status(), seen)
  }

  /** Voters and learners. */
  get members(): NodeId[] {
    const { learners = [], voters = [] } = this.driver?.status().configuration ?? {}
    return [...voters, ...learners]
  }

  get voters(): readonly NodeId[] {
    return this.driver?.status().configuration.voters ?? []
  }

  /** The caller vouches that this server's disk is no older copy. */
  confirm(): void {
    this.driver?.confirm()
  }

  /** This member votes, and no majority of others could detect that its disk is an older copy. */
  get decidesAlone(): boolean {
    return this.driver !== undefined && decidesAloneIn(this.driver.status().configuration, this.node)
  }

  transferLeadership(server: string): void {
    const target = this.options.servers().find(({ serverId }) => serverId === server)
    const refusal = this.driver?.transferLeadership(target?.replica ?? server)
    if (refusal !== undefined) throw new ConflictError(`leadership stays: ${refusal}`)
  }

  /** Requests a leadership transfer without checking that the target can accept it. */
  handLeadershipTo(node: NodeId): void {
    this.driver?.transferLeadership(node)
  }

  /**
   * Handles a message from a linked server, which may be relaying it for another.
   * @throws FrameError if the message is malformed or no member could have sent it, which closes the link
   */
  receive(server: string, tuple: WireTuple): void {
    if (tuple[0] === MessageType.follow) this.feed.onFollow(server, tuple)
    else if (tuple[0] === MessageType.feed)
      this.feed.onFeed(server, tuple, (fed) => this.take(server, fed, true))
    else this.take(server, this.transport.receive(tuple), false)
  }

  private take(server: string, received: GroupMessage | undefined, isFed: boolean): void {
    if (!received || !this.driver || this.stopped) return
    const { disk } = this.options
    const { groupId, epoch, message } = received
    if (groupId !== disk.group.groupId || epoch !== disk.group.epoch) {
      if (homeOfGroup(groupId) !== this.home) return
      if (!disk.mayEnter(received) || message.to !== this.node || !INVITATIONS.has(message.type)) return
      this.options.logger.info({ groupId, epoch }, 'added to the raft group')
      this.orFail(() => {
        this.enter({ groupId, epoch, node: this.node, start: joining().snapshot })
        this.run()
      })
    }
    if (!isFed && message.to === this.node) this.feed.heardDirectly(message)
    const reason = this.driver.receive(message)
    // A feeder speaks in the leader's name, so its messages never close a link.
    if (reason !== undefined) this.rejected.take(message, reason, isFed ? '' : server)
  }

  /** The link to that server broke, on either side. */
  linkLost(server: string): void {
    const leader = this.driver?.leader
    if (leader !== undefined && serverOfReplica(leader) === server) this.driver?.linkLost(leader)
  }

  durable(position: JournalPosition): void {
    this.driver?.durable(position)
  }

  get replica(): string {
    return this.node
  }

  // RaftOwner

  override progressed(appliedIndex: number): void {
    super.progressed(appliedIndex)
    this.feed.progressed()
  }

  readOutcome(outcome: Parameters<RaftOwner['readOutcome']>[0]): void {
    this.client.readOutcome(outcome)
  }

  proposalOutcome(outcome: Parameters<RaftOwner['proposalOutcome']>[0]): void {
    this.client.proposalOutcome(outcome)
  }

  leaderChanged(leader: NodeId | undefined): void {
    this.client.leaderChanged()
    this.options.onLeaderChange(leader)
  }

  failed(error: unknown): void {
    this.stoppedBy = error instanceof Error ? error.message : String(error)
    this.options.environment.probe?.memberStopped?.({ error })
    this.options.logger.error({ error }, 'this member of the raft group has stopped')
    this.client.attach(undefined)
  }

  /** The state as applied here. Before the member runs it is what was committed before the restart. */
  get machine(): StateMachine {
    if (this.driver) return this.driver.machine
    this.idle ??= committedState(this.options.disk)
    return this.idle
  }

  /** (Re)starts the member from what the disk holds. */
  private run(): RaftDriver {
    this.driver?.stop()
    const machine = this.idle ?? committedState(this.options.disk)
    this.idle = undefined
    this.feed.reset()
    const { append, disk, electionMs, environment, heartbeatMs, logger, whenDurable } = this.options
    const { keepsNothing, maxVoters, sizes } = this.options
    this.stoppedBy = undefined
    const driver = new RaftDriver({
      environment,
      logger,
      node: this.node,
      disk,
      machine,
      maxVoters,
      keepsNothing,
      append,
      whenDurable,
      heartbeatMs,
      electionMs,
      send: (message) => this.send(message),
      owner: this,
      ...(sizes && { sizes }),
    })
    this.driver = driver
    this.client.attach(driver)
    this.resetWatches()
    driver.start()
    return driver
  }

  private send(message: Message): void {
    const { to, type } = message
    if (this.feed.isFed && (type === 'append-response' || type === 'snapshot-response')) return
    if (type === 'propose' || type === 'read') this.feed.requested()
    this.options.environment.probe?.raftMessageSent?.({ type, to, refuses: isRefusal(message) })
    if (!this.transport.send(this.options.disk.group, message)) this.driver?.unreachable(message.to)
  }

  private enter(group: GroupRecord): void {
    const { append, disk } = this.options
    const record = disk.enterGroup(group)
    this.idle = undefined
    append([disk.past.record(), record])
  }

  newGroupId(home = this.home): string {
    return groupAt(Buffer.from(this.options.environment.random.bytes(GROUP_ID_BYTES)).toString('hex'), home)
  }

  /**
   * Keeps the local state and abandons the other voters. The result is a new group, and the former one counts as
   * ended: its members export their entries to files and join the new group. Recovering two members creates two
   * groups, of which one prevails.
   */
  private recoverAlone(): void {
    const { disk, append } = this.options
    const { groupId, epoch } = disk.group
    if (groupId === '')
      throw new NoQuorumError('this server belongs to no raft group: there is nothing to recover')
    const log = recoveredLog(disk)
    disk.past.groupEnded(groupId, log.revision, true)
    const next = { groupId: this.newGroupId(), epoch: epoch + 1, node: this.node }
    const records = disk.recover(next, log)
    this.idle = undefined
    append([disk.past.record(), ...records])
  }

  private manage(): void {
    if (this.stopped) return
    this.membershipTimer = nextPoll(this.options.environment.scheduler, MEMBERSHIP_INTERVAL_MS, () =>
      this.manage(),
    )
    this.feed.tick()
    const status = this.driver?.isLeader ? this.driver.status() : undefined
    if (!status?.committedInTerm || !status.configurationApplied) return
    const nowMs = this.options.environment.clock.monotonicMs()
    const servers = this.options.servers()
    const change = this.manager.next(status, servers, nowMs)
    const heir = this.manager.heir(status, servers)
    if (heir !== undefined) this.driver?.transferLeadership(heir)
    else if (change) this.proposeChange(change)
  }

  /** Proposes a membership change. The core refuses unsafe changes itself. */
  proposeChange(change: MembershipChange): void {
    const result = this.driver?.changeMembership(change)
    this.options.logger.info({ ...change, result: result?.status }, 'raft membership change')
  }
}
