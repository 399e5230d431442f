/**
 * In a mesh with tiers most servers are not members of the Raft group, because the leader cannot serve a thousand
 * learners and each change of the configuration lists them all. Such a server follows the log at a member instead,
 * usually its hub. So does a leaving server of any mesh, once the leader has removed it.
 *
 * The member sends only committed entries, in the very messages that its leader could have sent. The follower
 * therefore runs the ordinary Raft core, forwards its proposals and reads to the leader, and can become a learner at
 * any time. Its responses are not needed, since it asks for each next piece by its position.
 */

import { encodeMessage } from '../../base/codec/encode.js'
import { expectBoolean, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { serverOfReplica } from '../../base/model/identity.js'
import type { Clock, Scheduler, Timer } from '../../base/ports/environment.js'
import { FROM_LEADER } from '../raft/admission.js'
import type { FollowerPosition } from '../raft/following.js'
import { messageFromTuple, messageToTuple } from '../raft/message-codec.js'
import type { Message } from '../raft/messages.js'
import { MAX_NODE_ID_LENGTH, type Term } from '../raft/types.js'
import { MAX_GROUP_ID_LENGTH } from './core/group-advertisement.js'
import type { RaftDriver } from './raft-driver.js'
import type { RaftGroup } from './raft-records.js'
import type { GroupMessage } from './raft-transport.js'

/** The followers that wait at one member for its next commit. Further ones get it when they next ask. */
export const MAX_WAITING_FOLLOWERS = 1_024
/** A follower turns to its next feeder after so many unanswered questions. */
const UNANSWERED_ASKS = 2
/** If a late answer is the only one, the feeders may all be slow. Each then gets more questions, for so long. */
const UNANSWERED_ASKS_WHILE_SLOW = 10
const SLOW_MS = 60_000
/** After so many questions to a stand-in, a follower tries its best feeder again. */
const STAND_IN_ASKS = 32
/** A follower that waits for nothing lets further entries collect for so long, or each would cost two messages a server. */
const FOLLOW_PAUSE_MS = 200

export interface LogFeedPorts {
  readonly clock: Clock
  readonly scheduler: Pick<Scheduler, 'after'>
  readonly electionMs: number
  group(): RaftGroup
  driver(): RaftDriver | undefined
  /** The servers at which this one may follow the log, best first. In a flat mesh, only a leaving server has any. */
  feeders(): readonly string[]
  /** Whether a caller on this server waits for the log to go on. */
  isWaiting(): boolean
  send(server: string, message: Uint8Array): void
}

/** Both sides of following: it serves the followers of a member, and asks a member while this server is none. */
export class LogFeed {
  /**
   * By server, the followers that have everything. The next commit removes them. Beyond `MAX_WAITING_FOLLOWERS`, a
   * follower gets that commit when it next asks.
   */
  private readonly waiting = new Map<string, FollowerPosition>()
  private leaderHeardMs = Number.NEGATIVE_INFINITY
  private askedMs = Number.NEGATIVE_INFINITY
  private answerMs = Number.NEGATIVE_INFINITY
  private lateAnswerMs = Number.NEGATIVE_INFINITY
  private unanswered = 0
  private standInAsks = 0
  /** The feeders as of the last tick, best first. */
  private candidates: readonly string[] = []
  private pause: Timer | undefined
  /** The server that this one asks, and the one whose messages it took last. The latter is '' for the leader itself. */
  private feeder: string | undefined
  private source = ''
  /** The latest term in which a feeder has named the leader, until the leader of that term is heard itself. */
  private fedTerm: Term | undefined

  constructor(private readonly ports: LogFeedPorts) {}

  /** Whether the log last came from a feeder. The leader then expects no responses. */
  get isFed(): boolean {
    return this.source !== ''
  }

  /** Call before the core gets a message that has not come from a feeder. */
  heardDirectly({ from, term, type }: Message): void {
    if (!FROM_LEADER.has(type)) return
    this.leaderHeardMs = this.ports.clock.monotonicMs()
    this.takeFrom('')
    if (term !== this.fedTerm) return
    this.fedTerm = undefined
    // A feeder that lags names its own leader with this server's later term. The real leader would then pass for a second one.
    const driver = this.ports.driver()
    if (driver?.leader !== undefined && driver.leader !== from && driver.position().term === term)
      driver.linkLost(driver.leader)
  }

  /** Call several times in each election timeout. The feeder's answers keep the leader known here. */
  tick(): void {
    const { clock, electionMs, feeders } = this.ports
    const candidates = this.hasLeader ? [] : feeders()
    const hasNewBest = candidates[0] !== this.candidates[0]
    this.candidates = candidates
    if (candidates.length === 0 || (!hasNewBest && clock.monotonicMs() - this.askedMs < electionMs / 2))
      return
    // A hub may be no member yet, have lost the leader or wait for its disk, so one that does not answer gives way to the next.
    const place = candidates.indexOf(this.feeder ?? '')
    this.standInAsks = place > 0 ? this.standInAsks + 1 : 0
    if (place < 0 || hasNewBest || this.standInAsks > STAND_IN_ASKS) this.turnTo(candidates[0])
    else if (this.unanswered >= this.patience) this.turnTo(candidates[(place + 1) % candidates.length])
    this.unanswered += 1
    this.ask(true)
  }

  /** @throws FrameError */
  onFollow(server: string, tuple: WireTuple): void {
    const fields = expectTuple(tuple, 9, 'follow')
    const { epoch, groupId } = this.ports.group()
    const node = expectString(fields[3], MAX_NODE_ID_LENGTH, 'follow.node')
    if (serverOfReplica(node) !== server) return
    // The position of a follower in another group or epoch means nothing here.
    const isOfGroup = fields[1] === groupId && fields[2] === epoch
    const [term, commit, snapshotIndex, offset] = fields
      .slice(4, 8)
      .map((value) => (isOfGroup ? expectUint(value, 'follow.position') : 0)) as [
      number,
      number,
      number,
      number,
    ]
    this.serve({ node, term, commit, snapshotIndex, offset }, expectBoolean(fields[8], 'follow.wants_answer'))
  }

  /** Hands a feeder's message to `take`, and asks for the next one if it brought news. @throws FrameError */
  onFeed(server: string, tuple: WireTuple, take: (received: GroupMessage) => void): void {
    const fields = expectTuple(tuple, 4, 'feed')
    const groupId = expectString(fields[1], MAX_GROUP_ID_LENGTH, 'feed.group')
    const epoch = expectUint(fields[2], 'feed.epoch')
    const message = messageFromTuple(fields[3])
    if (this.hasLeader || (message.type !== 'append' && message.type !== 'snapshot')) return
    const nowMs = this.ports.clock.monotonicMs()
    if (server !== this.feeder) {
      const isFeederAnswering = this.source === this.feeder && nowMs - this.answerMs < this.ports.electionMs
      if (isFeederAnswering || !this.ranksAboveFeeder(server)) return
      // If every answer takes longer than its patience, a follower that dropped late ones would go round for ever.
      this.lateAnswerMs = nowMs
      this.turnTo(server)
    }
    this.answerMs = nowMs
    this.takeFrom(server)
    const before = this.ports.driver()?.position()
    take({ groupId, epoch, message })
    const after = this.ports.driver()?.position()
    if (message.term === after?.term) this.fedTerm = message.term
    if (this.ports.group().groupId === groupId) this.unanswered = 0
    if (after?.commit === before?.commit && after?.offset === before?.offset) return
    const { isWaiting, scheduler } = this.ports
    const hasAll = message.type === 'append' && after?.commit === message.commit
    if (!hasAll || isWaiting()) this.ask(false)
    else this.pause ??= scheduler.after(FOLLOW_PAUSE_MS, () => this.ask(false))
  }

  /** Call when this server sends a proposal or a read to the leader. */
  requested(): void {
    if (this.pause) this.ask(false)
  }

  /** Call when this member has applied further entries. */
  progressed(): void {
    const commit = this.waiting.size > 0 ? (this.ports.driver()?.position().commit ?? 0) : 0
    for (const follower of [...this.waiting.values()])
      if (follower.commit < commit) this.serve(follower, false)
  }

  /** Call when this member leaves its group, to which the positions of the waiting followers belong, or stops. */
  reset(): void {
    this.waiting.clear()
    this.fedTerm = undefined
    this.endPause()
  }

  /** Only a member that hears the leader itself feeds others, or followers could keep a dead leader alive. */
  private get hasLeader(): boolean {
    const { clock, driver, electionMs } = this.ports
    return driver()?.isLeader === true || clock.monotonicMs() - this.leaderHeardMs < electionMs
  }

  /**
   * The leader stops sending to a member whose disk acknowledges nothing, but its heartbeats go on. Such a member still
   * passes on what it has. It no longer tells followers that they have everything, so they turn to another feeder.
   */
  private get mayLag(): boolean {
    const { driver, electionMs } = this.ports
    return (driver()?.unsyncedMs ?? 0) >= electionMs
  }

  private get patience(): number {
    const areSlow = this.ports.clock.monotonicMs() - this.lateAnswerMs < SLOW_MS
    return areSlow ? UNANSWERED_ASKS_WHILE_SLOW : UNANSWERED_ASKS
  }

  private ranksAboveFeeder(server: string): boolean {
    const place = this.candidates.indexOf(server)
    return place >= 0 && place < this.candidates.indexOf(this.feeder ?? '')
  }

  private turnTo(feeder: string | undefined): void {
    this.feeder = feeder
    this.unanswered = 0
  }

  private serve(follower: FollowerPosition, wantsAnswer: boolean): void {
    const server = serverOfReplica(follower.node)
    this.waiting.delete(server)
    const message = this.hasLeader ? this.ports.driver()?.messageFor(follower) : undefined
    if (message === undefined) return
    const isEmpty = message.type === 'append' && message.entries.length === 0
    if (isEmpty && this.waiting.size < MAX_WAITING_FOLLOWERS) this.waiting.set(server, follower)
    if (!isEmpty || (wantsAnswer && !this.mayLag)) this.feed(server, message)
  }

  private feed(server: string, message: Message): void {
    const { epoch, groupId } = this.ports.group()
    this.ports.send(server, encodeMessage([MessageType.feed, groupId, epoch, messageToTuple(message)]))
  }

  private endPause(): void {
    this.pause?.cancel()
    this.pause = undefined
  }

  private ask(wantsAnswer: boolean): void {
    this.endPause()
    const position = this.ports.driver()?.position()
    if (position === undefined || this.feeder === undefined) return
    const { epoch, groupId } = this.ports.group()
    const { commit, node, term } = position
    const transfer = this.source === this.feeder ? [position.snapshotIndex, position.offset] : [0, 0]
    this.askedMs = this.ports.clock.monotonicMs()
    const request = [MessageType.follow, groupId, epoch, node, term, commit, ...transfer, wantsAnswer]
    this.ports.send(this.feeder, encodeMessage(request))
  }

  /** Two members may encode one snapshot differently, so its pieces must all come from the same one. */
  private takeFrom(source: string): void {
    if (source !== this.source) this.ports.driver()?.dropIncomingSnapshot()
    this.source = source
  }
}
