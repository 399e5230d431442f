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

/** Dials at the same time, by each way; the others wait their turn. A dial over the swarm may take long. */
const MAX_PARALLEL_DIALS = 8

/** How one dial ended. `serverId`: who answered there, when known. */
export type DialOutcome =
  | { readonly kind: 'linked'; readonly serverId: string }
  | { readonly kind: 'refused'; readonly reason: RefusalReason; readonly serverId: string }
  /** `isLasting`: only an operator can change it. */
  | { readonly kind: 'failed'; readonly isLasting?: boolean }

/** Why an address is to be dialled: 'better-link': there is a link to its server, by a worse way. */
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
  /** Dials and links in a row that have failed although this way is the better one. */
  setbacks: number
  /** Monotonic; before it, this way is not tried while there is a link by another one. */
  upgradeAtMs: number
}

/** What the dialler asks of the manager. */
export interface DiallerHost {
  readonly scheduler: Scheduler
  readonly random: RandomSource
  readonly clock: Clock
  dial(address: string): Promise<DialOutcome>
  /** Place of the way that leads to the address. */
  way(address: string): number
  /** `serverId`: who answered at the address last, or ''. */
  need(serverId: string, address: string): DialNeed
}

/** Keeps dialling a set of addresses until each leads to a link, with growing, jittered pauses. */
export class Dialler {
  private readonly targets = new Map<string, Target>()
  /** By way: how many dials are going on. */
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
      // A way that loses its links again and again is not to replace another one each time.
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

  /** One timer for all: the next one that is due looks at each. */
  private lookForUpgrades(): void {
    this.upgrades = undefined
    this.dialWhatIsMissing()
  }

  /** Its way has failed, or has lost a link. */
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

/** Only an operator can change it. */
function isLasting(outcome: DialOutcome): boolean {
  if (outcome.kind !== 'refused') return outcome.kind === 'failed' && outcome.isLasting === true
  const { reason } = outcome
  return (
    reason === 'wrong-secret' ||
    reason === 'wrong-cluster' ||
    reason === 'unsupported-version' ||
    reason === 'retired'
  )
}
