import { JOURNAL_START, type JournalPosition } from '../../base/model/brand.js'
import {
  DirectoryInUseError,
  DiskFullError,
  InvalidArgumentError,
  JournalFailedError,
  NotRunningError,
  type SiloMeshError,
} from '../../base/model/errors.js'
import type { DiskLock, Environment } from '../../base/ports/environment.js'
import { DurabilityWaiters } from './durability-waiters.js'
import { FLAG_CLEAN_STOP } from './frame.js'
import { FullDiskRetry } from './full-disk-retry.js'
import { FrameBuilderPool, Group } from './group.js'
import { GroupQueue } from './group-queue.js'
import { HEADER_BYTES, newMark } from './header.js'
import type { Journal, JournalEvents, JournalStatus, SnapshotWriter } from './journal.js'
import { closeQuietly, SegmentFile } from './segment-file.js'
import { DiskSnapshotWriter } from './snapshot-writer.js'

/** So much is worth a write of its own, and a server that catches up must not wait for beats. */
const MAX_LAZY_BYTES = 64 * 1024

/** The state that `openJournal` passes to the journal. */
export interface DiskJournalParts {
  readonly environment: Pick<Environment, 'disk' | 'scheduler' | 'random'>
  readonly directory: string
  readonly lock: DiskLock
  readonly segment: SegmentFile
  readonly nextSequence: number
  readonly replayBytes: number
  readonly cleanStop: boolean
  readonly events: JournalEvents
}

/** Where a snapshot's replay begins. */
interface SegmentStart {
  readonly number: number
  readonly firstSequence: number
}

/** A pending request to start a new segment after a position, with the callbacks of its promise. */
interface Rotation {
  readonly afterPosition: JournalPosition
  readonly resolve: (start: SegmentStart) => void
  readonly reject: (error: SiloMeshError) => void
  started: boolean
}

/**
 * The on-disk journal. A single loop performs all segment writes, one at a time: the next group, or a rotation once
 * its position is reached. All other methods only queue work for that loop.
 */
export class DiskJournal implements Journal {
  readonly #parts: DiskJournalParts
  readonly #queue = new GroupQueue()
  readonly #waiters = new DurabilityWaiters()
  readonly #retry: FullDiskRetry
  #segment: SegmentFile
  #sequence: number
  #replayBytes: number
  /** The part of `#replayBytes` that the open snapshot will replace. */
  #replacedBytes = 0
  #endsCleanly: boolean
  #durable = JOURNAL_START
  /** The records after this position were appended lazily, and begin no write. */
  #due = JOURNAL_START
  #full: DiskFullError | undefined
  #failure: JournalFailedError | undefined
  #loop: Promise<void> | undefined
  #loopScheduled = false
  /**
   * Set permanently once the journal is closed or its disk has failed. Groups that are still pending are not
   * written.
   */
  #stopped = false
  #rotation: Rotation | undefined
  #snapshotOpen = false
  #opening: Promise<SnapshotWriter> | undefined
  #snapshot: DiskSnapshotWriter | undefined
  #closing: Promise<void> | undefined
  /** Set while a closing journal writes its last marker and releases its files. */
  #isFinishing = false

  constructor(parts: DiskJournalParts) {
    this.#parts = parts
    this.#segment = parts.segment
    this.#sequence = parts.nextSequence
    this.#replayBytes = parts.replayBytes
    this.#endsCleanly = parts.cleanStop
    this.#retry = new FullDiskRetry(
      parts.environment.scheduler,
      (error) => this.#becomeFull(error),
      () => this.#becomeOk(),
    )
  }

  get status(): JournalStatus {
    if (this.#failure !== undefined) return 'failed'
    return this.#full === undefined ? 'ok' : 'full'
  }

  get appended(): JournalPosition {
    return this.#queue.appended
  }

  get durable(): JournalPosition {
    return this.#durable
  }

  get isWriting(): boolean {
    return this.#loop !== undefined || this.#isFinishing
  }

  get pendingBytes(): number {
    return this.#queue.bytes
  }

  get bytesSinceSnapshot(): number {
    return this.#replayBytes
  }

  append(records: readonly Uint8Array[]): JournalPosition {
    const position = this.appendLazily(records)
    this.flush()
    return position
  }

  appendLazily(records: readonly Uint8Array[]): JournalPosition {
    this.#assertUsable()
    if (records.length > 0) this.#queue.add(records)
    if (this.#queue.bytes > MAX_LAZY_BYTES) this.flush()
    return this.#queue.appended
  }

  flush(): void {
    if (this.#due === this.appended) return
    this.#due = this.appended
    this.#wake()
  }

  async whenDurable(position: JournalPosition): Promise<void> {
    if (position <= this.#durable) return
    this.#assertUsable()
    if (!(position <= this.appended))
      throw new InvalidArgumentError(`position ${position} is beyond the newest, ${this.appended}`)
    if (position > this.#due) this.flush()
    return this.#waiters.wait(position)
  }

  async beginSnapshot(): Promise<SnapshotWriter> {
    this.#assertUsable()
    if (this.#snapshotOpen) throw new InvalidArgumentError('a snapshot is being written already')
    if (this.#full !== undefined) throw this.#full
    this.#snapshotOpen = true
    this.#opening = this.#openSnapshot()
    try {
      return await this.#opening
    } catch (error) {
      this.#snapshotOpen = false
      throw error
    } finally {
      this.#opening = undefined
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#shutDown()
    return this.#closing
  }

  async #openSnapshot(): Promise<SnapshotWriter> {
    const start = await this.#rotate()
    this.#assertUsable()
    const { disk, random } = this.#parts.environment
    const snapshot = await DiskSnapshotWriter.create(disk, this.#parts.directory, {
      ...start,
      mark: newMark(random),
      whenJournalDurable: () => this.#whenAllDurable(),
      onEnd: (committed) => this.#endSnapshot(committed),
    })
    this.#snapshot = snapshot
    if (this.#closing !== undefined) await snapshot.abort()
    this.#assertUsable()
    return snapshot
  }

  /** Starts the write loop in a later turn, so that everything appended in this turn shares one write. */
  #wake(): void {
    if (this.#loopScheduled || this.#loop !== undefined) return
    this.#loopScheduled = true
    this.#parts.environment.scheduler.soon(() => {
      this.#loopScheduled = false
      this.#startLoop()
    })
  }

  #startLoop(): void {
    if (this.#stopped) return
    this.#loop ??= this.#writeAll()
      .catch((error: unknown) => this.#stopWriting(error))
      .finally(() => {
        this.#loop = undefined
        // Something may have been appended between the loop's last look and now.
        if (this.#hasWork()) this.#wake()
      })
  }

  #hasWork(): boolean {
    return !this.#stopped && (this.#durable < this.#due || this.#rotation !== undefined)
  }

  async #writeAll(): Promise<void> {
    for (;;) {
      if (this.#rotation?.afterPosition === this.#durable) {
        await this.#startSegment(this.#rotation)
        continue
      }
      const group = this.#durable < this.#due ? this.#queue.take() : undefined
      if (group === undefined) return
      await this.#writeGroup(group)
    }
  }

  async #writeGroup(group: Group): Promise<void> {
    const chunks = group.finish({ mark: this.#segment.mark, sequence: this.#sequence })
    // The group is kept and tried again while the disk is full: its records are numbered already.
    const bytes = await this.#retry.run(() => this.#segment.append(chunks))
    // Check the lock after the write: if it is still held, any process that takes the directory later will read this
    // group.
    const isHeld = this.#parts.lock.isHeld()
    if (isHeld !== true) await this.#requireHeld(isHeld)
    // Not `+= await`: a snapshot may have been committed meanwhile.
    this.#replayBytes += bytes
    this.#sequence += 1
    this.#endsCleanly = false
    this.#durable = group.endPosition
    this.#queue.done(group)
    this.#parts.events.onDurable?.(this.#durable)
    this.#waiters.resolveUpTo(this.#durable)
  }

  #rotate(): Promise<SegmentStart> {
    this.#queue.cut()
    this.flush()
    return new Promise((resolve, reject) => {
      this.#rotation = { afterPosition: this.appended, resolve, reject, started: false }
      this.#wake()
    })
  }

  async #startSegment(rotation: Rotation): Promise<void> {
    const { directory, environment, lock } = this.#parts
    const isHeld = lock.isHeld()
    if (isHeld !== true) await this.#requireHeld(isHeld)
    // A rotation cannot be abandoned once begun, because nothing may be appended to a segment whose successor exists
    // on disk.
    rotation.started = true
    const options = {
      number: this.#segment.number + 1,
      firstSequence: this.#sequence,
      mark: newMark(environment.random),
    }
    const next = await this.#retry.run(() => SegmentFile.create(environment.disk, directory, options))
    await closeQuietly(this.#segment)
    this.#segment = next
    this.#replacedBytes = this.#replayBytes
    this.#replayBytes += HEADER_BYTES
    this.#endsCleanly = false
    if (this.#rotation === rotation) this.#rotation = undefined
    rotation.resolve(options)
  }

  #becomeFull(error: DiskFullError): void {
    const before = this.status
    this.#full = error
    if (before !== 'ok') return
    this.#parts.events.onStatus?.('full', error)
    this.#rejectWaiting(error)
  }

  #becomeOk(): void {
    if (this.#full === undefined) return
    this.#full = undefined
    this.#parts.events.onStatus?.('ok', undefined)
  }

  /** Handles an error from the write loop: a disk failure, or a disk that is still full when the journal closes. */
  #stopWriting(error: unknown): void {
    this.#stopped = true
    if (!(error instanceof DiskFullError)) {
      // After a failed sync the file's contents are unknown, and a later successful sync would prove nothing.
      const message = `the journal in ${this.#parts.directory} failed: ${describe(error)}`
      this.#failure = new JournalFailedError(message, { cause: error })
      this.#parts.events.onStatus?.('failed', this.#failure)
    }
    this.#rejectWaiting(this.#failure ?? (error as DiskFullError))
  }

  #rejectWaiting(error: SiloMeshError): void {
    this.#waiters.rejectAll(error)
    this.#rotation?.reject(error)
    if (this.#rotation?.started === false) this.#rotation = undefined
  }

  /** Waits until all appended records are durable, because a snapshot must not be newer than the journal. */
  async #whenAllDurable(): Promise<void> {
    const isHeld = this.#parts.lock.isHeld()
    if (isHeld !== true) await this.#requireHeld(isHeld)
    if (this.#failure !== undefined) throw this.#failure
    if (this.#durable === this.appended) return
    if (this.#full !== undefined) throw this.#full
    this.flush()
    await this.#waiters.wait(this.appended)
  }

  /** Once another process has taken the directory, nothing is acknowledged, and no file made or replaced (invariant J5). */
  async #requireHeld(isHeld: boolean | Promise<boolean>): Promise<void> {
    if (await isHeld) return
    throw new DirectoryInUseError('another process has taken the directory while this one was frozen')
  }

  #endSnapshot(committed: boolean): void {
    if (committed) this.#replayBytes -= this.#replacedBytes
    this.#snapshotOpen = false
    this.#snapshot = undefined
  }

  async #shutDown(): Promise<void> {
    this.#retry.giveUp()
    this.flush()
    while (this.#hasWork()) {
      this.#startLoop()
      await this.#loop
    }
    this.#stopped = true
    this.#isFinishing = true
    await this.#opening?.catch(() => undefined)
    await this.#snapshot?.abort()
    await this.#markCleanStop()
    await closeQuietly(this.#segment)
    await this.#parts.lock.release()
    this.#isFinishing = false
    if (this.#durable === this.appended) return
    throw (
      this.#failure ?? this.#full ?? new JournalFailedError('the journal was closed before its last write')
    )
  }

  /** Writes the clean-stop marker. A failure is ignored, since all records are durable without it. */
  async #markCleanStop(): Promise<void> {
    if (this.#endsCleanly || this.#failure !== undefined || this.#durable < this.appended) return
    // A failed rotation may have left the next segment on disk, in which case nothing may be appended to this one.
    if (this.#rotation !== undefined) return
    const stop = new Group(new FrameBuilderPool())
    await this.#segment
      .append(stop.finish({ mark: this.#segment.mark, sequence: this.#sequence, flags: FLAG_CLEAN_STOP }))
      .catch(() => undefined)
  }

  #assertUsable(): void {
    if (this.#closing !== undefined) throw new NotRunningError('the journal is closed')
    if (this.#failure !== undefined) throw this.#failure
  }
}

function describe(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
