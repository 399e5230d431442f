import { createServer, type IncomingMessage, type Server } from 'node:http'
import { type AddressInfo, connect, isIP, type NetConnectOpts, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect as connectTls } from 'node:tls'
import type SecretStream from '@hyperswarm/secret-stream'
import { WebSocket, WebSocketServer } from 'ws'
import { AddressInUseError, CertificateError, DialError } from '../../base/model/errors.js'
import type { Channel, DialOptions, Listener, ListenOptions, Network } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { keyPairFromSeed } from '../key-pair.js'
import { loadSecretStream } from '../native-addons.js'
import { ConnectionRateLimit } from './connection-limits.js'
import { confirmEnds, directAddressOf, sendWithEnds } from './direct-connection.js'
import { MAX_RECORD_BYTES, SecureChannel } from './secure-channel.js'

/** Connections whose handshake has not ended; beyond it the oldest is closed, since honest ones take milliseconds. */
export const MAX_PENDING_HANDSHAKES = 64
/** An upgrade request needs a few hundred bytes. */
const MAX_HTTP_HEADER_BYTES = 4096
/** Lets the kernel notice a peer that vanished without a word. */
const KEEP_ALIVE_AFTER_MS = 15_000
/** For each address of a name that has several. Node's own 250 ms would never reach a server on the other side of the world. */
const ADDRESS_TIMEOUT_MS = 1_000
const UPGRADE_REQUIRED =
  'HTTP/1.1 426 Upgrade Required\r\nUpgrade: websocket\r\nConnection: close\r\nContent-Length: 0\r\n\r\n'

// Never permessage-deflate: it costs a factor of six in throughput, and frames are compressed above this.
const SOCKET_OPTIONS = { perMessageDeflate: false, maxPayload: MAX_RECORD_BYTES, skipUTF8Validation: true }

/** WebSockets with the Noise handshake of `@hyperswarm/secret-stream` above them. */
export function createRealNetwork(): Network {
  return { listen, dial, keyPair: keyPairFromSeed, requireChannels: loadSecretStream }
}

async function listen(options: ListenOptions): Promise<Listener> {
  const acceptor = new Acceptor(await loadSecretStream(), options)
  await acceptor.open()
  return { address: acceptor.address(), close: () => acceptor.close() }
}

/** One listening port: HTTP server, upgrade, handshake, and the limits on strangers. */
class Acceptor {
  private readonly server: Server
  private readonly upgrader = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    ...SOCKET_OPTIONS,
  })
  private readonly rateLimit = new ConnectionRateLimit(() => performance.now())
  /**
   * Sockets whose handshake has not ended, oldest first, each with what ends its wait. Beyond `MAX_PENDING_HANDSHAKES`,
   * the oldest is closed.
   */
  private readonly pending = new Map<Duplex, NodeJS.Timeout>()

  constructor(
    private readonly Stream: typeof SecretStream,
    private readonly options: ListenOptions,
  ) {
    this.server = createServer({ maxHeaderSize: MAX_HTTP_HEADER_BYTES, keepAlive: false })
    this.server.on('connection', (socket: Socket) => this.onConnection(socket))
    this.server.on('request', (_request, response) => {
      response.writeHead(426, { Upgrade: 'websocket', Connection: 'close' }).end('WebSocket only\n')
    })
    this.server.on('upgrade', (request, socket, head) => this.onUpgrade(request, socket, head))
    this.server.on('clientError', (_error, socket) => socket.destroy())
    this.upgrader.on('headers', confirmEnds)
    this.upgrader.on('wsClientError', (_error, socket) => socket.destroy())
  }

  open(): Promise<void> {
    const { host, port } = this.options
    return new Promise((resolve, reject) => {
      this.server.once('error', (error) => {
        const isForeign = (error as NodeJS.ErrnoException).code === 'EADDRNOTAVAIL'
        const advice = isForeign
          ? `. This machine or container has no such address: listen on 0.0.0.0, and give ${host} as \`advertise\``
          : ''
        reject(
          new AddressInUseError(`cannot listen on ${host}:${port}: ${error.message}${advice}`, {
            cause: error,
          }),
        )
      })
      // Workers of node:cluster would otherwise share one socket, even with port 0, and a dial would reach any of them.
      this.server.listen({ port, host, exclusive: true }, () => {
        this.server.unref()
        this.server.removeAllListeners('error')
        // Ignore accept errors such as too many open files. The connection is lost, but the listener survives.
        this.server.on('error', () => undefined)
        resolve()
      })
    })
  }

  address(): string {
    const bound = this.server.address() as AddressInfo
    return `ws://${bound.family === 'IPv6' ? `[${bound.address}]` : bound.address}:${bound.port}`
  }

  async close(): Promise<void> {
    this.server.close()
    for (const [socket, timer] of this.pending) {
      clearTimeout(timer)
      socket.destroy()
    }
    this.pending.clear()
    // The port is free once the handle has closed, which is on a later turn; open channels don't hold it.
    await new Promise((resolve) => setImmediate(resolve))
  }

  private onConnection(socket: Socket): void {
    socket.on('error', () => socket.destroy())
    if (!this.rateLimit.admit(socket.remoteAddress ?? 'unknown')) {
      socket.destroy()
      return
    }
    socket.unref()
    socket.setNoDelay(true)
    socket.setKeepAlive(true, KEEP_ALIVE_AFTER_MS)
    const timer = setTimeout(() => socket.destroy(), this.options.handshakeTimeoutMs)
    timer.unref()
    this.pending.set(socket, timer)
    socket.once('close', () => this.settle(socket))
    if (this.pending.size > MAX_PENDING_HANDSHAKES) {
      const oldest = this.pending.keys().next().value!
      this.settle(oldest)
      oldest.destroy()
    }
  }

  private settle(socket: Duplex): void {
    clearTimeout(this.pending.get(socket))
    this.pending.delete(socket)
  }

  private onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    if (request.headers.upgrade?.toLowerCase() !== 'websocket') {
      socket.end(UPGRADE_REQUIRED)
      return
    }
    const { remoteAddress = 'unknown', remotePort = 0 } = request.socket
    this.upgrader.handleUpgrade(request, socket, head, (webSocket) => {
      webSocket.on('error', () => undefined)
      new SecureChannel(
        this.Stream,
        webSocket,
        false,
        `${remoteAddress}:${remotePort}`,
        this.options.keyPair,
        {
          established: (channel) => {
            this.settle(socket)
            if (this.server.listening) this.options.onChannel(channel)
            else channel.destroy('listener closed')
          },
          failed: () => socket.destroy(),
        },
      )
    })
  }
}

async function dial(options: DialOptions): Promise<Channel> {
  const Stream = await loadSecretStream()
  return new Promise((resolve, reject) => {
    const { address, signal, handshakeTimeoutMs } = options
    const webSocket = openSocket(address, reject)
    if (webSocket === undefined) return
    let unlisten: () => void = () => undefined
    const settle = () => {
      clearTimeout(timer)
      unlisten()
    }
    const failWith = (error: DialError) => {
      settle()
      reject(error)
      webSocket.terminate()
    }
    const fail = (reason: string) => failWith(new DialError(`${address}: ${reason}`))
    const timer = setTimeout(() => fail(`no handshake within ${handshakeTimeoutMs} ms`), handshakeTimeoutMs)
    timer.unref()
    // After the promise has settled a further failure changes nothing; the channel reports its own.
    webSocket.on('error', (error) => {
      const { code = '' } = error as NodeJS.ErrnoException
      const message = `${address}: ${error.message}`
      if (/CERT|UNABLE_TO_VERIFY/.test(code)) failWith(new CertificateError(message, { cause: error }))
      else failWith(new DialError(message, { isRefused: code === 'ECONNREFUSED' }))
    })
    let directAddress: string | undefined
    webSocket.on('upgrade', (response) => {
      response.socket.setKeepAlive(true, KEEP_ALIVE_AFTER_MS)
      directAddress = directAddressOf(response)
    })
    webSocket.on('open', () => {
      new SecureChannel(Stream, webSocket, true, address, options.keyPair, {
        established: (channel) => {
          settle()
          channel.directAddress = directAddress
          resolve(channel)
        },
        failed: fail,
      })
    })
    unlisten = onAbort(signal, () => fail('dial aborted'))
  })
}

function openSocket(address: string, reject: (error: Error) => void): WebSocket | undefined {
  const isSecure = address.startsWith('wss://')
  if (!isSecure && !address.startsWith('ws://')) {
    reject(new DialError(`${address}: not a ws:// or wss:// address`))
    return undefined
  }
  try {
    return new WebSocket(address, {
      ...SOCKET_OPTIONS,
      followRedirects: false,
      finishRequest: sendWithEnds,
      createConnection: isSecure ? createTlsConnection : createConnection,
    })
  } catch (error) {
    reject(new DialError(`${address}: ${(error as Error).message}`, { cause: error }))
    return undefined
  }
}

/** Connects as `ws` does by default, but with a socket that does not keep the process alive. */
const createConnection = ((options: NetConnectOpts) =>
  connect(socketOptions(options)).unref()) as typeof connect

/** TLS authenticates only the proxy. The Noise handshake above it authenticates the server. */
const createTlsConnection = ((options: NetConnectOpts & { readonly host: string }) => {
  const servername = isIP(options.host) ? '' : options.host
  return connectTls({ ...socketOptions(options), servername }).unref()
}) as unknown as typeof connect

function socketOptions(options: NetConnectOpts): NetConnectOpts {
  // Drop the URL's path, which a socket would take for the name of a Unix socket.
  return { ...options, path: undefined, autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS } as NetConnectOpts
}
