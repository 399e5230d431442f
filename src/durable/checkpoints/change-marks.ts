import type { JournalPosition } from '../../base/model/brand.js'
import type { CheckpointLog } from './checkpoint-log.js'
import { encodeMarks, type ScopeMarks } from './scope-marks.js'

/** A journal together with the checkpoint log that it persists. */
export interface MarkJournal {
  readonly checkpoints: CheckpointLog
  append(records: readonly Uint8Array[]): JournalPosition
  appendUnawaited(records: readonly Uint8Array[]): JournalPosition
}

/**
 * Appends new marks to the journal and only then applies them, so that a refused append changes nothing.
 * @throws what `append` throws
 */
export function changeMarks(journal: MarkJournal, changes: readonly ScopeMarks[]): JournalPosition {
  const position = journal.appendUnawaited(changes.map(encodeMarks))
  for (const change of changes) journal.checkpoints.apply(change)
  return position
}
