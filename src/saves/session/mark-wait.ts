import { AbortedError } from '../../base/model/errors.js'
import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import { DISK_LIMITS } from '../../durable/health/disk-health.js'
import type { CheckedSaveOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import type { StandIns } from './stand-ins.js'

interface WaitingSession {
  readonly key: string
  readonly isOpening: boolean
  readonly options: Pick<CheckedSaveOptions, 'signal' | 'timeoutMs'>
  readonly standIns: StandIns
}

/** Lets a session's saves wait until the journal holds their marks, for as long as that is of any use. */
export class MarkWait {
  /** The monotonic time at which the session's login has used up its timeout. */
  loginUntilMs = Number.POSITIVE_INFINITY
  private waiting = 0

  constructor(
    private readonly parts: Pick<SaveParts, 'disk' | 'host'>,
    private readonly session: WaitingSession,
  ) {}

  /** What is wrong with the disk, if a save is waiting for it. */
  get problem(): string | undefined {
    return this.waiting > 0 ? this.parts.disk.problem : undefined
  }

  /** @throws DiskFullError, JournalFailedError, OverloadedError; AbortedError in a login */
  async until(mark: MarkFacts, durable: Promise<void>): Promise<void> {
    // A mark that nobody waits for any more is still the best one for later stand-ins.
    const noted = durable.then(() => this.session.standIns.markDurable(mark))
    this.waiting += 1
    try {
      await this.parts.disk.waitFor(noted, () => this.obstacle())
    } finally {
      this.waiting -= 1
    }
  }

  private obstacle(): Error | undefined {
    const { disk } = this.parts
    const { isOpening, key, options, standIns } = this.session
    if (isOpening && options.signal?.aborted)
      return new AbortedError(`opening the save of ${key} was aborted`)
    return disk.health.isStuck || standIns.areDue || (isOpening && this.isLoginLate)
      ? disk.error()
      : undefined
  }

  /** A login that has spent its time elsewhere may still wait for a disk that makes progress, unless another server's would be faster. */
  private get isLoginLate(): boolean {
    const { disk, host } = this.parts
    const { hungMs, slowMs } = DISK_LIMITS
    const patienceMs = Math.min(hungMs, Math.max(slowMs, this.session.options.timeoutMs - slowMs))
    const isHopeless = disk.health.waitedMs >= patienceMs || disk.health.isSlowerThanPeers
    return isHopeless && host.environment.clock.monotonicMs() >= this.loginUntilMs
  }
}
