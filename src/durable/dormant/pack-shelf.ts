import { JournalDamagedError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { Pack } from '../../state/packed/pack.js'
import { Packing } from '../../state/partition/dormant/packing.js'
import type { PackScope } from '../../state/partition/dormant/sleepers.js'
import type { Partition } from '../../state/partition/partition.js'
import { newMark } from '../journal/header.js'
import { isPackFile, PackFile, type PackName, PackWriter } from './pack-file.js'
import { decodeIndex, encodeIndex, type PackNames } from './pack-index.js'
import { encodePackRecord, type PackRecord } from './pack-records.js'

const SLICES_A_TURN_IN_A_LOAD = 6

export interface PackShelfOptions {
  readonly environment: Pick<Environment, 'disk' | 'random' | 'scheduler'>
  readonly directory: string
  readonly logger: Logger
}

/**
 * The pack files of a data directory. A pack counts only once a snapshot names it, and the journal that the snapshot
 * replaces is kept until then. A crash or a full disk while packing therefore loses nothing (invariant Z2).
 */
export class PackShelf {
  /** The pack that each partition reads. It is closed when a newer one is adopted, or after its world is dropped. */
  private readonly inUse = new Map<Partition, PackFile>()
  /** The paths that the newest snapshot names, at most one for each partition. The next snapshot replaces them. */
  private named = new Set<string>()
  /** Those, and at most one more for each partition, named by a snapshot whose commit may or may not have succeeded. */
  private needed = new Set<string>()
  /** The paths of the packs that this run has opened and not yet removed. */
  private readonly known = new Set<string>()

  constructor(private readonly options: PackShelfOptions) {}

  fileOf(partition: Partition): PackFile | undefined {
    return this.inUse.get(partition)
  }

  /** Whether the partition reads a pack that a snapshot names. */
  isNamed(partition: Partition): boolean {
    return this.named.has(this.inUse.get(partition)?.path ?? '')
  }

  /** Whether the newest snapshot names exactly the packs of these partitions. */
  namesJust(partitions: readonly Partition[]): boolean {
    return this.named.size === partitions.length && partitions.every((partition) => this.isNamed(partition))
  }

  /** Whether a snapshot has failed since the last one that counts. Further packs would then pile up on the disk. */
  get isInDoubt(): boolean {
    return this.needed.size > this.named.size
  }

  /** Gives a partition the pack that the replayed snapshot names. @throws JournalDamagedError, JournalFormatError */
  async attach(partition: Partition, record: PackRecord): Promise<void> {
    const file = await this.open(partition, record)
    this.inUse.set(partition, file)
    this.known.add(file.path)
    this.named.add(file.path)
    this.needed.add(file.path)
    const { cells } = partition.sleepers
    const index = await decodeIndex(file.indexFrames(), namesOf(partition))
    cells.attach(new Pack(index, file, cells.vocabulary), new Set(record.dropped))
  }

  /**
   * Writes a new pack for a partition and switches to it. It gives up and returns undefined once `mayGoOn` is false.
   * Nothing has changed then, nor after an error.
   * @throws DiskFullError, DiskError, StorageDamagedError
   */
  async repack(
    partition: Partition,
    scope: PackScope,
    mayGoOn: () => boolean,
  ): Promise<PackFile | undefined> {
    const { directory, environment } = this.options
    const { cells } = partition.sleepers
    const old = this.inUse.get(partition)
    const mark = newMark(environment.random)
    const writer = await PackWriter.create(environment.disk, directory, mark)
    const absorbedBefore = cells.absorbed
    let slices = 0
    const pause = async (readsNext?: number): Promise<boolean> => {
      await writer.drain()
      if (readsNext !== undefined) await old?.readAhead(readsNext)
      // A load fills the new tail in every turn of the event loop. If packing fell behind, that tail would grow too long.
      const isBehind = cells.absorbed - absorbedBefore > partition.tuning.dormancy.worthPackingCells
      if (!isBehind || ++slices % SLICES_A_TURN_IN_A_LOAD === 0) await nextTurn(environment.scheduler)
      return mayGoOn()
    }
    let file: PackFile | undefined
    try {
      const packing = new Packing(partition, writer).run(scope)
      let step = packing.next()
      for (; !step.done; step = packing.next()) if (!(await pause(step.value))) return undefined
      const indexStart = writer.end
      for (const frame of encodeIndex(step.value, namesOf(partition))) {
        writer.addToIndex(frame)
        if (!(await pause())) return undefined
      }
      await writer.finish()
      const opened = await this.open(partition, { mark, indexStart })
      if (!mayGoOn()) {
        await opened.close()
        return undefined
      }
      file = opened
      cells.adopt(new Pack(step.value, file, cells.vocabulary), step.value)
    } finally {
      if (!file) {
        cells.thaw()
        await writer.discard()
      }
    }
    this.inUse.set(partition, file)
    this.known.add(file.path)
    await old?.close()
    return file
  }

  /** Returns the records by which a snapshot names the packs of these partitions. Call `committed` if it succeeds. */
  name(partitions: Iterable<Partition>): { readonly records: Uint8Array[]; committed(): void } {
    const paths = new Set<string>()
    const records: Uint8Array[] = []
    for (const partition of partitions) {
      const file = this.inUse.get(partition)
      if (!file) continue
      const { cells } = partition.sleepers
      const dropped = cells.pack!.index.writers.flatMap((each, number) =>
        each && !cells.isLive(number) ? [number] : [],
      )
      records.push(encodePackRecord({ ...file.name, partition: partition.name, dropped }))
      paths.add(file.path)
      this.needed.add(file.path)
    }
    const committed = () => {
      this.named = paths
      this.needed = new Set(paths)
    }
    return { records, committed }
  }

  /** Removes the packs that neither a snapshot nor one of the `hosted` partitions needs. It never fails. */
  async tidy(hosted: readonly Partition[]): Promise<void> {
    for (const [partition, file] of this.inUse) {
      if (hosted.includes(partition)) continue
      this.inUse.delete(partition)
      await file.close()
    }
    const read = new Set([...this.inUse.values()].map(({ path }) => path))
    for (const path of this.known) {
      if (read.has(path) || this.needed.has(path)) continue
      this.known.delete(path)
      await this.options.environment.disk.remove(path).catch(() => undefined)
    }
  }

  /** Closes all packs, and removes those that no snapshot names. */
  close(): Promise<void> {
    return this.tidy([])
  }

  /**
   * Removes the packs that earlier runs left behind. Call it once after the replay.
   * @throws JournalDamagedError if there is a pack but was no journal, since the pack may be all that is left; DiskError
   */
  async removeLeftovers(hadJournal: boolean): Promise<void> {
    const { directory, environment } = this.options
    for (const name of (await environment.disk.list(directory)).filter(isPackFile)) {
      const path = `${directory}/${name}`
      const detail = `${name} cannot be read without it`
      if (!hadJournal)
        throw new JournalDamagedError({
          file: `${directory}/snapshot-*.snap`,
          offset: 0,
          detail,
          isMissing: true,
        })
      if (!this.known.has(path)) await environment.disk.remove(path)
    }
  }

  private open({ table }: Partition, { indexStart, mark }: PackName): Promise<PackFile> {
    const { directory, environment, logger } = this.options
    const nameOf = (ordinal: number) => table.storages.nameOf(ordinal)
    return PackFile.open({ mark, indexStart }, { disk: environment.disk, directory, logger, nameOf })
  }
}

function namesOf({ sleepers, table }: Partition): PackNames {
  return { vocabulary: sleepers.cells.vocabulary, storages: table.storages }
}
