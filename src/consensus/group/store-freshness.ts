import { SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { nextPoll } from '../../base/util/polls.js'
import { GROUP_PREFIX } from '../kv/group-keys.js'
import type { RaftDisk } from './raft-disk.js'
import type { StrongKeys } from './strong-keys.js'

const RETRY_MS = 250

export interface StoreFreshnessOptions {
  readonly store: Pick<StrongKeys, 'barrier' | 'revision' | 'watch'>
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  /** How long after the start a majority that is running has certainly answered. */
  readonly patienceMs: number
  readonly disk: Pick<RaftDisk, 'group' | 'hardStateRecord' | 'isFilling'>
  /** Resolves when the record, and all that was journalled before it, is durable. */
  readonly journal: (record: Uint8Array) => Promise<void>
  /** Whether other servers may have written to strong keys of which this one has no copy yet. */
  readonly expectsData: () => boolean
}

/**
 * Knows whether this server's copy of the strong keys has caught up since the start (invariant RAFT-24).
 *
 * A restarted server reads the copy in its journal, which may be weeks old. Whatever cannot be taken back waits for
 * `isCurrent`. Whatever has to work without a majority waits only while `isAwaited`.
 */
export class StoreFreshness {
  /** Whether a read barrier has passed since the copy was loaded or has last gone back. A later partition does not clear this. */
  isCurrent = false
  private readonly hadCopy: boolean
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

  /** Whether machines and logins should still wait, since they would go by outdated or missing definitions. */
  get isAwaited(): boolean {
    return !this.isCurrent && this.restOfPatienceMs > 0 && (this.hadCopy || this.options.expectsData())
  }

  /** Whether the copy has been current, in this run or an earlier one. Otherwise it may lack what this server has shown before. */
  get hasBeenCurrent(): boolean {
    return this.isCurrent || !this.options.disk.isFilling
  }

  /** Resolves when no crash can take the copy back behind its present state, or the journal has refused that. */
  async secure(): Promise<void> {
    const { disk, journal, logger } = this.options
    if (!this.hasGroup) return
    if (this.isCurrent) disk.isFilling = false
    try {
      await journal(disk.hardStateRecord())
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      logger.debug({ error }, 'a crash may take back the latest changes of the copy of the strong keys')
    }
  }

  /** A new server joins the group only after its first load, which may take longer than the whole wait. */
  joining(): void {
    const { environment, patienceMs } = this.options
    if (!this.hadCopy && !this.isCurrent) this.patienceEndMs = environment.clock.monotonicMs() + patienceMs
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

  /** False while there is nobody to ask, which in a mesh without a founder is for ever. */
  private get hasGroup(): boolean {
    return this.options.disk.group.groupId !== ''
  }

  private ask(): void {
    if (this.state !== 'running') return
    const { disk, logger, store } = this.options
    // A move of the keys, or a snapshot from a backend, begins a new copy that continues the current one.
    if (this.isCurrent && disk.isFilling) void this.secure()
    if (this.isCurrent || this.isAsking) return
    this.retry?.cancel()
    if (!this.hasGroup) {
      this.askLater()
      return
    }
    this.isAsking = true
    store.barrier().then(
      () => {
        this.isAsking = false
        this.confirmedRevision = Math.max(1, store.revision)
        this.patienceEndMs = Number.NEGATIVE_INFINITY
        if (this.state !== 'running') return
        this.set(true)
        if (disk.isFilling) void this.secure()
      },
      (error: unknown) => {
        this.isAsking = false
        logger.debug({ error }, 'the copy of the strong keys is not confirmed yet')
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
