import { TokenBucket } from '../../base/util/token-bucket.js'

/** Connections that one remote address may open in a burst. */
const CONNECTION_BURST = 100
/** How many more it may open a second. */
const CONNECTIONS_PER_SECOND = 20
const RATE = { burst: CONNECTION_BURST, perSecond: CONNECTIONS_PER_SECOND }
/** Addresses remembered; the least recently seen is forgotten first. */
const MAX_TRACKED_ADDRESSES = 4096

/** Token buckets per remote address: how often each may connect. */
export class ConnectionRateLimit {
  /** One for each address that has connected recently. It is removed after a rest, or as the oldest of 4,096. */
  private readonly buckets = new Map<string, TokenBucket>()

  constructor(private readonly nowMs: () => number) {}

  /** Takes one token; false when the address has none left. */
  admit(address: string): boolean {
    const nowUs = this.nowMs() * 1_000
    const bucket = this.buckets.get(address) ?? new TokenBucket({ ...RATE, nowUs })
    // Deleted and set again, so that the map's order is that of last use.
    this.buckets.delete(address)
    this.buckets.set(address, bucket)
    if (this.buckets.size > MAX_TRACKED_ADDRESSES) this.buckets.delete(this.buckets.keys().next().value!)
    if (bucket.available(nowUs) < 1) return false
    bucket.take(1)
    return true
  }
}
