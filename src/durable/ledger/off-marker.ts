/**
 * A server that has a ledger and starts with `ledger: false` leaves a file, from which its next start with one records a gap. So does
 * one whose ledger cannot be written, until that works again.
 */

import { DiskError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Disk, Environment, Timer } from '../../base/ports/environment.js'
import { readFileBytes } from '../../base/util/file-bytes.js'
import { writeTextFile } from '../../base/util/text-file.js'
import { bounded, type UnsureMoves } from './core/unsure.js'
import { decodeLine, encodeLines, MAX_LINE_BYTES } from './lines.js'
import { segmentNumbers } from './segments.js'

export const OFF_MARKER = 'ledger-off'
const RETRY_MS = 1_000

/** What the undo log knows at a start. */
export interface UndoFacts {
  /** The moves that a save may yet undo, as one range for each scope. */
  undoable(): readonly UnsureMoves[]
  /** The moves whose undos the journal has replayed. */
  replayedUndos(): readonly UnsureMoves[]
}

interface Directory {
  readonly environment: Pick<Environment, 'disk' | 'scheduler'>
  readonly logger: Logger
  readonly directory: string
  /** The files in it. */
  readonly names: readonly string[]
}

/**
 * The marker of an earlier start stays, since no later move has a line. A full disk is a likely reason to turn the ledger off,
 * so it must not prevent the start. The write is then repeated, for the last time by the returned function.
 */
export async function markOff(
  { directory, environment: { disk, scheduler }, logger, names }: Directory,
  undos: UndoFacts,
  followsCrash: boolean,
): Promise<(() => Promise<void>) | undefined> {
  if (names.includes(OFF_MARKER) || segmentNumbers(names).length === 0) return undefined
  const unsure = [...(followsCrash ? undos.replayedUndos() : []), ...undos.undoable()]
  let retry: Timer | undefined
  const attempt = async () => {
    try {
      await writeOffMarker(disk, directory, unsure)
      retry = undefined
    } catch (error) {
      if (!retry)
        logger.warn(
          { error },
          'this run without a ledger cannot be recorded for now. Free some space before the server stops, or a later rollback may reverse moves that a save has undone',
        )
      retry = scheduler.after(RETRY_MS, () => {
        writing = attempt()
      })
    }
  }
  let writing = attempt()
  await writing
  return async () => {
    await writing
    retry?.cancel()
    if (retry) await attempt()
    retry?.cancel()
    retry = undefined
  }
}

/** @throws DiskError */
export async function writeOffMarker(
  disk: Disk,
  directory: string,
  unsure: readonly UnsureMoves[],
): Promise<void> {
  const gap = { type: 'gap', timeMs: 0, reason: 'off', missing: undefined, unsure: bounded(unsure) } as const
  await writeTextFile(disk, { directory, name: OFF_MARKER }, encodeLines([gap]))
}

/** The moves that a save could undo while the ledger was off. A damaged marker stands for all moves. @throws DiskError */
export async function readOffMarker(
  disk: Disk,
  directory: string,
  nowMs: number,
): Promise<readonly UnsureMoves[]> {
  const path = `${directory}/${OFF_MARKER}`
  const tooLarge = () => new DiskError(`${path} is too large to be this server's own file: delete it`)
  const bytes = await readFileBytes(disk, path, MAX_LINE_BYTES, tooLarge)
  const read = bytes && decodeLine(bytes.subarray(0, -1))
  if (typeof read === 'object' && read.type === 'gap') return read.unsure ?? []
  return [{ sinceMs: 0, untilMs: Math.floor(nowMs) }]
}
