import { READ_LEVELS, type ReadLevel } from '../../base/model/consistency.js'
import {
  AbortedError,
  InvalidArgumentError,
  NotRunningError,
  OverloadedError,
  ReadLevelNotReachedError,
} from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { armLimit } from '../../base/util/deadline.js'
import type { LevelRead, LevelReads } from '../../mesh/gossip/core/level-reads.js'
import type { Partition } from '../../state/partition/partition.js'

/** How fresh a read must be, and how long to wait for that. */
export interface ReadOptions {
  /**
   * Which writes the read must include:
   * - LOCAL: those that this server has now.
   * - QUORUM: every write that was durable on a majority of the known servers when the call was made.
   * - STRONG: every write that was durable on any known server when the call was made.
   */
  readonly level: ReadLevel
  /** How long to wait, in milliseconds; default 5,000. */
  readonly timeoutMs?: number
  /** Ends the wait; the call rejects with AbortedError. */
  readonly signal?: AbortSignal
}

/** A read as the node performs it. With `from`, it catches up with that one server. */
export type FreshRead = ReadOptions & Pick<LevelRead, 'from'>

export const DEFAULT_READ_TIMEOUT_MS = 5_000
/** Reads at a level that may wait at once. */
export const MAX_WAITING_READS = 65_536

/** @throws InvalidArgumentError */
export function checkReadOptions(options: ReadOptions): void {
  requireKnownOptions('read', options, { level: true, timeoutMs: true, signal: true })
  const { level, timeoutMs = 0 } = options
  if (!READ_LEVELS.includes(level))
    throw new InvalidArgumentError(`read: no level ${String(level)}; ${READ_LEVELS.join(', ')}`)
  if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0))
    throw new InvalidArgumentError('read: timeoutMs of 0 or more')
}

interface Waiting {
  readonly fail: (error: Error) => void
}

/** Drives reads at a consistency level, adding promises, timeouts and cancellation to the pure core. */
export class FreshReads {
  /** A read is removed when it ends. Beyond `MAX_WAITING_READS`, calls are refused. */
  private readonly waiting = new Set<Waiting>()

  constructor(
    private readonly reads: LevelReads,
    private readonly scheduler: Scheduler,
  ) {}

  /**
   * Calls `take` synchronously once the state is fresh enough, because a turn later it may no longer be. Rejects
   * with ReadLevelNotReachedError, AbortedError, OverloadedError or NotRunningError.
   */
  read<Value>(
    partition: Partition,
    { from, level, timeoutMs = DEFAULT_READ_TIMEOUT_MS, signal }: FreshRead,
    take: () => Value,
  ): Promise<Value> {
    if (signal?.aborted) return Promise.reject(new AbortedError('read aborted'))
    if (level === 'LOCAL') return Promise.resolve(take())
    if (this.waiting.size >= MAX_WAITING_READS)
      return Promise.reject(new OverloadedError(`${MAX_WAITING_READS} reads wait for a consistency level`))
    return this.wait({ from, level, partition }, timeoutMs, signal, take)
  }

  /** The state, the membership or the readiness has changed. That also concerns the reads that joins and retirements begin. */
  check(): void {
    this.reads.check()
  }

  stop(): void {
    for (const { fail } of this.waiting) fail(new NotRunningError('the node stopped during a read'))
  }

  private wait<Value>(
    { from, level, partition }: Omit<LevelRead, 'ready'>,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    take: () => Value,
  ): Promise<Value> {
    return new Promise((resolve, reject) => {
      const end = () => {
        this.waiting.delete(waiting)
        disarm()
      }
      const read: LevelRead = {
        partition,
        level,
        from,
        ready: () => {
          end()
          resolve(take())
        },
      }
      const waiting: Waiting = {
        fail: (error) => {
          end()
          this.reads.cancel(read)
          reject(error)
        },
      }
      const disarm = armLimit(this.scheduler, { timeoutMs, signal }, (why) => {
        if (why === 'aborted') return waiting.fail(new AbortedError('read aborted'))
        const { answered, needed } = this.reads.progress(read)
        const reason = `within ${timeoutMs} ms${from === undefined ? '' : ` (the server asked was ${from})`}`
        waiting.fail(new ReadLevelNotReachedError({ level, answered, needed, reason }))
      })
      this.waiting.add(waiting)
      this.reads.begin(read)
    })
  }
}
