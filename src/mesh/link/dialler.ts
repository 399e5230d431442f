import type { RefusalReason } from '../../base/model/errors.js'
import type { Clock, RandomSource, Scheduler, Timer } from '../../base/ports/environment.js'
import type { RemoteFacts } from './link.js'
import {
  MAX_TARGETS,
  RECONNECT_MAX_MS,
  RECONNECT_MIN_MS,
  REFUSED_RETRY_MS,
  STABLE_LINK_MS,
  UPGRADE_MAX_MS,
  UPGRADE_MIN_MS,
} from './link-manager-options.js'
import { leadsTo } from './transports.js'

/** The limit on concurrent dials. It applies per transport, because a dial over the swarm may take a long time. */
const MAX_PARALLEL_DIALS = 8

/** How one dial ended. `serverId`: who answered there, when known. */
export type DialOutcome =
  | { readonly kind: 'linked'; readonly serverId: string }
  | { readonly kind: 'refused'; readonly reason: RefusalReason; readonly serverId: string }
  /** `isLasting` marks a failure that only an operator can fix. */
  | { readonly kind: 'failed'; readonly isLasting?: boolean }

/**
 * Why an address should be dialled. 'better-link' means that its server is linked, but over a less preferred
 * transport.
 */
export type DialNeed = 'none' | 'link' | 'better-link'

interface Target {
  readonly address: string
  /** Who answered there last; '' before anybody did. */
  serverId: string
  attempts: number
  dialling: boolean
  /** It is this server's own address. */
  self: boolean
  timer: Timer | undefined
  /** Consecutive failed dials and lost links on this transport, which delay the next attempt to upgrade to it. */
  setbacks: number
  /** The monotonic time before which this transport is not tried while a link exists over another. */
  upgradeAtMs: number
}

/** What the dialler asks of the manager. */
export interface DiallerHost {
  readonly scheduler: Scheduler
  readonly random: RandomSource
  readonly clock: Clock
  dial(address: string): Promise<DialOutcome>
  /** The rank of the transport that serves the address. */
  way(address: string): number
  /** `serverId`: who answered at the address last, or ''. */
  need(serverId: string, address: string): DialNeed
}

/** Keeps dialling a set of addresses until each leads to a link, with growing, jittered pauses. */
export class Dialler {
  /** The first `MAX_TARGETS` addresses. An address is removed when it is no longer wanted. */
  private readonly targets = new Map<string, Target>()
  /** The number of dials in progress on each of the three transports. */
  private readonly dialling = new Map<number, number>()
  private stopped = false
  private upgrades: Timer | undefined

  constructor(private readonly host: DiallerHost) {}

  setTargets(addresses: readonly string[]): void {
    const wanted = new Set(addresses.slice(0, MAX_TARGETS))
    for (const [address, target] of this.targets) {
      if (wanted.has(address)) continue
      target.timer?.cancel()
      this.targets.delete(address)
    }
    for (const address of wanted) {
      if (this.targets.has(address)) continue
      this.targets.set(address, {
        address,
        serverId: '',
        attempts: 0,
        dialling: false,
        self: false,
        timer: undefined,
        setbacks: 0,
        upgradeAtMs: 0,
      })
    }
    this.dialWhatIsMissing()
  }

  /** The server that answered at the address when it was last dialled; undefined while none has. */
  serverAt(address: string): string | undefined {
    return this.targets.get(address)?.serverId || undefined
  }

  /** A link is gone: its addresses are dialled again, from the shortest pause if it had been stable. */
  linkDown(remote: RemoteFacts, livedMs: number, way: number): void {
    for (const target of this.targets.values()) {
      if (target.serverId !== remote.serverId && !leadsTo(target.address, remote)) continue
      if (livedMs >= STABLE_LINK_MS) target.attempts = 0
      // Back off, so that a flapping transport does not keep replacing a working link.
      if (this.host.way(target.address) === way) this.setBack(target, livedMs >= UPGRADE_MAX_MS)
      if (target.timer === undefined && !target.dialling) this.retryLater(target)
    }
  }

  /** Forgets all pauses, such as after a cut is healed. */
  retryNow(): void {
    for (const target of this.targets.values()) {
      target.timer?.cancel()
      target.timer = undefined
      target.attempts = 0
      target.upgradeAtMs = 0
    }
    this.dialWhatIsMissing()
  }

  stop(): void {
    this.stopped = true
    this.upgrades?.cancel()
    for (const target of this.targets.values()) target.timer?.cancel()
    this.targets.clear()
  }

  private dialWhatIsMissing(): void {
    for (const target of this.targets.values()) {
      if (this.stopped) return
      if (this.diallingBy(target) >= MAX_PARALLEL_DIALS) continue
      if (target.dialling || target.self || target.timer !== undefined) continue
      const need = this.host.need(target.serverId, target.address)
      if (need === 'link' || (need === 'better-link' && this.mayUpgrade(target))) this.dial(target)
    }
  }

  private mayUpgrade(target: Target): boolean {
    const restMs = target.upgradeAtMs - this.host.clock.monotonicMs()
    if (restMs > 0) this.upgrades ??= this.host.scheduler.after(restMs, () => this.lookForUpgrades())
    return restMs <= 0
  }

  /** Handles the single upgrade timer that all targets share. */
  private lookForUpgrades(): void {
    this.upgrades = undefined
    this.dialWhatIsMissing()
  }

  /** Backs off upgrades to the target's transport after a failure, or resets the backoff if `isOver`. */
  private setBack(target: Target, isOver: boolean): void {
    target.setbacks = isOver ? 0 : target.setbacks + 1
    const pauseMs = Math.min(UPGRADE_MAX_MS, UPGRADE_MIN_MS * 2 ** Math.min(target.setbacks - 1, 30))
    target.upgradeAtMs = isOver ? 0 : this.host.clock.monotonicMs() + pauseMs
  }

  private dial(target: Target): void {
    target.dialling = true
    this.count(target, 1)
    this.host.dial(target.address).then(
      (outcome) => this.dialled(target, outcome),
      () => this.dialled(target, { kind: 'failed' }),
    )
  }

  private diallingBy({ address }: Target): number {
    return this.dialling.get(this.host.way(address)) ?? 0
  }

  private count(target: Target, change: number): void {
    this.dialling.set(this.host.way(target.address), this.diallingBy(target) + change)
  }

  private dialled(target: Target, outcome: DialOutcome): void {
    this.count(target, -1)
    target.dialling = false
    if (this.stopped) return
    if (this.targets.get(target.address) === target) this.note(target, outcome)
    this.dialWhatIsMissing()
  }

  private note(target: Target, outcome: DialOutcome): void {
    if (outcome.kind !== 'failed' && outcome.serverId !== '') target.serverId = outcome.serverId
    const need = this.host.need(target.serverId, target.address)
    if (outcome.kind === 'refused' && outcome.reason === 'self') target.self = true
    // There is a link (this one, or the one this was a duplicate of); `linkDown` is called when it is gone.
    else if (need === 'none') return
    else if (need === 'better-link') this.setBack(target, false)
    else if (isLasting(outcome)) this.wait(target, REFUSED_RETRY_MS)
    else this.retryLater(target)
  }

  private retryLater(target: Target): void {
    this.wait(target, backoffMs(target.attempts))
    target.attempts += 1
  }

  private wait(target: Target, pauseMs: number): void {
    if (this.stopped) return
    target.timer?.cancel()
    target.timer = this.host.scheduler.after(pauseMs * (0.5 + 0.5 * this.host.random.uniform()), () => {
      target.timer = undefined
      this.dialWhatIsMissing()
    })
  }
}

/** Doubles from the minimum to the maximum; jitter comes on top. */
export function backoffMs(attempts: number): number {
  return Math.min(RECONNECT_MAX_MS, RECONNECT_MIN_MS * 2 ** Math.min(attempts, 30))
}

/** Whether the outcome will persist until an operator intervenes. */
function isLasting(outcome: DialOutcome): boolean {
  if (outcome.kind !== 'refused') return outcome.kind === 'failed' && outcome.isLasting === true
  const { reason } = outcome
  return (
    reason === 'wrong-secret' ||
    reason === 'wrong-cluster' ||
    reason === 'unsupported-version' ||
    reason === 'retired' ||
    reason === 'other-restore'
  )
}
