import type { Scheduler } from '../../base/ports/environment.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { MAX_BATCH_BYTES } from '../queue/lane.js'
import { DELETED, type OwnSlot } from '../save-slot.js'
import { describeCopy } from './copy-format.js'
import type { Retention } from './retention.js'
import { type CopyOfSave, type SaveHistory, ShelfDeniedError } from './save-history.js'
import { surplusOf } from './thinning.js'

/** Copies that would take the waiting ones beyond this size are dropped. */
const MAX_WAITING_BYTES = 64_000_000
const MAX_COPIES = 128
/** The limit for adding a batch, and again for thinning after it. */
const BATCH_LIMIT_MS = 5_000

/** The saves of which copies are made. */
export interface Originals {
  slotOf(id: string): OwnSlot
  /** Returns, with one statement, the ids whose saves certainly exist. The caller reads the others one by one. */
  presentAmong?(ids: readonly string[], signal: AbortSignal): Promise<readonly string[]>
}

interface Batch {
  readonly copies: CopyOfSave[]
  bytes: number
  /** Resolves to the copies that the history has rejected, with their errors. */
  readonly done: Promise<ReadonlyMap<CopyOfSave, unknown>>
}

/**
 * Adds copies to the history of saves and thins it. It writes one batch at a time, so that a hanging history cannot use
 * up the connections.
 */
export class CopyWriter {
  /** Resolves when all copies that have been asked for are kept or have failed. */
  settled: Promise<void> = Promise.resolve()
  private gathering: Batch | undefined
  private waitingBytes = 0
  /** How many copies have been asked for, and are neither added nor rejected yet. */
  private waitingCopies = 0
  private isStopped = false

  constructor(
    private readonly scheduler: Scheduler,
    private readonly history: SaveHistory,
    private readonly originals: Originals,
    private readonly retention: Retention,
    private readonly surelyPassedMs: () => number,
    /** Hears of a failure that follows the adding, and so costs no copy. */
    private readonly onUntidy: (error: unknown) => void,
  ) {}

  async keep(copy: CopyOfSave): Promise<void> {
    if (this.waitingBytes >= MAX_WAITING_BYTES) throw new Error('too many copies are waiting')
    const bytes = Buffer.byteLength(copy.json)
    const batch = this.batchFor(bytes)
    batch.copies.push(copy)
    batch.bytes += bytes
    this.waitingBytes += bytes
    this.waitingCopies += 1
    const rejected = await batch.done
    if (rejected.has(copy)) throw rejected.get(copy)
  }

  /** Begins no further batch, since the pool or the folder may be gone next. Returns how many copies are not kept so far. */
  dropWaiting(): number {
    this.isStopped = true
    return this.waitingCopies
  }

  private batchFor(bytes: number): Batch {
    const { gathering, history } = this
    const most = history.supportsBatches ? MAX_COPIES : 1
    if (gathering && gathering.copies.length < most && gathering.bytes + bytes <= MAX_BATCH_BYTES)
      return gathering
    const done = this.settled.then(() => {
      if (this.gathering === batch) this.gathering = undefined
      return this.write(batch.copies)
    })
    const batch: Batch = { copies: [], bytes: 0, done }
    this.gathering = batch
    this.settled = Promise.allSettled([done]).then(() => {
      this.waitingBytes -= batch.bytes
    })
    return batch
  }

  private async write(copies: readonly CopyOfSave[]): Batch['done'] {
    if (this.isStopped) throw new Error('the server has stopped')
    const adding = withTimeLimit(this.scheduler, BATCH_LIMIT_MS, (signal) => this.add(copies, signal))
    const rejected = new Map(
      await adding.finally(() => {
        this.waitingCopies -= copies.length
      }),
    )
    const added = copies.filter((copy) => !rejected.has(copy))
    if (added.length > 0 && !this.isStopped)
      await withTimeLimit(this.scheduler, BATCH_LIMIT_MS, (signal) => this.thin(added, signal)).catch(
        this.onUntidy,
      )
    return rejected
  }

  private async thin(copies: readonly CopyOfSave[], signal: AbortSignal): Promise<void> {
    const newest = new Map(copies.map((copy) => [copy.saveId, copy]))
    await this.clearDeleted([...newest.keys()], signal)
    const listed = await this.history.list([...newest.keys()], signal)
    const surplus = [...newest].flatMap(([saveId, added]) =>
      surplusOf(
        (listed.get(saveId) ?? []).map(describeCopy),
        added,
        this.retention,
        this.surelyPassedMs(),
      ).map((id) => ({
        saveId,
        id,
      })),
    )
    if (surplus.length > 0) await this.history.remove(surplus, signal)
  }

  /** Halves a batch that fails, so that a copy which the database rejects costs no other. */
  private async add(copies: readonly CopyOfSave[], signal: AbortSignal): Promise<[CopyOfSave, unknown][]> {
    try {
      await this.history.add(copies, signal)
      return []
    } catch (error) {
      if (copies.length === 1 || signal.aborted || error instanceof ShelfDeniedError)
        return copies.map((copy) => [copy, error])
      const half = Math.ceil(copies.length / 2)
      return [
        ...(await this.add(copies.slice(0, half), signal)),
        ...(await this.add(copies.slice(half), signal)),
      ]
    }
  }

  /** Removes the copies of saves that were deleted while those copies were waiting. */
  private async clearDeleted(ids: readonly string[], signal: AbortSignal): Promise<void> {
    const present = new Set(await this.originals.presentAmong?.(ids, signal))
    for (const id of ids.filter((each) => !present.has(each))) {
      const stored = await this.originals.slotOf(id).readRaw(signal)
      if (!stored || stored.mark === DELETED.mark) await this.history.clear(id, signal)
    }
  }
}
