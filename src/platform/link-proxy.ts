import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { clearTimeout, setTimeout } from 'node:timers'

/** Bytes of one connection and direction that wait in the proxy; beyond it the sender has to wait, as with a real network. */
export const MAX_PROXY_QUEUE_BYTES = 256 * 1024
const HOST = '127.0.0.1'
const LISTEN_AGAIN_MS = 100

interface Moving {
  readonly queuedBytes?: number
  move(): void
}

/** One direction of an emulated network path between two local servers, which can be delayed, throttled or cut. */
export class Lane {
  /** The delay of each piece of data. Order is preserved, as in TCP. */
  delayMs: () => number = () => 0
  /** The delay before a new connection is forwarded, which lets a later one overtake it. */
  connectDelayMs: () => number = () => 0
  bytesPerSecond = Number.POSITIVE_INFINITY
  /** What has had to wait because the lane was cut. */
  heldBytes = 0
  heldConnections = 0
  passedBytes = 0
  private cuts = 0
  private heldText: string | undefined
  /** The connections that share this line, each removed when it closes. */
  private readonly users = new Set<Moving>()

  get isCut(): boolean {
    return this.cuts > 0
  }

  /**
   * Holds back all data and connection ends until the returned function is called, as TCP retransmission would
   * across an outage. That function is idempotent, and a lane that is cut twice must be healed twice.
   */
  cut(): () => void {
    let isOver = false
    // Count bytes that are already queued, because a client waiting for their response sends nothing more.
    if (!this.isCut) for (const { queuedBytes = 0 } of this.users) this.heldBytes += queuedBytes
    this.cuts += 1
    for (const user of [...this.users]) user.move()
    return () => {
      if (isOver) return
      isOver = true
      this.cuts -= 1
      if (!this.isCut) for (const user of [...this.users]) user.move()
    }
  }

  /** Holds back each piece of data that contains the text, and whatever follows it on the same connection. Undefined ends that. */
  holdBack(text: string | undefined): void {
    this.heldText = text
    for (const user of [...this.users]) user.move()
  }

  admits(data: Buffer | undefined): boolean {
    return this.heldText === undefined || !data?.includes(this.heldText)
  }

  join(user: Moving): () => void {
    this.users.add(user)
    return () => this.users.delete(user)
  }
}

/** Where one server dials another: it passes connections on, over a lane there and a lane back. */
export class LinkProxy implements Moving {
  /** The sockets that are held back, each until it may pass or has closed. */
  private readonly waiting = new Set<Socket>()
  /** The proxied connections, each removed when it closes. */
  private readonly sockets = new Set<Socket>()
  /** The directions of the connections that have been passed on, each removed when its sink closes. */
  private readonly pumps = new Set<Pump>()
  private readonly leave: (() => void)[]
  private readonly port: number
  private isRefusing = false
  private isListening = true
  private isClosed = false

  private constructor(
    private readonly server: Server,
    private readonly there: Lane,
    private readonly back: Lane,
    /** Port at which the other server listens now; undefined while it does not run. */
    private readonly targetPort: () => number | undefined,
  ) {
    this.leave = [there.join(this), back.join(this)]
    this.port = (server.address() as AddressInfo).port
    server.on('connection', (socket) => this.accept(socket))
    // Another socket may have been given the port while the proxy was refusing.
    server.on('error', () => {
      this.isListening = server.listening
      setTimeout(() => this.move(), LISTEN_AGAIN_MS).unref()
    })
  }

  /** Listens on a free port of this machine. */
  static open(there: Lane, back: Lane, targetPort: () => number | undefined): Promise<LinkProxy> {
    const server = createServer()
    return new Promise((resolve, reject) => {
      server.once('error', reject)
      server.listen(0, HOST, () => resolve(new LinkProxy(server, there, back, targetPort)))
    })
  }

  get address(): string {
    return `ws://${HOST}:${this.port}`
  }

  /** Makes the kernel refuse new connections, except while a lane is cut: a refusal cannot cross a cut either. */
  setRefusing(isRefusing: boolean): void {
    this.isRefusing = isRefusing
    this.move()
  }

  /** Drops all further data of the present connections and tells neither end, as a firewall does that has forgotten them. */
  forget(): void {
    for (const pump of this.pumps) pump.forget()
  }

  /** Ends all connections with a reset, as a firewall does that has lost its table. Returns how many there were. */
  reset(): number {
    const open = [...this.sockets]
    for (const socket of open) {
      // libuv refuses a reset while a shutdown is pending. Node then never closes the handle, and spins when it exits.
      if (socket.writableEnded || socket.connecting) socket.destroy()
      else socket.resetAndDestroy()
    }
    return open.length
  }

  close(): void {
    this.isClosed = true
    for (const leave of this.leave) leave()
    this.server.close()
    for (const socket of this.sockets) socket.destroy()
  }

  /** Forwards the waiting connections once neither lane is cut, since a connection needs both directions. */
  move(): void {
    const isCut = this.there.isCut || this.back.isCut
    this.setListening(!this.isClosed && (isCut || !this.isRefusing))
    if (isCut) return
    for (const socket of this.waiting) this.pass(socket)
    this.waiting.clear()
  }

  private setListening(isListening: boolean): void {
    if (isListening === this.isListening) return
    this.isListening = isListening
    if (isListening) this.server.listen(this.port, HOST)
    else this.server.close()
  }

  private accept(socket: Socket): void {
    this.keep(socket)
    const delayMs = this.there.connectDelayMs()
    if (delayMs > 0) setTimeout(() => this.enqueue(socket), delayMs).unref()
    else this.enqueue(socket)
  }

  private enqueue(socket: Socket): void {
    this.waiting.add(socket)
    for (const lane of [this.there, this.back]) if (lane.isCut) lane.heldConnections += 1
    this.move()
  }

  private pass(socket: Socket): void {
    const port = this.targetPort()
    if (socket.destroyed || port === undefined) {
      socket.destroy()
      return
    }
    const onward = connect({ port, host: HOST, noDelay: true })
    this.keep(onward)
    onward.once('error', () => socket.destroy())
    this.pump(socket, onward, this.there)
    this.pump(onward, socket, this.back)
  }

  private pump(source: Socket, sink: Socket, lane: Lane): void {
    const pump = new Pump(source, sink, lane)
    this.pumps.add(pump)
    sink.once('close', () => this.pumps.delete(pump))
  }

  private keep(socket: Socket): void {
    this.sockets.add(socket)
    socket.setNoDelay(true)
    // A failure ends the connection: `close` follows.
    socket.on('error', () => undefined)
    socket.once('close', () => {
      this.sockets.delete(socket)
      this.waiting.delete(socket)
    })
  }
}

interface Piece {
  /** Undefined: the connection ends here. */
  readonly data: Buffer | undefined
  readonly dueMs: number
}

/** One direction of one connection. */
class Pump implements Moving {
  private readonly queue: Piece[] = []
  queuedBytes = 0
  private lastDueMs = 0
  private isForgotten = false
  private timer: NodeJS.Timeout | undefined
  private readonly leave: () => void

  constructor(
    private readonly source: Socket,
    private readonly sink: Socket,
    private readonly lane: Lane,
  ) {
    this.leave = lane.join(this)
    source.on('data', (data: Buffer) => this.take(data))
    source.once('close', () => this.take(undefined))
    sink.on('drain', () => this.move())
    sink.once('close', () => this.stop())
  }

  move(): void {
    clearTimeout(this.timer)
    while (!this.lane.isCut && !this.sink.writableNeedDrain) {
      const [first] = this.queue
      if (!first || !this.lane.admits(first.data)) return
      const waitMs = first.dueMs - performance.now()
      if (waitMs > 0) {
        this.timer = setTimeout(() => this.move(), Math.ceil(waitMs))
        return
      }
      this.queue.shift()
      if (first.data === undefined) {
        this.sink.destroySoon()
        return
      }
      this.queuedBytes -= first.data.length
      if (this.queuedBytes < MAX_PROXY_QUEUE_BYTES) this.source.resume()
      this.lane.passedBytes += first.data.length
      this.sink.write(first.data)
    }
  }

  forget(): void {
    this.isForgotten = true
    this.stop()
  }

  private take(data: Buffer | undefined): void {
    if (this.sink.destroyed || this.isForgotten) return
    const { lane } = this
    const length = data?.length ?? 0
    if (lane.isCut) lane.heldBytes += length
    const arrivalMs = Math.max(this.lastDueMs, performance.now() + lane.delayMs())
    this.lastDueMs = arrivalMs + (length / lane.bytesPerSecond) * 1000
    this.queue.push({ data, dueMs: this.lastDueMs })
    this.queuedBytes += length
    if (this.queuedBytes >= MAX_PROXY_QUEUE_BYTES) this.source.pause()
    this.move()
  }

  /** What the other side does not take any more is lost. */
  private stop(): void {
    clearTimeout(this.timer)
    this.queue.length = 0
    this.leave()
    this.source.resume()
  }
}
