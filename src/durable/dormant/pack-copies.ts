import { FrameError, JournalDamagedError, JournalFormatError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { silentLogger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import type { PackedWriter } from '../../state/packed/pack.js'
import { Vocabulary } from '../../state/packed/packed-cells.js'
import { StackCheck } from '../../state/partition/dormant/stack-check.js'
import { StorageNames } from '../../state/table/storage-names.js'
import { newMark } from '../journal/header.js'
import { openStack } from './open-stack.js'
import { APPEND_BYTES, packFileName, SYNC_BYTES } from './pack-file.js'
import type { PackRecord } from './pack-records.js'

/** Backups leave out files that end in `.tmp`. */
const SUFFIX = '.copy.tmp'

/** What the check of a copied stack has found. */
export interface CheckedStack {
  readonly writers: readonly (PackedWriter | undefined)[]
  /** For each replica that is not dropped, how far its deltas must reach to cover its packed cells. */
  readonly lastNumbers: ReadonlyMap<ReplicaId, number>
  readonly largeKeys: readonly string[]
}

/** The packs that are being copied from a peer. They outlive a restart, so that the copy goes on where it was. */
export class PackCopies {
  constructor(
    private readonly environment: Pick<Environment, 'disk' | 'random' | 'scheduler'>,
    private readonly directory: string,
  ) {}

  /** Appends what `rest` yields for the bytes that the copy lacks. @throws DiskError, and what `rest` throws */
  async receive(mark: number, rest: (held: number) => AsyncIterable<Uint8Array>): Promise<void> {
    const file = await this.environment.disk.openAppend(this.pathOf(mark) + SUFFIX)
    let appending: Promise<void> | undefined
    try {
      let chunks: Uint8Array[] = []
      let [waiting, unsynced] = [0, 0]
      for await (const chunk of rest(file.size)) {
        chunks.push(chunk)
        waiting += chunk.length
        // The source goes on sending while the disk works, until the chunks of one more sync are waiting.
        if (waiting < (appending ? SYNC_BYTES : APPEND_BYTES)) continue
        await appending
        unsynced = unsynced + waiting >= SYNC_BYTES ? 0 : unsynced + waiting
        appending = file.append(chunks, { durable: unsynced === 0 }).then(() => {
          appending = undefined
        })
        // A failed append stays in place, and is thrown where it is awaited.
        appending.catch(() => undefined)
        chunks = []
        waiting = 0
      }
      await appending
      await file.append(chunks, { durable: true })
    } finally {
      await appending?.catch(() => undefined)
      await file.close()
    }
  }

  /** Reads all copied packs of a stack in slices. @throws FrameError if they are unfit; DiskError, and the signal's reason */
  async check({ dropped, packs }: PackRecord, signal: AbortSignal): Promise<CheckedStack> {
    const { disk, random, scheduler } = this.environment
    const names = { storages: new StorageNames(), vocabulary: new Vocabulary() }
    const options = { disk, directory: this.directory, logger: silentLogger, suffix: SUFFIX }
    const { files, stack } = await openStack(packs, names, options).catch((error: unknown) => {
      if (error instanceof JournalFormatError) throw new FrameError('the format is newer than this version')
      throw error instanceof JournalDamagedError ? new FrameError('an index fails its checksum') : error
    })
    try {
      const slices = new StackCheck(stack, names.storages, names.vocabulary, newMark(random)).run(
        new Set(dropped),
      )
      let step = slices.next()
      for (; !step.done; step = slices.next()) {
        if (step.value) await files[step.value.level]!.readAhead(step.value.start)
        await nextTurn(scheduler)
        signal.throwIfAborted()
      }
      const largeKeys = stack.packs.flatMap(({ index }) => [...index.largeKeys])
      return { writers: stack.writers, lastNumbers: step.value, largeKeys }
    } finally {
      for (const file of files) await file.close()
    }
  }

  /** Gives checked copies the names of packs. They count only once a snapshot names them. @throws DiskError */
  async accept(records: readonly PackRecord[]): Promise<void> {
    const { disk } = this.environment
    for (const { mark } of records.flatMap(({ packs }) => packs))
      await disk.rename(this.pathOf(mark) + SUFFIX, this.pathOf(mark))
    await disk.syncDirectory(this.directory)
  }

  /** Removes all copies but those of `kept`. It never fails, since a later start removes what is left. */
  async discard(kept: readonly PackRecord[] = []): Promise<void> {
    const { disk } = this.environment
    const keptNames = kept.flatMap(({ packs }) => packs.map(({ mark }) => packFileName(mark) + SUFFIX))
    for (const name of await disk.list(this.directory).catch(() => []))
      if (isCopy(name) && !keptNames.includes(name))
        await disk.remove(`${this.directory}/${name}`).catch(() => undefined)
  }

  private pathOf(mark: number): string {
    return `${this.directory}/${packFileName(mark)}`
  }
}

export function isCopy(name: string): boolean {
  return name.endsWith(`.pack${SUFFIX}`)
}
