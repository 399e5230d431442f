import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { nextPoll } from '../../base/util/polls.js'
import { GROUP_PREFIX } from '../kv/group-keys.js'
import type { StrongStore } from './strong-store.js'

const RETRY_MS = 250

export interface StoreFreshnessOptions {
  readonly store: Pick<StrongStore, 'barrier' | 'revision' | 'watch'>
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  /** How long after the start a majority that is running has certainly answered. */
  readonly patienceMs: number
  /** False while there is nobody to ask, which in a mesh without a founder is for ever. */
  readonly hasGroup: () => boolean
}

/**
 * Knows whether this server's copy of the strong store has caught up since the start (invariant RAFT-24).
 *
 * A restarted server reads the copy in its journal, which may be weeks old. Whatever cannot be taken back waits for
 * `isCurrent`. Whatever has to work without a majority waits only while `isAwaited`.
 */
export class StoreFreshness {
  /** Whether a read barrier has passed since the copy was loaded or has last gone back. A later partition does not clear this. */
  isCurrent = false
  /** False on a new disk, where the copy passes through all earlier states as it catches up. */
  readonly hadCopy: boolean
  /** It is at least 1, so that an emptied store always counts as having gone back. */
  private confirmedRevision = 1
  private patienceEndMs: number
  /** One for each part of the node that follows `isCurrent`. */
  private readonly listeners: (() => void)[] = []
  private isAsking = false
  private retry: Timer | undefined
  private state: 'new' | 'running' | 'stopped' = 'new'

  constructor(private readonly options: StoreFreshnessOptions) {
    const { environment, patienceMs, store } = options
    this.patienceEndMs = environment.clock.monotonicMs() + patienceMs
    this.hadCopy = store.revision > 0
    store.watch(GROUP_PREFIX, ({ kind, revision }) => {
      if (kind === 'reset' && revision < this.confirmedRevision) this.set(false)
      this.ask()
    })
  }

  /** What is left of the one brief wait after the start. */
  get restOfPatienceMs(): number {
    return Math.max(0, this.patienceEndMs - this.options.environment.clock.monotonicMs())
  }

  /** Whether machines and logins should still wait. A new server has nothing outdated that they could act on. */
  get isAwaited(): boolean {
    return !this.isCurrent && this.hadCopy && this.restOfPatienceMs > 0
  }

  start(): void {
    if (this.state === 'new') this.state = 'running'
    this.ask()
  }

  stop(): void {
    this.state = 'stopped'
    this.retry?.cancel()
  }

  /** Calls the listener whenever `isCurrent` has changed. */
  listen(listener: () => void): void {
    this.listeners.push(listener)
  }

  private ask(): void {
    if (this.state !== 'running' || this.isCurrent || this.isAsking) return
    const { hasGroup, logger, store } = this.options
    this.retry?.cancel()
    if (!hasGroup()) {
      this.askLater()
      return
    }
    this.isAsking = true
    store.barrier().then(
      () => {
        this.isAsking = false
        this.confirmedRevision = Math.max(1, store.revision)
        this.patienceEndMs = Number.NEGATIVE_INFINITY
        if (this.state === 'running') this.set(true)
      },
      (error: unknown) => {
        this.isAsking = false
        logger.debug({ error }, 'the copy of the strong store is not confirmed yet')
        this.askLater()
      },
    )
  }

  private askLater(): void {
    if (this.state === 'running')
      this.retry = nextPoll(this.options.environment.scheduler, RETRY_MS, () => this.ask())
  }

  private set(isCurrent: boolean): void {
    if (isCurrent === this.isCurrent) return
    this.isCurrent = isCurrent
    for (const listener of this.listeners) listener()
  }
}
