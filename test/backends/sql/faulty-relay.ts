import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

interface Pair {
  readonly near: Socket
  readonly far: Socket
  /** What the client has sent since the pair was cut. */
  held?: Buffer[]
}

/** Stands between a pool and its database. Unlike a `LinkProxy`, it can cut the open connections and let new ones pass. */
export class FaultyRelay {
  /** How many requests the database has begun to answer. */
  roundTrips = 0
  private readonly pairs: Pair[] = []
  private isAccepting = true
  private readonly server = createServer({ allowHalfOpen: true }, (near) => this.accept(near))

  private constructor(private readonly target: URL) {}

  static async before(url: string): Promise<FaultyRelay> {
    const relay = new FaultyRelay(new URL(url))
    await once(relay.server.listen(0, '127.0.0.1'), 'listening')
    return relay
  }

  get url(): string {
    const url = new URL(this.target)
    url.host = `127.0.0.1:${(this.server.address() as AddressInfo).port}`
    return url.href
  }

  /** How many connections have been opened. */
  get connections(): number {
    return this.pairs.length
  }

  silence(): () => void {
    for (const pair of this.pairs) pair.held ??= []
    this.isAccepting = false
    return () => {
      this.isAccepting = true
    }
  }

  delay(): () => Promise<void> {
    this.silence()()
    const cut = [...this.pairs]
    return async () => {
      const open = cut.filter(({ far }) => !far.closed)
      await Promise.all(open.map(({ far, held }) => once(far.end(Buffer.concat(held!)), 'close')))
    }
  }

  close(): void {
    this.server.close()
    for (const { far, near } of this.pairs) for (const socket of [near, far]) socket.destroy()
  }

  private accept(near: Socket): void {
    const far = connect({ host: this.target.hostname, port: Number(this.target.port), noDelay: true })
    const pair: Pair = { near: near.setNoDelay(), far, ...(!this.isAccepting && { held: [] }) }
    this.pairs.push(pair)
    let isAsked = false
    near.on('data', () => {
      isAsked = true
    })
    far.on('data', () => {
      if (isAsked) this.roundTrips += 1
      isAsked = false
    })
    near.on('data', (chunk: Buffer) => (pair.held ? pair.held.push(chunk) : far.write(chunk)))
    far.on('data', (chunk) => pair.held ?? near.write(chunk))
    near.on('end', () => pair.held ?? far.end()).on('error', () => undefined)
    far.on('end', () => pair.held ?? near.end()).on('error', () => undefined)
  }
}
