import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import type { Limit } from '../../base/util/deadline.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import { PeerRequests } from '../../mesh/link/peer-requests.js'
import {
  afterReply,
  type Handover,
  type HandoverRequest,
  isOfOutdatedSave,
  isPending,
  nextRequest,
  type PendingHandover,
} from '../core/handover.js'
import { overtakenError } from '../core/login-order.js'
import { LentNotices } from '../offline/lent-notices.js'
import type { SaveParts } from '../save-parts.js'
import {
  answerFromTuple,
  encodeAnswer,
  encodeRequest,
  type HandoverAnswer,
  requestFromTuple,
} from './handover-messages.js'
import { KeptPayments } from './kept-payments.js'
import { LostLogs } from './lost-logs.js'
import type { SaveOwner } from './save-owner.js'

/** How long one attempt at a request waits for its answer. */
const ANSWER_TIMEOUT_MS = 1_000
/** Larger answers use the bulk queue of the link, so that they neither delay heartbeats nor overflow the control queue. */
const MAX_CONTROL_ANSWER_BYTES = 4_096

/**
 * Sends and serves the requests of *handovers*. In a handover, a server that loads a save asks its *owner*, the server
 * that wrote it, to end its session and undo the moves after the save's *mark*. The owner may be this server.
 */
export class HandoverChannel {
  readonly notices: LentNotices
  readonly keptPayments: KeptPayments
  private readonly requests: PeerRequests<HandoverAnswer>
  private readonly lostLogs: LostLogs

  constructor(
    private readonly parts: SaveParts,
    private readonly owner: SaveOwner,
  ) {
    this.requests = new PeerRequests(parts.host.environment.scheduler)
    this.keptPayments = new KeptPayments(parts)
    this.notices = new LentNotices(parts, this)
    this.lostLogs = new LostLogs(parts, (server, request) => this.send(server, request, {}))
  }

  /**
   * Sends the next request of a handover, and returns the state to which the answer, or its absence, leads.
   * @throws ScopeClosedError if the handover is that of a login which a later one has overtaken
   */
  async advance(handover: PendingHandover, limit: Partial<Limit>): Promise<Handover> {
    const { freedIds, membershipOf } = this.parts
    const { checkpoint, owner } = handover.mark
    const request = this.withAgeOfLogin(nextRequest(handover))
    const answer =
      (await this.ask(request, limit)) ??
      (membershipOf(owner) === 'departed' ? this.lostLogs.answer(request) : undefined)
    // A refusal of another age may be meant for an earlier login here, which has asked about the same mark.
    if (answer?.status === 'overtaken' && answer.loginAgeMs === request.loginAgeMs)
      throw overtakenError(checkpoint.scope, owner)
    if (answer?.status !== 'done')
      return this.unlessRestored(
        afterReply(handover, answer ?? { status: 'silent', membership: membershipOf(owner) }),
      )
    const lagging = freedIds.lagging(answer.awaited)
    if (lagging !== undefined) {
      const world = worldOfPartition(lagging)
      const detail = `the undo of its operations${world === undefined ? '' : ` in ${world}`} has not arrived here`
      return afterReply(handover, { status: 'busy', detail })
    }
    freedIds.inherit(checkpoint.scope, answer.awaited)
    const next = afterReply(handover, answer)
    this.keptPayments.note(next)
    return next
  }

  /** The fence of a carried mark has no age, since the session that it ends has lost the save already. */
  private withAgeOfLogin(request: HandoverRequest): HandoverRequest {
    const loginAgeMs = request.step === 'fence' && this.owner.ageOfLogin(request.mark.checkpoint.scope)
    return loginAgeMs ? { ...request, loginAgeMs } : request
  }

  /**
   * Counts a failed handover as reconciled if the save is from a consistent backup. No server knows its mark, but no
   * move has followed it.
   */
  private unlessRestored(handover: Handover): Handover {
    if (isPending(handover) || isOfOutdatedSave(handover)) return handover
    const { mark } = handover
    const isRestored = this.parts.acceptances.isOfConsistentBackup(mark.checkpoint)
    return isRestored ? { state: 'reconciled', mark, corrections: [], undone: [] } : handover
  }

  /** Resolves with undefined if the owner is not linked, does not answer in time, or the signal fires. */
  async ask(request: HandoverRequest, limit: Partial<Limit> = {}): Promise<HandoverAnswer | undefined> {
    const { serverId } = this.parts
    if (request.step === 'release') this.keptPayments.stored(request.mark)
    if (request.mark.owner === serverId) return this.answer(request, serverId)
    if (request.step === 'release') this.lostLogs.released(request.mark)
    return this.send(request.mark.owner, request, limit)
  }

  private answer(request: HandoverRequest, asker: string): HandoverAnswer {
    const { lostLogs } = this
    if (request.step === 'tallies') return lostLogs.answerAsHost(request)
    if (request.step === 'release') lostLogs.released(request.mark)
    const answer = this.owner.answer(request, asker)
    const isUnknown = request.step === 'reconcile' && answer.status === 'unverifiable'
    return (isUnknown ? lostLogs.answerForPredecessor(request, asker) : undefined) ?? answer
  }

  /** Sends a request to another server, and resolves as `ask` does. */
  async send(
    server: string,
    request: HandoverRequest,
    limit: Partial<Limit>,
  ): Promise<HandoverAnswer | undefined> {
    const link = this.parts.linkTo(server)
    if (!link) return undefined
    const send = () => link.sendControl(encodeRequest(request))
    if (request.step === 'release') {
      send()
      return undefined
    }
    const timeoutMs = Math.min(limit.timeoutMs ?? ANSWER_TIMEOUT_MS, ANSWER_TIMEOUT_MS)
    return this.requests.ask({ ...limit, timeoutMs, server, key: keyOf(request), send })
  }

  /** @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    const request = requestFromTuple(tuple)
    if (type === MessageType.saveAnswer) {
      this.requests.answered(server, keyOf(request), answerFromTuple(tuple))
      return
    }
    const isNotice = request.step === 'notice'
    if (request.step !== 'tallies' && request.mark.owner !== (isNotice ? server : this.parts.serverId)) return
    const answer = this.answer(request, server)
    if (isNotice && answer.status === 'done') this.notices.note(request.mark)
    if (request.step === 'release') return
    this.parts.sendMovesTo(server)
    const message = encodeAnswer(request, answer)
    const link = this.parts.linkTo(server)
    // A full bulk queue drops the answer, and the asker repeats its request.
    if (message.length > MAX_CONTROL_ANSWER_BYTES) link?.sendBulk(message)
    else link?.sendControl(message)
  }
}

function keyOf({ mark, offset, step }: HandoverRequest): string {
  return `${step} ${offset} ${mark.text}`
}
