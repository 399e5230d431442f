/** A server that has a ledger and starts without the option leaves a file, from which its next start with one records a gap. */

import { DiskError } from '../../base/model/errors.js'
import type { Disk } from '../../base/ports/environment.js'
import { readFileBytes } from '../../base/util/file-bytes.js'
import { writeTextFile } from '../../base/util/text-file.js'
import { bounded, type UnsureMoves } from './core/unsure.js'
import { decodeLine, encodeLines, MAX_LINE_BYTES } from './lines.js'
import { segmentNumbers } from './segments.js'

export const OFF_MARKER = 'ledger-off'

/** What the undo log knows at a start. */
export interface UndoFacts {
  /** The moves that a save may yet undo, as one range for each scope. */
  undoable(): readonly UnsureMoves[]
  /** The moves whose undos the journal has replayed. */
  replayedUndos(): readonly UnsureMoves[]
}

interface Directory {
  readonly disk: Disk
  readonly directory: string
  /** The files in it. */
  readonly names: readonly string[]
}

/** The marker of an earlier start stays, since no later move has a line. @throws DiskError */
export async function markOff(
  { directory, disk, names }: Directory,
  undos: UndoFacts,
  followsCrash: boolean,
): Promise<void> {
  if (names.includes(OFF_MARKER) || segmentNumbers(names).length === 0) return
  const unsure = bounded([...(followsCrash ? undos.replayedUndos() : []), ...undos.undoable()])
  const gap = { type: 'gap', timeMs: 0, reason: 'off', missing: undefined, unsure } as const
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
