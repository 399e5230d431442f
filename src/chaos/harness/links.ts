import { SeededRandom } from '../../base/util/seeded-random.js'
import { Lane, LinkProxy } from '../../platform/link-proxy.js'

/** The delays of a local network, in which an occasional packet is late. */
const TYPICAL_DELAY_MS = 0.5
const MOST_DELAY_MS = 40

/** The name under which the backend appears among the servers. */
export const BACKEND = 'the backend'
/** The same for the database of saves. */
export const DATABASE = 'the database'

/** The network of a run, with one proxy for each route from a server to another server or to a database. */
export class Links {
  private readonly lanes = new Map<string, Lane>()
  private readonly proxies: (readonly [from: string, to: string, proxy: LinkProxy])[] = []

  constructor(
    private readonly portOf: (name: string) => number | undefined,
    private readonly seed: number,
  ) {}

  /** Opens a proxy from each of `some` to each of `others`. */
  async open(some: readonly string[], others: readonly string[]): Promise<void> {
    for (const [from, to] of this.pairs(some, others)) {
      const proxy = await LinkProxy.open(this.lane(from, to), this.lane(to, from), () => this.portOf(to))
      this.proxies.push([from, to, proxy])
    }
  }

  /** Returns an address that does not resolve, so that servers can reach each other only through the proxies. */
  static advertised(server: string): string {
    return `ws://${server.replaceAll(' ', '-')}.invalid:1`
  }

  /** Returns the proxy that this server must dial for each advertised address. */
  routesOf(server: string): Record<string, string> {
    const own = this.proxies.filter(([from]) => from === server)
    return Object.fromEntries(own.map(([, to, proxy]) => [Links.advertised(to), proxy.address]))
  }

  /** Returns the lanes from each server in `from` to each other server in `to`. */
  between(from: readonly string[], to: readonly string[]): Lane[] {
    return this.pairs(from, to).map(([one, other]) => this.lane(one, other))
  }

  /** Resets all connections between the two groups, and returns how many there were. */
  reset(some: readonly string[], others: readonly string[]): number {
    const concerned = this.proxies.filter(
      ([from, to]) =>
        (some.includes(from) && others.includes(to)) || (some.includes(to) && others.includes(from)),
    )
    return concerned.reduce((sum, [, , proxy]) => sum + proxy.reset(), 0)
  }

  /** Makes the connections to this end fall silent for good. */
  forget(name: string): void {
    for (const [, to, proxy] of this.proxies) if (to === name) proxy.forget()
  }

  /** While a server's process is gone, its machine refuses connections, which tells the others that it has ended. */
  setGone(name: string, isGone: boolean): void {
    for (const [, to, proxy] of this.proxies) if (to === name) proxy.setRefusing(isGone)
  }

  close(): void {
    for (const [, , proxy] of this.proxies) proxy.close()
  }

  private lane(from: string, to: string): Lane {
    const key = `${from} to ${to}`
    let lane = this.lanes.get(key)
    if (!lane) {
      const random = new SeededRandom(this.seed).fork(key)
      lane = new Lane()
      lane.delayMs = () => random.delay(TYPICAL_DELAY_MS * 10, MOST_DELAY_MS * 10) / 10
      this.lanes.set(key, lane)
    }
    return lane
  }

  private pairs(from: readonly string[], to: readonly string[]): [string, string][] {
    return from.flatMap((one) =>
      to.flatMap((other): [string, string][] => (one === other ? [] : [[one, other]])),
    )
  }
}
