import { encodeMessage } from '../../base/codec/encode.js'
import { MessageType } from '../../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireTuple } from '../../base/codec/wire-value.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { PeerRequests } from '../../mesh/link/peer-requests.js'
import type { LossTimes, Testimony } from '../core/lost-saves.js'
import type { SaveParts } from '../save-parts.js'
import { RecentSaves } from './recent-saves.js'
import { STORE_LIMIT_MS } from './token-service.js'
import {
  answerFromTuple,
  answerToTuple,
  requestFromTuple,
  requestToTuple,
  type WitnessRequest,
} from './witness-messages.js'

const REPEAT_MS = 1_000
/** The most requests that are served at once. Further ones get no answer, and their senders repeat them. */
const MAX_ANSWERING = 256
/** Larger answers use the bulk queue of the link, so that they cannot overflow the control queue. */
const MAX_CONTROL_ANSWER_BYTES = 4_096

type WitnessParts = Pick<
  SaveParts,
  'host' | 'instanceId' | 'linkTo' | 'log' | 'logger' | 'numbers' | 'serverId'
>

/** Sends and serves the requests for a testimony; see `../core/lost-saves.ts`. */
export class Witnesses {
  readonly recent: RecentSaves
  private readonly requests: PeerRequests<Testimony>
  private asked = 0
  private answering = 0

  constructor(private readonly parts: WitnessParts) {
    this.recent = new RecentSaves(parts)
    this.requests = new PeerRequests(parts.host.environment.scheduler)
  }

  /** Resolves to undefined if the server, which may be this one, or its store does not answer. */
  ask(server: string, scope: string, signal: AbortSignal, loss?: LossTimes): Promise<Testimony | undefined> {
    const { instanceId, linkTo, serverId } = this.parts
    if (server === serverId) return this.testify(scope, loss)
    const id = `${instanceId.slice(0, 12)}${this.asked++}`
    const send = () =>
      linkTo(server)?.sendControl(encodeMessage(requestToTuple({ id, scope, loss }, this.nowMs())))
    return this.requests.ask({
      server,
      key: id,
      send,
      repeatMs: REPEAT_MS,
      timeoutMs: STORE_LIMIT_MS,
      signal,
    })
  }

  /** @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    if (type === MessageType.witnessAnswer) {
      const { id, testimony } = answerFromTuple(tuple, this.nowMs())
      this.requests.answered(server, id, testimony)
    } else if (this.answering < MAX_ANSWERING) void this.reply(server, requestFromTuple(tuple, this.nowMs()))
  }

  private async reply(server: string, { id, loss, scope }: WitnessRequest): Promise<void> {
    this.answering += 1
    const testimony = await this.testify(scope, loss)
    this.answering -= 1
    if (!testimony) return
    const message = encodeMessage(answerToTuple(id, testimony, this.nowMs()), MAX_PARTED_BYTES)
    const link = this.parts.linkTo(server)
    if (message.length > MAX_CONTROL_ANSWER_BYTES) link?.sendBulk(message)
    else link?.sendControl(message)
  }

  private testify(scope: string, loss: LossTimes | undefined): Promise<Testimony | undefined> {
    const { host, logger } = this.parts
    return withTimeLimit(host.environment.scheduler, STORE_LIMIT_MS, (signal) =>
      this.recent.testify(scope, signal, loss),
    ).catch((error: unknown) => {
      logger.info({ scope, cause: String(error) }, 'a store has not said whether it has lost a save')
      return undefined
    })
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
