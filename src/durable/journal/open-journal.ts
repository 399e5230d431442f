import type { Disk } from '../../base/ports/environment.js'
import { DiskJournal } from './disk-journal.js'
import { segmentName } from './file-names.js'
import { FORMAT_VERSION, HEADER_BYTES, newMark } from './header.js'
import type { JournalOptions, OpenedJournal, RecoveryReport } from './journal.js'
import { type Recovered, recover } from './recovery.js'
import { Replayer } from './replayer.js'
import { detachSegment } from './segment-copy.js'
import { closeQuietly, SegmentFile } from './segment-file.js'
import { removeReplaced } from './snapshot-writer.js'

/**
 * Takes the directory, replays what the last run left in it, cuts off an unfinished last write, and goes on
 * from there. When it throws, nothing on the disk has been changed unless the disk itself failed.
 *
 * Survives a crash: every position that `durable` had reached, and possibly whole groups after it.
 * @throws DirectoryInUseError another process (or journal) has the directory
 * @throws JournalDamagedError something that a crash cannot explain; names file and offset
 * @throws JournalFormatError written by a later version of this program
 * @throws DiskError, DiskFullError
 */
export async function openJournal(options: JournalOptions): Promise<OpenedJournal> {
  const { environment, directory } = options
  await environment.disk.makeDirectory(directory)
  const lock = await environment.disk.lock(directory)
  try {
    const replayer = new Replayer(environment.scheduler, options.replay)
    const recovered = await recover(environment.disk, directory, replayer)
    await options.afterReplay?.()
    if (lock.mayHaveWriter) await detachSegment(environment.disk, directory, recovered)
    const segment = await prepareSegment(options, recovered)
    await tidy(environment.disk, directory, recovered).catch(async (error: unknown) => {
      await closeQuietly(segment)
      throw error
    })
    const journal = new DiskJournal({
      environment,
      directory,
      lock,
      segment,
      nextSequence: recovered.nextSequence,
      replayBytes: Math.max(HEADER_BYTES, recovered.replayBytes),
      cleanStop: recovered.cleanStop,
      events: options,
    })
    return { journal, recovery: report(directory, recovered, replayer), names: recovered.names }
  } catch (error) {
    await lock.release()
    throw error
  }
}

async function prepareSegment(options: JournalOptions, recovered: Recovered): Promise<SegmentFile> {
  const { environment, directory } = options
  const { last, nextSequence } = recovered
  let number = last?.number ?? 1
  if (last !== undefined && last.goodBytes > 0) {
    const resumed = await SegmentFile.resume(environment.disk, directory, last)
    if (last.version === FORMAT_VERSION) return resumed
    // New records go into a segment of the present version, by which an older program knows to refuse the directory.
    await resumed.close()
    number += 1
  }
  return SegmentFile.create(environment.disk, directory, {
    number,
    firstSequence: nextSequence,
    mark: newMark(environment.random),
  })
}

async function tidy(disk: Disk, directory: string, recovered: Recovered): Promise<void> {
  // Sync before removing anything: if a process was killed just after renaming a snapshot, a power cut could still
  // undo the rename.
  await disk.syncDirectory(directory)
  await removeReplaced(disk, directory, recovered.snapshot)
}

function report(directory: string, recovered: Recovered, replayer: Replayer): RecoveryReport {
  const { last } = recovered
  const isEmpty = last?.goodBytes === 0 && last.dataBytes === 0 && recovered.nextSequence === 1
  const tornBytes = last === undefined ? 0 : last.dataBytes - last.goodBytes
  return {
    snapshotRecords: replayer.counts.snapshot,
    journalRecords: replayer.counts.journal,
    tornBytes,
    tornFile: last !== undefined && tornBytes > 0 ? `${directory}/${segmentName(last.number)}` : undefined,
    emptyFile: isEmpty ? `${directory}/${segmentName(last.number)}` : undefined,
    cleanStop: recovered.cleanStop,
  }
}
