import { DiskFullError, JournalFailedError, OverloadedError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { nextPoll } from '../../base/util/polls.js'
import { DISK_LIMITS, type DiskCondition, DiskHealth, LOOK_MS, type WatchedJournal } from './disk-health.js'

const MEASURE_EVERY_MS = 2_000
const COMPARE_EVERY_MS = 1_000
const TOUCH_EVERY_MS = 1_000
const MIB = 1024 * 1024

/** It has the code of its base class, which programs and clients take for a reason to try again. */
export class DiskStalledError extends OverloadedError {}

/** Whether the journal will take the write once the disk has space or answers. */
export function isPassingDiskFault(error: unknown): boolean {
  return error instanceof DiskFullError || error instanceof DiskStalledError
}

export function isDiskFault(error: unknown): boolean {
  return isPassingDiskFault(error) || error instanceof JournalFailedError
}

export interface DiskWatchOptions {
  readonly environment: Pick<Environment, 'clock' | 'disk' | 'scheduler'>
  readonly logger: Logger
  /** A memory-only server has none, and its disk is always well. */
  readonly dataDir: string | undefined
  journal(): WatchedJournal
  /** Why the journal refuses writes, if it does. */
  journalError(): Error | undefined
  /** Has the journal write a record that changes nothing. */
  touchJournal(): void
  /** Resolves to whether some peer has promptly made a write durable. It never rejects. */
  peerSyncs(): Promise<boolean>
}

interface Wait {
  readonly obstacle: () => Error | undefined
  readonly reject: (error: Error) => void
}

/** Drives `DiskHealth`, logs its changes, and ends the waits for a disk that will not answer. */
export class DiskWatch {
  readonly health: DiskHealth
  /** Set when the node begins to stop, which is before its last saves. */
  isStopping = false
  /** One for each part of the node that acts on the judgement. */
  private readonly listeners: (() => void)[] = []
  /** Each is removed when its work settles or is given up. Their callers bound their number. */
  private readonly waits = new Set<Wait>()
  private timer: Timer | undefined
  private looks = 0
  private looksInStop = 0
  private measuring: Promise<void> | undefined
  private mayCompareAtLook = 0
  private logged: { condition: DiskCondition; isAside: boolean } = { condition: 'well', isAside: false }

  constructor(private readonly options: DiskWatchOptions) {
    this.health = new DiskHealth(options.journal)
  }

  start(): void {
    if (this.options.dataDir !== undefined) this.lookLater()
  }

  stop(): void {
    this.timer?.cancel()
  }

  afterEachLook(listener: () => void): void {
    this.listeners.push(listener)
  }

  /** What is wrong with the disk, as a clause. A write that is merely late counts, so that nothing else is blamed for its delay. */
  get problem(): string | undefined {
    const { condition, isAside, isSlow, pending, space } = this.health
    const disk = 'the disk of this server'
    if (condition === 'full') return `${disk} is full`
    if (condition === 'failed') return `${disk} has reported an error`
    if (pending && (condition === 'hung' || (pending.waitedMs >= DISK_LIMITS.slowMs && !pending.isLoopBusy)))
      return `${disk} has not answered for ${Math.floor(pending.waitedMs / 1_000)} s`
    if (isAside) return `${disk} could not be written a moment ago`
    if (isSlow) return `${disk} needs over a second for a sync`
    return condition === 'low' ? `${disk} has only ${Math.floor(space!.freeBytes / MIB)} MiB free` : undefined
  }

  /** The error of a call that the disk has failed. */
  error(): Error {
    return (
      this.options.journalError() ?? new DiskStalledError(`${this.problem}; try again, or use another server`)
    )
  }

  get isAside(): boolean {
    return this.health.isAside
  }

  /** @throws DiskFullError, JournalFailedError, OverloadedError while the server has stepped aside */
  requireNotAside(): void {
    if (this.health.isAside) throw this.error()
  }

  /** @throws as `requireNotAside`, but not once the disk works again */
  requireNotStuck(): void {
    if (this.health.isStuck) throw this.error()
  }

  /** Waits for work that needs the disk, and rejects as `requireNotStuck` throws. The work itself goes on. */
  unlessStuck<Result>(work: Promise<Result>): Promise<Result> {
    return this.waitFor(work, () => (this.health.isStuck ? this.error() : undefined))
  }

  /** Waits for work that needs the disk, or rejects with the first `obstacle` that is found while a write is pending. */
  waitFor<Result>(work: Promise<Result>, obstacle: Wait['obstacle']): Promise<Result> {
    return new Promise((resolve, reject) => {
      const wait = { obstacle, reject }
      this.waits.add(wait)
      const settle =
        <Value>(end: (value: Value) => void) =>
        (value: Value) => {
          this.waits.delete(wait)
          end(value)
        }
      work.then(settle(resolve), settle(reject))
    })
  }

  /** Measures the free space. A call that hangs keeps one of the few threads of Node.js, so there is never a second. */
  measureSpace(): Promise<void> {
    const { dataDir, environment } = this.options
    if (dataDir === undefined || !environment.disk.space || this.health.waitedMs > 0) return Promise.resolve()
    this.measuring ??= environment.disk.space(dataDir).then((space) => {
      this.measuring = undefined
      this.health.measured(space)
    })
    return this.measuring
  }

  private lookLater(): void {
    const { clock, scheduler } = this.options.environment
    const lateFromMs = clock.monotonicMs() + 2 * LOOK_MS
    this.timer = nextPoll(scheduler, LOOK_MS, () => {
      this.lookLater()
      this.look(clock.monotonicMs() >= lateFromMs)
    })
  }

  private look(isLate: boolean): void {
    const { health } = this
    health.look({ isLate, isStopping: this.isStopping })
    if (this.looks++ % (MEASURE_EVERY_MS / LOOK_MS) === 0) void this.measureSpace()
    this.compareWithPeers()
    if (this.isStopping) this.keepJournalBusy()
    this.logChange()
    for (const listener of this.listeners) listener()
    if (health.waitedMs === 0 && !health.isStuck) return
    for (const wait of this.waits) {
      const error = wait.obstacle()
      if (!error) continue
      this.waits.delete(wait)
      wait.reject(error)
    }
  }

  private compareWithPeers(): void {
    const write = this.health.toCompare
    if (!write || this.looks < this.mayCompareAtLook) return
    this.mayCompareAtLook = this.looks + COMPARE_EVERY_MS / LOOK_MS
    void this.options.peerSyncs().then((hasSynced) => hasSynced && this.health.outpaced(write))
  }

  /** A stop may hang in another file while the journal has nothing to write. */
  private keepJournalBusy(): void {
    const isDue = ++this.looksInStop % (TOUCH_EVERY_MS / LOOK_MS) === 0
    if (isDue && !this.options.journal().isWriting) this.options.touchJournal()
  }

  private logChange(): void {
    const { logger } = this.options
    const { condition, isAside } = this.health
    const before = this.logged
    if (condition === before.condition && isAside === before.isAside) return
    this.logged = { condition, isAside }
    const fields = { disk: condition }
    if (isAside && !before.isAside)
      logger.error(fields, `${this.problem}, so the server steps aside and refuses logins and moves`)
    if (isAside) return
    if (before.isAside)
      logger.info(fields, 'the disk of this server works again, so it admits logins and moves')
    else if (condition === 'well') logger.info(fields, 'the disk of this server is well again')
    // The journal has logged its own errors.
    if (condition !== 'well' && !this.options.journalError()) logger.warn(fields, this.problem!)
  }
}
