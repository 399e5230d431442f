import { timingSafeEqual } from 'node:crypto'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { InvalidArgumentError, OverloadedError } from '../base/model/errors.js'
import type { Logger } from '../base/model/logger.js'
import type { Scheduler } from '../base/ports/environment.js'
import { whenAborted } from '../base/util/abort.js'
import { contentHash } from '../base/util/content-hash.js'
import { armLimit } from '../base/util/deadline.js'
import { decodeText } from '../base/util/decode-text.js'
import { problemOf, Refusal, statusOf } from './problem.js'

/** The largest body of a request to the game API. */
export const MAX_GAME_BODY_BYTES = 4 * 1024 * 1024
/** The most requests that the game API works on at once, including polls and answers that are still being sent. */
export const MAX_GAME_REQUESTS = 128
/** The most open connections to the game API. */
export const MAX_GAME_CONNECTIONS = 256
/** A cursor has about 100 characters for each server that publishes events. */
const HEADER_BYTES = 64 * 1024
/** A request must arrive, and an answer be taken, within this time. */
const TRANSFER_TIMEOUT_MS = 30_000
/** Longer than clients usually keep an idle connection, so that they rarely write to one that is closing. */
const IDLE_TIMEOUT_MS = 120_000

const LOOPBACK = /^(localhost|127(\.\d{1,3}){3}|\[?::1\]?)$/i

export interface HttpOptions {
  readonly token: string
  /** Whether to accept any Host header. */
  readonly allowRemote: boolean
  readonly logger: Logger
  readonly scheduler: Scheduler
  readonly handle: (exchange: Exchange) => Promise<void>
}

export function isLoopback(host: string): boolean {
  return LOOPBACK.test(host)
}

/** Creates the server, which admits only programs that hold the token and bounds what they can make it keep. */
export function createHttpServer(options: HttpOptions): Server {
  const tokenHash = Buffer.from(contentHash(options.token))
  let inProgress = 0
  const limits = {
    maxHeaderSize: HEADER_BYTES,
    requestTimeout: TRANSFER_TIMEOUT_MS,
    headersTimeout: TRANSFER_TIMEOUT_MS,
    keepAliveTimeout: IDLE_TIMEOUT_MS,
  }
  const server = createServer(limits, async (request, response) => {
    const exchange = new Exchange(request, response, options.scheduler)
    inProgress += 1
    try {
      admit(request, tokenHash, options.allowRemote)
      if (inProgress > MAX_GAME_REQUESTS)
        throw new OverloadedError(`${MAX_GAME_REQUESTS} requests are in progress; repeat this one shortly`)
      await options.handle(exchange)
    } catch (error) {
      const problem = problemOf(error)
      if (problem.code === 'DEFECT') options.logger.error({ error }, 'a request to the game API failed')
      exchange.send(JSON.stringify({ error: problem }), statusOf(problem))
    }
    await whenAborted(exchange.signal)
    inProgress -= 1
  })
  server.maxConnections = MAX_GAME_CONNECTIONS
  return server
}

/** @throws Refusal */
function admit({ headers }: IncomingMessage, tokenHash: Buffer, allowRemote: boolean): void {
  if (headers.origin !== undefined)
    throw new Refusal('FOREIGN_ORIGIN', 'the game API does not serve web pages; send no Origin header')
  // A page whose name has been rebound to this address sends its own name.
  if (!allowRemote && !isLoopback(headers.host?.replace(/:\d+$/, '') ?? ''))
    throw new Refusal('FOREIGN_ORIGIN', 'the Host header must name a loopback address, such as 127.0.0.1')
  const token = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '')?.[1]
  if (token === undefined || !timingSafeEqual(Buffer.from(contentHash(token)), tokenHash))
    throw new Refusal(
      'UNAUTHENTICATED',
      'send the content of the token file as "Authorization: Bearer <token>"',
    )
}

/** One request and its answer. */
export class Exchange {
  readonly path: string
  readonly query: Readonly<Record<string, string>>
  /** Fires when the answer has been sent or the client has gone. */
  readonly signal: AbortSignal

  constructor(
    private readonly request: IncomingMessage,
    private readonly response: ServerResponse,
    private readonly scheduler: Scheduler,
  ) {
    const [path = '', ...query] = (request.url ?? '').split('?')
    this.path = path
    this.query = Object.fromEntries(new URLSearchParams(query.join('?')))
    const closed = new AbortController()
    this.signal = closed.signal
    // A pipelined answer that is still queued gets no event of its own when the connection ends.
    const { socket } = request
    const close = () => {
      socket.off('close', close)
      closed.abort('closed')
    }
    socket.setMaxListeners(0).once('close', close)
    response.once('close', close)
  }

  get method(): string | undefined {
    return this.request.method
  }

  get lastEventId(): string | undefined {
    return this.request.headers['last-event-id']?.toString()
  }

  /** @throws Refusal as soon as the body is known to be too large; InvalidArgumentError if it breaks off */
  body(): Promise<Buffer> {
    const { request } = this
    return new Promise((resolve, reject) => {
      const refuse = () =>
        reject(
          new Refusal('TOO_LARGE', `a body may have ${MAX_GAME_BODY_BYTES} bytes; send several requests`),
        )
      if (Number(request.headers['content-length']) > MAX_GAME_BODY_BYTES) return refuse()
      const chunks: Buffer[] = []
      let bytes = 0
      request.on('data', (chunk: Buffer) => {
        bytes += chunk.length
        if (bytes <= MAX_GAME_BODY_BYTES) chunks.push(chunk)
        else refuse()
      })
      request.once('end', () => resolve(Buffer.concat(chunks)))
      request.once('error', () => reject(new InvalidArgumentError('the body is incomplete')))
    })
  }

  /** Sends the whole answer. In a stream that has begun it can only end the connection. */
  send(json: string, status = 200): void {
    const { response } = this
    if (response.headersSent) {
      response.destroy()
      return
    }
    const body = Buffer.from(`${json}\n`)
    response.writeHead(status, {
      'content-type': 'application/json',
      'content-length': body.length,
      ...(status === 401 && { 'www-authenticate': 'Bearer' }),
    })
    void this.taken((done) => response.end(body, done))
  }

  /** Sends a piece of an event stream, and resolves when the connection has taken it. */
  stream(text: string): Promise<void> {
    const { response } = this
    if (!response.headersSent)
      response.writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
    return this.taken((done) => response.write(text, done))
  }

  /** Disconnects a client that does not read, so that its answer cannot stay in memory. */
  private taken(write: (done: () => void) => void): Promise<void> {
    return new Promise((resolve) => {
      if (this.signal.aborted) return resolve()
      const disarm = armLimit(
        this.scheduler,
        { timeoutMs: TRANSFER_TIMEOUT_MS, signal: this.signal },
        (why) => {
          if (why !== 'aborted') this.request.socket.destroy()
          resolve()
        },
      )
      write(() => {
        disarm()
        resolve()
      })
    })
  }
}

/** @throws InvalidArgumentError */
export function parseJson(body: Buffer): unknown {
  const text = decodeText(body)
  if (text === undefined) throw new InvalidArgumentError('the body is not UTF-8')
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new InvalidArgumentError(`the body is not JSON: ${(error as Error).message}`, { cause: error })
  }
}
