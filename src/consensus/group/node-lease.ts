import { LockLostError, NotRunningError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { StrongKeys } from './strong-keys.js'

/** A shorter lease would expire during an ordinary stall of a game server. */
export const MIN_LEASE_TTL_MS = 1_000

/**
 * The fraction of the TTL that the holder does not use, so that it stops in time even if its clock is slower than
 * the leader's.
 */
const CLOCK_MARGIN = 0.1
/** How often an unused lease is renewed before it is revoked. */
const IDLE_RENEWALS = 3

export interface LeaseOptions {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly ttlMs: number
}

/** A lease while this server may rely on it. */
export interface HeldLease {
  readonly id: number
  /** Reads the clock, so the answer is correct even if a stall has kept timers from firing. */
  isValid(): boolean
  /**
   * Calls the listener once when the lease is lost, before the group releases its keys, or immediately if it is lost
   * already. The listener must not throw. Returns a function that unsubscribes.
   */
  onLost(listener: (reason: LockLostError) => void): () => void
  /** Checks with the group at once whether the lease still exists. Never rejects. */
  verify(): Promise<void>
}

interface Held extends HeldLease {
  readonly listeners: Set<(reason: LockLostError) => void>
  loss: LockLostError | undefined
  /** Monotonic time up to which the group certainly keeps it. */
  validUntilMs: number
}

/**
 * One lease of this server, for what it holds in the group. It is granted when first needed, renewed every third of its
 * term, and granted again after a loss. This server counts the term from the moment before it *sent* a grant or
 * renewal, on its own monotonic clock. The group counts from when it applied the command, which is later. So this
 * server knows of the loss first (Gray and Cheriton 1989), as long as clock rates differ by less than `CLOCK_MARGIN`. A
 * frozen process cannot notice the loss in time: fencing tokens cover that case.
 */
export class NodeLease {
  /** Uses of it that have not ended; counted by `LeasePool`. */
  uses = 0
  private held: Held | undefined
  private granting: Promise<HeldLease> | undefined
  private timer: Timer | undefined
  private idleRenewals = 0
  private stopped = false

  constructor(private readonly options: LeaseOptions) {}

  /** The lease, granted now if there is none. @throws what `StrongKeys.grantLease` throws; NotRunningError */
  async acquire(): Promise<HeldLease> {
    if (this.stopped) throw new NotRunningError('the node is stopping')
    if (this.held?.isValid()) return this.held
    this.granting ??= this.grant().finally(() => {
      this.granting = undefined
    })
    return this.granting
  }

  /** The lease, if it is still valid. Reading this expires a lease whose time is up. */
  get current(): HeldLease | undefined {
    return this.held?.isValid() ? this.held : undefined
  }

  /** Loses the lease, because the group that granted it has given way to one that does not know it. */
  groupEnded(): void {
    if (this.held) this.lose(this.held, 'the Raft group has ended')
  }

  /** Revokes the lease, which deletes its keys at once. Idempotent. Never rejects. */
  async stop(): Promise<void> {
    this.stopped = true
    await this.granting?.catch(() => undefined)
    await this.giveBack()
  }

  private async grant(): Promise<HeldLease> {
    const { store, ttlMs } = this.options
    const sentMs = this.nowMs()
    const id = await store.grantLease(ttlMs, { timeoutMs: ttlMs / 2 })
    const listeners: Held['listeners'] = new Set()
    const held: Held = {
      id,
      listeners,
      loss: undefined,
      validUntilMs: this.validUntil(sentMs),
      isValid: () => this.isValid(held),
      onLost: (listener) => {
        if (held.loss) listener(held.loss)
        else listeners.add(listener)
        return () => listeners.delete(listener)
      },
      verify: () => this.renew(held),
    }
    if (!held.isValid()) throw lost('granting it took longer than its time to live')
    this.held = held
    this.idleRenewals = 0
    this.schedule(held)
    return held
  }

  /**
   * Monotonic time that includes system sleep, because the leader's clock keeps running while this machine sleeps.
   */
  private nowMs(): number {
    const { clock } = this.options.environment
    return clock.monotonicWithSleepMs?.() ?? clock.monotonicMs()
  }

  private validUntil(sentMs: number): number {
    return sentMs + this.options.ttlMs * (1 - CLOCK_MARGIN)
  }

  private isValid(held: Held): boolean {
    if (held.loss) return false
    if (this.nowMs() < held.validUntilMs) return true
    this.lose(held, 'it was not renewed in time')
    return false
  }

  private lose(held: Held, reason: string): void {
    if (this.held === held) {
      this.held = undefined
      this.timer?.cancel()
    }
    if (held.loss) return
    held.loss = lost(reason)
    this.options.logger.info({ lease: held.id, reason }, 'this server no longer holds its lease')
    for (const listener of [...held.listeners]) listener(held.loss)
    held.listeners.clear()
  }

  /** Schedules the next renewal, or the expiry if that comes first. */
  private schedule(held: Held, delayMs: number = this.options.ttlMs / 3): void {
    const { scheduler } = this.options.environment
    const restMs = Math.max(0, held.validUntilMs - this.nowMs())
    this.timer?.cancel()
    this.timer = scheduler.after(Math.min(delayMs, restMs), () => {
      void this.renew(held)
    })
  }

  private async renew(held: Held): Promise<void> {
    if (this.held !== held || !held.isValid()) return
    this.idleRenewals = this.uses > 0 ? 0 : this.idleRenewals + 1
    if (this.idleRenewals > IDLE_RENEWALS) {
      await this.giveBack()
      return
    }
    const { store, ttlMs } = this.options
    const sentMs = this.nowMs()
    // The signal must fire in time although the renewal may hang.
    this.schedule(held, held.validUntilMs - sentMs)
    let delayMs = ttlMs / 3
    try {
      const renewed = await store.renewLease(held.id, { timeoutMs: ttlMs / 3 })
      if (renewed) held.validUntilMs = Math.max(held.validUntilMs, this.validUntil(sentMs))
      else this.lose(held, 'the group has ended it')
    } catch (error) {
      this.options.logger.debug({ lease: held.id, error }, 'a lease was not renewed, trying again')
      delayMs = ttlMs / 12
    }
    if (this.held === held && held.isValid()) this.schedule(held, delayMs)
  }

  private async giveBack(): Promise<void> {
    const { held } = this
    if (held === undefined) return
    this.lose(held, 'this server released it')
    try {
      await this.options.store.revokeLease(held.id, { timeoutMs: this.options.ttlMs / 3 })
    } catch (error) {
      // The lease will expire anyway.
      this.options.logger.debug({ lease: held.id, error }, 'a lease could not be released')
    }
  }
}

function lost(reason: string): LockLostError {
  return new LockLostError(`the lease of this server is lost: ${reason}`)
}
