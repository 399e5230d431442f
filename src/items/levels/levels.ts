import type { ConsistencyLevel } from '../../base/model/consistency.js'
import {
  AbortedError,
  LevelNotReachedError,
  NotRunningError,
  OverloadedError,
} from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { armLimit } from '../../base/util/deadline.js'
import type { Milestone, WritePosition } from '../../durable/commit/write-group.js'
import type { Acknowledgements } from '../../mesh/gossip/core/acknowledgements.js'
import { type Admission, type LastingServers, Quorum } from '../../mesh/gossip/core/quorum.js'
import { type QueuedWaiter, WaiterQueue } from './waiter-queue.js'

/** How long to wait for a consistency level. */
export interface ReachOptions {
  /** How long to wait, in milliseconds; default 5,000. */
  readonly timeoutMs?: number
  /** Ends the wait; the call rejects with AbortedError. The write remains. */
  readonly signal?: AbortSignal
}

export const DEFAULT_REACH_TIMEOUT_MS = 5_000
/** Callers that may wait for a level at once. */
export const MAX_LEVEL_WAITERS = 65_536

/** The levels that depend on other servers. 'ANY' means one other server, and is used by a node about to leave. */
export type AwaitedLevel = Exclude<ConsistencyLevel, 'LOCAL' | 'EVENTUAL'> | 'ANY'

interface Waiter extends QueuedWaiter {
  readonly level: AwaitedLevel
  position: WritePosition | undefined
  /** Its queue, once its position is known. */
  line: Line | undefined
  number: number
  isDone: boolean
  readonly resolve: () => void
  readonly reject: (error: Error) => void
  disarm: () => void
}

/** The callers waiting for one replica's writes in one partition to reach one level. */
interface Line extends Pick<WritePosition, 'partition' | 'replica'> {
  readonly level: AwaitedLevel
  readonly queue: WaiterQueue<Waiter>
}

/**
 * Waits until enough servers' journals hold a write. The cost of an acknowledgement depends on how many waiters it
 * releases, not on how many are waiting.
 */
export class LevelWaiters {
  /** A waiter is removed when its level is reached or its time is up. Beyond `MAX_LEVEL_WAITERS`, calls are refused. */
  private readonly waiters = new Set<Waiter>()
  /** The queues of those waiters, each removed with its last waiter. */
  private readonly lines = new Map<string, Line>()

  constructor(
    private readonly serverId: string,
    private readonly acknowledgements: Acknowledgements,
    /** All servers that host the partition now, this one included, whether alive or not. */
    private readonly knownServers: (partition?: string) => readonly string[],
    private readonly scheduler: Scheduler,
    /** Until this server has met its mesh it cannot know how many servers a majority takes. */
    private readonly isReady: () => boolean,
    private readonly admissionOf: (server: string) => Admission = () => 'admitted',
    private readonly lasting?: LastingServers,
  ) {}

  /** Resolves when the write reaches `level`. `numbered` yields its position once it has a sequence number. */
  reach(numbered: Milestone<WritePosition>, level: AwaitedLevel, options: ReachOptions): Promise<void> {
    if (this.waiters.size >= MAX_LEVEL_WAITERS) {
      return Promise.reject(new OverloadedError(`${MAX_LEVEL_WAITERS} callers wait for a consistency level`))
    }
    const { signal, timeoutMs = DEFAULT_REACH_TIMEOUT_MS } = options
    if (signal?.aborted) return Promise.reject(aborted(level))
    // The wait must be cancellable to avoid a leak: a write may stay unnumbered for weeks, while callers time out in
    // seconds.
    const { leave, reached } = numbered.waitUntilLeft()
    return new Promise((resolve, reject) => {
      const settle = (finish: () => void) => {
        if (!this.waiters.delete(waiter)) return
        waiter.isDone = true
        waiter.line?.queue.hasDone()
        leave()
        waiter.disarm()
        finish()
      }
      const waiter: Waiter = {
        level,
        position: undefined,
        line: undefined,
        number: 0,
        isDone: false,
        resolve: () => settle(resolve),
        reject: (error) => settle(() => reject(error)),
        disarm: () => undefined,
      }
      this.waiters.add(waiter)
      waiter.disarm = armLimit(this.scheduler, { timeoutMs, signal }, (why) =>
        waiter.reject(
          why === 'aborted' ? aborted(level) : this.notReached(waiter, `not within ${timeoutMs} ms`),
        ),
      )
      reached.then((position) => this.standInLine(waiter, position), waiter.reject)
    })
  }

  /** Acknowledgements or the membership have changed. */
  check(): void {
    if (!this.isReady()) return
    for (const [key, line] of this.lines) {
      for (const waiter of line.queue.takeUpTo(this.reachedUpTo(line))) {
        waiter.line = undefined
        waiter.resolve()
      }
      if (line.queue.isEmpty) this.lines.delete(key)
    }
  }

  stop(): void {
    for (const waiter of [...this.waiters]) {
      waiter.reject(new NotRunningError('the node stopped while waiting for a consistency level'))
    }
  }

  private standInLine(waiter: Waiter, position: WritePosition): void {
    if (waiter.isDone) return
    const { level } = waiter
    const { partition, replica, number } = position
    waiter.position = position
    waiter.number = number
    if (this.isReady() && this.reachedUpTo({ level, partition, replica }) >= number) {
      waiter.resolve()
      return
    }
    const key = `${level}\n${partition}\n${replica}`
    const line = this.lines.get(key) ?? { level, partition, replica, queue: new WaiterQueue<Waiter>() }
    this.lines.set(key, line)
    line.queue.add(waiter)
    waiter.line = line
  }

  /** The highest number that has reached the level. */
  private reachedUpTo({ level, partition, replica }: Omit<Line, 'queue'>): number {
    const known = this.knownServers(partition)
    const others = known
      .filter((server) => server !== this.serverId)
      .map((server) => ({ server, number: this.acknowledgements.get(server, partition, replica) }))
    if (level === 'ANY') return Math.max(0, ...others.map(({ number }) => number))
    if (level === 'STRONG') return Math.min(...others.map(({ number }) => number))
    const own = { server: this.serverId, number: Number.POSITIVE_INFINITY }
    return new Quorum(known, this.admissionOf, this.lasting).heldUpTo([own, ...others])
  }

  private needed(level: AwaitedLevel, partition?: string): number {
    if (level === 'ANY') return 2
    const known = this.knownServers(partition)
    const needed = level === 'STRONG' ? known.length : new Quorum(known, this.admissionOf).size
    return this.isReady() ? needed : Math.max(2, needed)
  }

  private count(position: WritePosition | undefined): number {
    if (!position) return 1
    const { partition, replica, number } = position
    return 1 + this.acknowledgements.count(this.others(partition), partition, replica, number)
  }

  private others(partition: string): string[] {
    return this.knownServers(partition).filter((server) => server !== this.serverId)
  }

  private notReached({ level, position }: Waiter, reason: string): LevelNotReachedError {
    const reached = this.count(position)
    const needed = this.needed(level, position?.partition)
    const lacksLasting =
      level === 'QUORUM' &&
      reached >= needed &&
      this.knownServers().some((server) => this.lasting?.isDisposable(server))
    return new LevelNotReachedError({
      level,
      reached,
      needed,
      reason: lacksLasting ? `${reason}; a majority of the lasting servers must be among them` : reason,
    })
  }
}

function aborted(level: AwaitedLevel): AbortedError {
  return new AbortedError(`wait for ${level} aborted; the operation is not undone`)
}
