import type { Scheduler } from '../../base/ports/environment.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { MAX_SHARED_BYTES } from '../queue/lane.js'
import { DELETED, type OwnSlot } from '../save-slot.js'
import { describeCopy } from './copy-format.js'
import type { Retention } from './retention.js'
import { type OwnedCopy, type Shelf, ShelfDeniedError } from './shelf.js'
import { surplusOf } from './thinning.js'

/** Copies that would take the waiting ones beyond this size are dropped. */
const MAX_WAITING_BYTES = 64_000_000
const MAX_COPIES = 128
const BATCH_LIMIT_MS = 5_000

/** The saves of which copies are made. */
export interface Originals {
  slotOf(id: string): OwnSlot
  /** Finds with one statement saves that certainly exist. Any others are read one by one. */
  presentAmong?(ids: readonly string[], signal: AbortSignal): Promise<readonly string[]>
}

interface Batch {
  readonly copies: OwnedCopy[]
  bytes: number
  /** Resolves to the copies that the shelf has rejected, with their errors. */
  readonly done: Promise<ReadonlyMap<OwnedCopy, unknown>>
}

/** Adds copies to a shelf and thins it, one batch at a time, so that a shelf which hangs cannot take the connections of the saves. */
export class CopyWriter {
  /** Resolves when all copies that have been asked for are kept or have failed. */
  settled: Promise<void> = Promise.resolve()
  private gathering: Batch | undefined
  private waitingBytes = 0

  constructor(
    private readonly scheduler: Scheduler,
    private readonly shelf: Shelf,
    private readonly originals: Originals,
    private readonly retention: Retention,
  ) {}

  async keep(copy: OwnedCopy): Promise<void> {
    if (this.waitingBytes >= MAX_WAITING_BYTES) throw new Error('too many copies are waiting')
    const bytes = Buffer.byteLength(copy.json)
    const batch = this.batchFor(bytes)
    batch.copies.push(copy)
    batch.bytes += bytes
    this.waitingBytes += bytes
    const rejected = await batch.done
    if (rejected.has(copy)) throw rejected.get(copy)
  }

  private batchFor(bytes: number): Batch {
    const { gathering, shelf } = this
    const most = shelf.sharesTrips ? MAX_COPIES : 1
    if (gathering && gathering.copies.length < most && gathering.bytes + bytes <= MAX_SHARED_BYTES)
      return gathering
    const done = this.settled.then(() => {
      if (this.gathering === batch) this.gathering = undefined
      return withTimeLimit(this.scheduler, BATCH_LIMIT_MS, (signal) => this.write(batch.copies, signal))
    })
    const batch: Batch = { copies: [], bytes: 0, done }
    this.gathering = batch
    this.settled = Promise.allSettled([done]).then(() => {
      this.waitingBytes -= batch.bytes
    })
    return batch
  }

  private async write(copies: readonly OwnedCopy[], signal: AbortSignal): Batch['done'] {
    const rejected = new Map(await this.add(copies, signal))
    const newest = new Map(copies.filter((copy) => !rejected.has(copy)).map((copy) => [copy.owner, copy]))
    if (newest.size === 0) return rejected
    await this.clearDeleted([...newest.keys()], signal)
    const listed = await this.shelf.list([...newest.keys()], signal)
    const surplus = [...newest].flatMap(([owner, added]) =>
      surplusOf((listed.get(owner) ?? []).map(describeCopy), added, this.retention).map((id) => ({
        owner,
        id,
      })),
    )
    if (surplus.length > 0) await this.shelf.remove(surplus, signal)
    return rejected
  }

  /** Halves a batch that fails, so that a copy which the database rejects costs no other. */
  private async add(copies: readonly OwnedCopy[], signal: AbortSignal): Promise<[OwnedCopy, unknown][]> {
    try {
      await this.shelf.add(copies, signal)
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

  /** A deletion may have overtaken a copy. */
  private async clearDeleted(ids: readonly string[], signal: AbortSignal): Promise<void> {
    const present = new Set(await this.originals.presentAmong?.(ids, signal))
    for (const id of ids.filter((each) => !present.has(each))) {
      const stored = await this.originals.slotOf(id).readRaw(signal)
      if (!stored || stored.mark === DELETED.mark) await this.shelf.clear(id, signal)
    }
  }
}
