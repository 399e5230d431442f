import { isWellFormed } from '../../base/codec/encode.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { type ClockShift, MAX_CLOCK_OFFSET_MS, type MeshTime } from '../../mesh/gossip/core/mesh-time.js'
import { isExpired } from '../../state/gc/expiry.js'
import { CellKind, type ObjectValue } from '../../state/model/cell.js'
import {
  compareTimestamps,
  HybridClock,
  type HybridTimestamp,
  MAX_CLOCK_AHEAD_MS,
} from '../../state/model/hybrid-clock.js'
import { MAX_KEY_LENGTH, MAX_OBJECT_BYTES } from '../../state/model/limits.js'
import { type EntryRow, NO_CELL } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { Receipt, type ReceiptHost } from '../storage/receipt.js'

export interface SharedStateHost extends ReceiptHost {
  requireWritable(): void
  groupOf(partition: Partition): WriteGroup
}

/**
 * Last-writer-wins registers that every server may set, ordered by hybrid logical clock with ties broken by replica
 * id. They suit hints and settings, but not quantities.
 */
export class SharedState {
  private readonly clock: HybridClock

  constructor(
    private readonly shared: Partition,
    private readonly time: MeshTime,
    private readonly host: SharedStateHost,
  ) {
    this.clock = new HybridClock(() => time.nowMs())
    time.onShift(this.shifted)
  }

  /** @throws InvalidArgumentError for a bad key, value or time to live */
  set(key: string, value: Uint8Array | undefined, timeToLiveMs: number | undefined): Receipt {
    checkStateKey(key)
    if (value !== undefined && (!(value instanceof Uint8Array) || value.length > MAX_OBJECT_BYTES)) {
      throw new InvalidArgumentError(`state value: a Uint8Array of at most ${MAX_OBJECT_BYTES} bytes`)
    }
    if (timeToLiveMs !== undefined && !(Number.isSafeInteger(timeToLiveMs) && timeToLiveMs > 0)) {
      throw new InvalidArgumentError('timeToLiveMs: a positive whole number of milliseconds')
    }
    this.host.requireWritable()
    const entry = this.shared.table.entry(this.shared.table.namespace(CellKind.register, ''), key)
    const { wallMs, counter } = this.timeAfter(this.winner(entry)?.time)
    const copy = value === undefined ? null : Uint8Array.from(value)
    const expiresAtMs = timeToLiveMs === undefined ? 0 : this.time.nowMs() + timeToLiveMs
    const expiry = timeToLiveMs === undefined ? [] : [timeToLiveMs]
    this.shared.own.setObject(entry, [expiresAtMs, wallMs, counter, copy, ...expiry])
    return new Receipt(this.host, this.host.groupOf(this.shared), 0)
  }

  get(key: string): Uint8Array | undefined {
    const entry = this.shared.table.findNamespace(CellKind.register, '')?.entries.get(key)
    if (entry === undefined) return undefined
    const winner = this.winner(entry)
    if (!winner || isExpired(winner.value, this.time.nowMs())) return undefined
    if (this.isFromAhead(winner.value)) return undefined
    const bytes = winner.value[3]
    return bytes instanceof Uint8Array ? Uint8Array.from(bytes) : undefined
  }

  /**
   * Detects an expiring value that was written with a clock far in the future, by a server that left without
   * correcting it. Such a value would outlive its time to live by the clock's error. A server whose own clock was
   * never set cannot judge this.
   */
  private isFromAhead([expiresAtMs, , , , timeToLiveMs]: ObjectValue): boolean {
    if (typeof timeToLiveMs !== 'number' || !this.time.isSet()) return false
    return expiresAtMs - timeToLiveMs > this.time.nowMs() + MAX_CLOCK_AHEAD_MS
  }

  /**
   * After this server's clock is corrected, rewrites the expiring values that it set with the wrong time, keeping
   * their remaining time to live. Otherwise peers would expire them immediately or keep them too long.
   */
  private readonly shifted: ClockShift = (byMs, sinceMs) => {
    const { own, ownReplica, table } = this.shared
    const beforeMs = this.time.nowMs() - byMs
    for (const entry of table.findNamespace(CellKind.register, '')?.entries.values() ?? []) {
      const row = table.findCell(entry, ownReplica.index)
      const value = own.pendingObject(entry) ?? (row === NO_CELL ? undefined : table.objectValue(row))
      const version = value && readVersion(value, ownReplica.replica)
      if (!version || version.value[0] <= beforeMs) continue
      const { wallMs, counter } = version.time
      // Skip values that were set outside the period in which the clock was wrong.
      if (wallMs < sinceMs - MAX_CLOCK_OFFSET_MS || wallMs > beforeMs + MAX_CLOCK_AHEAD_MS) continue
      const [expiresAtMs, , , ...rest] = version.value
      own.setObject(entry, [expiresAtMs + byMs, wallMs + byMs, counter, ...rest])
    }
    if (!own.isEmpty) this.host.groupOf(this.shared)
  }

  /**
   * Returns a timestamp later than `seen`, so that a new value always beats one that was observed. If `seen` is too
   * far in the future for the clock to adopt, it is outbid by one count, for this key only.
   */
  private timeAfter(seen: HybridTimestamp | undefined): HybridTimestamp {
    if (seen) this.clock.observe(seen)
    const next = this.clock.next()
    if (!seen || compareTimestamps(next, seen) > 0) return next
    return { wallMs: seen.wallMs, counter: seen.counter + 1 }
  }

  private winner(entry: EntryRow): Version | undefined {
    const own = this.shared.own.pendingObject(entry)
    let best = own && readVersion(own, this.shared.ownReplica.replica)
    for (const cell of this.shared.table.cellsOf(entry)) {
      const writer = this.shared.replicaAt(this.shared.table.replicaOf(cell))
      const version = readVersion(this.shared.table.objectValue(cell), writer)
      if (version && (!best || isLater(version, best))) best = version
    }
    return best
  }
}

/** @throws InvalidArgumentError */
export function checkStateKey(key: unknown): void {
  if (typeof key === 'string' && key.length > 0 && key.length <= MAX_KEY_LENGTH && isWellFormed(key)) return
  throw new InvalidArgumentError(`state key: 1 to ${MAX_KEY_LENGTH} characters of well-formed text`)
}

interface Version {
  readonly value: ObjectValue
  readonly time: HybridTimestamp
  readonly writer: string
}

/** Undefined for a value that this version cannot read. */
function readVersion(value: readonly WireValue[], writer: string): Version | undefined {
  const [, wallMs, counter] = value
  if (typeof wallMs !== 'number' || typeof counter !== 'number') return undefined
  return { value: value as ObjectValue, time: { wallMs, counter }, writer }
}

function isLater(left: Version, right: Version): boolean {
  const order = compareTimestamps(left.time, right.time)
  return order > 0 || (order === 0 && left.writer > right.writer)
}
