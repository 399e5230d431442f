import type { SeededRandom } from '../../base/util/seeded-random.js'

/** What the wires of one run are like. Drawn from the seed. */
export interface NetworkProfile {
  /** Smallest and largest one-way delay between two servers; each pair draws its own in between. */
  readonly minLatencyUs: number
  readonly maxLatencyUs: number
  /** Scale of the additional delay of each message; it has a heavy tail. */
  readonly jitterUs: number
  readonly maxJitterUs: number
  readonly bandwidthBytesPerUs: number
  /** How long data may stay unacknowledged before the sender's system gives the connection up. */
  readonly unacknowledgedTimeoutUs: number
}

export const DEFAULT_PROFILE: NetworkProfile = {
  minLatencyUs: 100,
  maxLatencyUs: 5_000,
  jitterUs: 200,
  maxJitterUs: 200_000,
  bandwidthBytesPerUs: 100,
  unacknowledgedTimeoutUs: 15_000_000,
}

/** The default wires, except that all pairs of servers are equally far apart. */
export function profileWithRoundTrip(roundTripUs: number): NetworkProfile {
  const latencyUs = Math.round(roundTripUs / 2)
  return { ...DEFAULT_PROFILE, minLatencyUs: latencyUs, maxLatencyUs: latencyUs }
}

const LOOPBACK_US = 30
/** Numbers of servers are below this, so that a pair fits in one number. */
const MAX_SERVERS = 4096

/** Names the directed path between two servers. */
export function pairOf(from: number, to: number): number {
  return from * MAX_SERVERS + to
}

interface Path {
  readonly latencyUs: number
  slowdown: number
}

/** The state of each directed path between two servers: its delay, whether it is cut, how slow it is. */
export class NetworkConditions {
  readonly #paths = new Map<number, Path>()
  /** By pair, the cuts of the paths that have any. */
  readonly #cuts = new Map<number, number>()
  readonly #changed: ((from: number, to: number) => void)[] = []
  readonly #restored: ((from: number, to: number) => void)[] = []

  constructor(
    readonly profile: NetworkProfile,
    readonly random: SeededRandom,
  ) {}

  onChange(listener: (from: number, to: number) => void): void {
    this.#changed.push(listener)
  }

  onRestore(listener: (from: number, to: number) => void): void {
    this.#restored.push(listener)
  }

  isCut(from: number, to: number): boolean {
    return from !== to && this.#cuts.has(pairOf(from, to))
  }

  /** Cuts the path from `from` to `to`. Cuts are counted, so each needs its own `heal`. */
  cut(from: number, to: number): void {
    const pair = pairOf(from, to)
    this.#cuts.set(pair, (this.#cuts.get(pair) ?? 0) + 1)
    this.#notify(from, to)
  }

  /** Undoes one `cut`. */
  heal(from: number, to: number): void {
    const pair = pairOf(from, to)
    const cuts = this.#cuts.get(pair)
    if (cuts === undefined) return
    if (cuts === 1) this.#cuts.delete(pair)
    else this.#cuts.set(pair, cuts - 1)
    this.#notify(from, to)
  }

  /** Undoes every cut and slowdown of the path. */
  restore(from: number, to: number): void {
    if (from === to) return
    const pair = pairOf(from, to)
    const path = this.#paths.get(pair)
    if (path) path.slowdown = 1
    for (const listener of this.#restored) listener(from, to)
    if (this.#cuts.delete(pair)) this.#notify(from, to)
  }

  /** Divides the bandwidth of a path; 1 is normal. */
  slow(from: number, to: number, factor: number): void {
    this.#path(from, to).slowdown = factor
  }

  /** Delay of one message now, without its transmission time. */
  latencyUs(from: number, to: number): number {
    if (from === to) return LOOPBACK_US
    const { jitterUs, maxJitterUs } = this.profile
    return this.#path(from, to).latencyUs + this.random.delay(jitterUs, maxJitterUs)
  }

  transmissionUs(from: number, to: number, bytes: number): number {
    if (from === to) return 0
    return (bytes * this.#path(from, to).slowdown) / this.profile.bandwidthBytesPerUs
  }

  #notify(from: number, to: number): void {
    for (const listener of this.#changed) listener(from, to)
  }

  #path(from: number, to: number): Path {
    const pair = pairOf(from, to)
    let path = this.#paths.get(pair)
    if (path === undefined) {
      const { minLatencyUs, maxLatencyUs } = this.profile
      const draw = this.random.fork(`path-${from}-${to}`)
      path = { latencyUs: draw.integer(minLatencyUs, maxLatencyUs), slowdown: 1 }
      this.#paths.set(pair, path)
    }
    return path
  }
}
