import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import type { Logger } from '../../base/model/logger.js'
import { isSeal } from '../../base/model/store-token.js'
import type { Environment } from '../../base/ports/environment.js'
import { remember } from '../../base/util/remember.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { PeerRequests } from '../../mesh/link/peer-requests.js'
import type { StoreChoice } from '../core/store-admission.js'
import type { ProbeReply, ProbeResult, Seniority } from '../core/store-seniority.js'
import type { ProbedStore, SaveKind } from '../core/store-uses.js'
import {
  answerFromTuple,
  encodeAnswer,
  encodeRequest,
  idFromTuple,
  requestFromTuple,
  type TokenRequest,
} from './token-messages.js'

/** The timeout of one call of a store. It allows for a new connection to a distant database. */
export const STORE_LIMIT_MS = 5_000
const GREETING_MS = 1_000
const ANY_STORE = '*'
const MAX_OPENED = 64
/** The most requests that are served at once. Further ones get no answer, and their senders try again. */
const MAX_ANSWERING = 256

export interface TokenServiceParts {
  readonly serverId: string
  readonly instanceId: string
  readonly environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>
  readonly logger: Logger
  readonly linkTo: (server: string) => { sendControl(message: Uint8Array): unknown } | undefined
  readonly heardServers: () => string[]
}

/**
 * Serves and sends the requests to write, find and remove *tokens*, the random values that distinguish a store of saves
 * from its copies. A *probe* is a temporary token. A *seal* is a permanent one, in the store that an operator has
 * chosen.
 */
export class TokenService {
  /** When this server started, which decides its seniority. Of two servers on different copies, the later one is refused. */
  sinceMs: number
  /** The stores of `onlyMeshStore`. Those of `silo-mesh/server` are here before any login. */
  readonly meshStores = new Map<SaveKind, ProbedStore>()
  /** The stores of the latest loads, by identity. */
  private readonly opened = new Map<string, ProbedStore>()
  /** The identities of which this server has said that it has no such store. */
  private readonly reportedAbsent = new Map<string, true>()
  private readonly requests: PeerRequests<ProbeReply>
  private asked = 0
  private answering = 0

  constructor(
    private readonly parts: TokenServiceParts,
    private readonly choiceOf: (kind: SaveKind) => StoreChoice | undefined,
  ) {
    this.sinceMs = Math.floor(parts.environment.clock.wallMs())
    this.requests = new PeerRequests(parts.environment.scheduler)
  }

  get seniority(): Seniority {
    return { server: this.parts.serverId, sinceMs: this.sinceMs }
  }

  /** The other servers that can be asked. */
  get peers(): string[] {
    return this.parts.heardServers()
  }

  /**
   * Registers a store of `onlyMeshStore`. If this server has reported it as absent, no peer has compared it. The server
   * then resets its seniority, because the later of two servers makes the comparison.
   */
  guard(kind: SaveKind, store: ProbedStore, identity: string | undefined): void {
    this.meshStores.set(kind, store)
    const wasReportedAbsent = [ANY_STORE, identity ?? ANY_STORE]
      .map((each) => this.reportedAbsent.delete(each))
      .includes(true)
    if (wasReportedAbsent)
      this.sinceMs = Math.max(this.sinceMs, Math.floor(this.parts.environment.clock.wallMs()))
  }

  noteOpened(identity: string, store: ProbedStore): void {
    remember(this.opened, identity, store, MAX_OPENED)
  }

  /** Asks the servers for their seniority, and returns the replies that arrive. A server without any store says 'absent'. */
  async greet(servers: readonly string[]): Promise<ProbeReply[]> {
    const answers = await Promise.all(servers.map((server) => this.ask(server, { step: 'greet' })))
    return answers.filter((answer) => answer !== undefined)
  }

  /** Resolves to undefined if the server, which may be this one, does not answer. */
  async ask(server: string, request: TokenRequest): Promise<ProbeReply | undefined> {
    const { instanceId, linkTo, serverId } = this.parts
    if (server === serverId) return this.answer(request)
    const key = `${instanceId.slice(0, 12)}${this.asked++}`
    const send = () => linkTo(server)?.sendControl(encodeRequest(key, request))
    const timeoutMs = GREETING_MS + (request.step === 'greet' ? 0 : STORE_LIMIT_MS)
    return linkTo(server) && this.requests.ask({ server, key, send, timeoutMs })
  }

  /** @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    const id = idFromTuple(tuple)
    if (type === MessageType.storeAnswer)
      this.requests.answered(server, id, { server, ...answerFromTuple(tuple) })
    else if (this.answering < MAX_ANSWERING) void this.reply(server, id, requestFromTuple(tuple))
  }

  private async reply(server: string, id: string, request: TokenRequest): Promise<void> {
    this.answering += 1
    const answer = await this.answer(request)
    this.answering -= 1
    this.parts.linkTo(server)?.sendControl(encodeAnswer(id, answer))
  }

  private async answer(request: TokenRequest): Promise<ProbeReply> {
    const { environment, logger } = this.parts
    const result = await withTimeLimit(environment.scheduler, STORE_LIMIT_MS, (signal) =>
      this.perform(request, signal),
    ).catch((error: unknown): ProbeResult => {
      logger.info(
        { step: request.step, cause: String(error) },
        'a store of saves has not answered a check for copies',
      )
      return 'unknown'
    })
    if (result === 'absent')
      remember(this.reportedAbsent, request.step === 'greet' ? ANY_STORE : request.identity, true, MAX_OPENED)
    return { ...this.seniority, result }
  }

  private async perform(request: TokenRequest, signal: AbortSignal): Promise<ProbeResult> {
    if (request.step === 'greet') return this.meshStores.size + this.opened.size > 0 ? 'unknown' : 'absent'
    const { identity, step, token } = request
    const tokens = (await this.storeOf(identity, signal))?.tokens
    if (!tokens) return 'absent'
    // The mesh refuses a store that lacks the seal, so a reply from that store must not get the right one refused.
    const seal = step === 'remove' || isSeal(token) ? undefined : this.sealOf(identity)
    if (seal !== undefined && !(await tokens.has(seal, signal))) return 'absent'
    if (step === 'write') return (await tokens.write(token, signal)) ? 'seen' : 'unknown'
    if (step === 'find') return (await tokens.has(token, signal)) ? 'seen' : 'unseen'
    if (!isSeal(token)) await tokens.remove(token, signal)
    return 'unknown'
  }

  private sealOf(identity: string): string | undefined {
    return [...this.meshStores.keys()].map(this.choiceOf).find((choice) => choice?.identity === identity)
      ?.seal
  }

  /** The identity is read anew, because a pool may lead to another database by now. */
  private async storeOf(identity: string, signal: AbortSignal): Promise<ProbedStore | undefined> {
    for (const store of new Set([this.opened.get(identity), ...this.meshStores.values()]))
      if (store && (await store.label(signal)).identity === identity) return store
    return undefined
  }
}
