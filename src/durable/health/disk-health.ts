/**
 * The one judgement of a server's own disk, from which its errors, its log, its metrics, `doctor` and its readiness follow.
 * docs/internals/durability.md explains the limits.
 *
 * A write is *outpaced* if a peer has made a write of its own durable meanwhile. Without that evidence a stall may be common to all
 * servers, and none of them would help its players by sending them elsewhere.
 */

import type { DiskSpace } from '../../base/ports/environment.js'
import type { Journal } from '../journal/journal.js'

/** Time is counted in looks, so that a frozen process or a blocked event loop is not taken for a stalled disk. */
export const LOOK_MS = 250

export const DISK_LIMITS = {
  /** Peers are asked to sync once a write has lasted this long. */
  compareMs: 500,
  slowMs: 1_000,
  /** So many slow writes, each within `slowForMs` of the one before, make the disk slow for that long. */
  slowWrites: 3,
  slowForMs: 60_000,
  /** A longer limit would cost a player who cannot be saved over 15 s of play, and a shorter one would end sessions in a host's backup. */
  hungMs: 7_000,
  /** One answer may only mean that a common stall has ended a moment earlier on that peer. */
  answersForHung: 3,
  /** From here on, a hung disk is a failure even if no peer is known to do better. */
  hopelessMs: 30_000,
  /** A server returns once its disk has had no slow write for this long. Each relapse doubles that, up to `maxCalmMs`. */
  calmMs: 3_000,
  maxCalmMs: 24_000,
  relapseWithinMs: 300_000,
  /** Space is low below the lesser of these, and until twice as much is free. A snapshot needs about that many bytes. */
  lowBytes: 100 * 1024 * 1024,
  lowShare: 0.05,
} as const

/** In order of severity. */
export type DiskCondition = 'well' | 'slow' | 'low' | 'hung' | 'full' | 'failed'

export type WatchedJournal = Pick<Journal, 'durable' | 'isWriting' | 'status'>

/** A write of the journal that at least one look has found under way. */
export interface PendingWrite {
  readonly after: number
  waitedMs: number
  /** How often a peer has synced since. */
  outpaced: number
  /** A write takes several turns of the event loop, so a busy loop makes it look slow. */
  isLoopBusy: boolean
}

/** Counts the slow writes of a series. */
class Series {
  private count = 0
  private leftMs = 0

  get isLong(): boolean {
    return this.count >= DISK_LIMITS.slowWrites
  }

  add(): void {
    this.count += 1
    this.leftMs = DISK_LIMITS.slowForMs
  }

  pass(ms: number): void {
    this.leftMs = Math.max(0, this.leftMs - ms)
    if (this.leftMs === 0) this.count = 0
  }
}

/** It does no I/O, and must get a `look` every `LOOK_MS`. */
export class DiskHealth {
  /** The latest measurement, if the system reports any. */
  space: DiskSpace | undefined
  isLow = false
  /** For how long the server has been aside. */
  asideMs = 0
  private write: PendingWrite | undefined
  private readonly slow = new Series()
  private readonly slowerThanPeers = new Series()
  private calmMs: number = DISK_LIMITS.calmMs
  private calmLeftMs = 0
  private backMs = Number.POSITIVE_INFINITY

  constructor(private readonly journal: () => WatchedJournal) {}

  /** The write for which the journal is waiting now, even between two looks. */
  get pending(): PendingWrite | undefined {
    const { durable, isWriting, status } = this.journal()
    return isWriting && status === 'ok' && durable === this.write?.after ? this.write : undefined
  }

  get waitedMs(): number {
    return this.pending?.waitedMs ?? 0
  }

  get condition(): DiskCondition {
    const { status } = this.journal()
    if (status !== 'ok') return status
    if (this.waitedMs >= DISK_LIMITS.hungMs) return 'hung'
    if (this.isLow) return 'low'
    return this.isSlow ? 'slow' : 'well'
  }

  get isSlow(): boolean {
    return this.slow.isLong
  }

  get isSlowerThanPeers(): boolean {
    return this.slowerThanPeers.isLong
  }

  /** Whether the disk hangs while those of other servers work. */
  get hangsAlone(): boolean {
    return this.condition === 'hung' && this.pending!.outpaced >= DISK_LIMITS.answersForHung
  }

  /** Whether the server refuses logins and moves, because it cannot write or has lately been unable to. */
  get isAside(): boolean {
    return this.calmLeftMs > 0 || this.journal().status !== 'ok'
  }

  /** Whether the server is aside, and nobody should wait for its journal now. */
  get isStuck(): boolean {
    return this.isAside && (this.journal().status !== 'ok' || this.waitedMs >= DISK_LIMITS.slowMs)
  }

  /** Whether the server's rights are better off with the keepers. */
  get shedsRights(): boolean {
    return this.isLow || this.isSlowerThanPeers
  }

  /** Whether rights that this server fetched now might be out of reach here soon. */
  get shunsRights(): boolean {
    return this.shedsRights || this.isAside || (this.pending?.outpaced ?? 0) > 0
  }

  /** The pending write, if it has to be compared with the disks of peers. */
  get toCompare(): PendingWrite | undefined {
    const { pending } = this
    const isOpen = pending && pending.outpaced < DISK_LIMITS.answersForHung
    return isOpen && pending.waitedMs >= DISK_LIMITS.compareMs ? pending : undefined
  }

  /** A peer has synced, having been asked during that write. */
  outpaced(write: PendingWrite): void {
    if (write === this.pending) write.outpaced += 1
  }

  measured(space: DiskSpace | undefined): void {
    const { lowBytes, lowShare } = DISK_LIMITS
    this.space = space
    // A small volume is judged by its share, or it could never be well.
    this.isLow =
      !!space && space.freeBytes < (this.isLow ? 2 : 1) * Math.min(lowBytes, lowShare * space.totalBytes)
  }

  /** A server that stops sends nobody away by stepping aside, so it needs no evidence from its peers. */
  look({ isLate, isStopping }: { readonly isLate: boolean; readonly isStopping: boolean }): void {
    this.followWrite(isLate)
    for (const series of [this.slow, this.slowerThanPeers]) series.pass(LOOK_MS)
    const cannotWrite = this.isStuck || this.hangsAlone || (isStopping && this.condition === 'hung')
    if (cannotWrite) this.stayAside()
    else this.calmLeftMs = Math.max(0, this.calmLeftMs - LOOK_MS)
    this.asideMs = this.isAside ? this.asideMs + LOOK_MS : 0
    this.backMs = this.isAside ? 0 : this.backMs + LOOK_MS
  }

  private followWrite(isLate: boolean): void {
    const { pending, write } = this
    if (pending) {
      pending.waitedMs += LOOK_MS
      pending.isLoopBusy ||= isLate
      return
    }
    if (write && write.waitedMs >= DISK_LIMITS.slowMs && !write.isLoopBusy) {
      this.slow.add()
      if (write.outpaced > 0) this.slowerThanPeers.add()
    }
    const { durable, isWriting } = this.journal()
    this.write = isWriting ? { after: durable, waitedMs: 0, outpaced: 0, isLoopBusy: false } : undefined
  }

  private stayAside(): void {
    const { calmMs, maxCalmMs, relapseWithinMs } = DISK_LIMITS
    if (this.calmLeftMs === 0)
      this.calmMs = this.backMs < relapseWithinMs ? Math.min(2 * this.calmMs, maxCalmMs) : calmMs
    this.calmLeftMs = this.calmMs
  }
}
