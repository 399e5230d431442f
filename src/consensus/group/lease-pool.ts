import { STATE_MACHINE_LIMITS } from '../kv/limits.js'
import { type HeldLease, type LeaseOptions, NodeLease } from './node-lease.js'

/** Uses of one lease, one key each. The rest is a reserve for keys whose removal is not confirmed yet. */
export const MAX_USES_PER_LEASE = STATE_MACHINE_LIMITS.maxKeysPerLease - 24

/** One key's place under a lease of this server. */
export interface LeaseUse {
  readonly lease: HeldLease
  /** Call once the key is certainly deleted or the lease is lost. Idempotent. */
  end(): void
}

/**
 * This server's leases: normally one. The group bounds the keys of a lease, so a server that holds more (a
 * thousand transfers) gets another one.
 */
export class LeasePool {
  private readonly leases: NodeLease[] = []
  private stopped = false

  constructor(private readonly options: LeaseOptions) {}

  /** @throws what `StrongKeys.grantLease` throws; NotRunningError */
  async use(): Promise<LeaseUse> {
    let nodeLease = this.leases.find(({ uses }) => uses < MAX_USES_PER_LEASE)
    if (nodeLease === undefined) {
      nodeLease = new NodeLease(this.options)
      this.leases.push(nodeLease)
    }
    const used = nodeLease
    used.uses += 1
    const end = endOnce(used)
    try {
      if (this.stopped) await used.stop()
      return { lease: await used.acquire(), end }
    } catch (error) {
      end()
      throw error
    }
  }

  /**
   * Adds a use to the held lease with this id, for a key found under it. Returns undefined if this server does not
   * hold the lease.
   */
  useOf(lease: number): LeaseUse | undefined {
    for (const nodeLease of this.leases) {
      const held = nodeLease.current
      if (held?.id !== lease) continue
      nodeLease.uses += 1
      return { lease: held, end: endOnce(nodeLease) }
    }
    return undefined
  }

  /** Expires the leases whose time is up, even if a stall has kept their timers from firing. */
  check(): void {
    for (const lease of this.leases) void lease.current
  }

  /** Ends all leases, because a lease is valid only in the group that issued it. */
  groupEnded(): void {
    for (const lease of this.leases) lease.groupEnded()
  }

  /** Revokes all leases. Never rejects. */
  async stop(): Promise<void> {
    this.stopped = true
    await Promise.all(this.leases.map((lease) => lease.stop()))
  }
}

function endOnce(lease: NodeLease): () => void {
  let ended = false
  return () => {
    if (ended) return
    ended = true
    lease.uses -= 1
  }
}
