import type { OwnRun } from '../../../durable/ledger/core/spans.js'
import type { LedgerLine } from '../../../durable/ledger/entry.js'
import { overlaps, type ServerHistory } from '../../../history/core/server-history.js'
import { type RestoreNotice, restoreOf, storageKey } from './restores.js'

/** A restore that has written nothing for so long has ended. Each of its steps has a shorter timeout by default. */
const IDLE_MS = 60_000

/** What has been read of the history of one server name. */
export interface ReadSources extends Pick<ServerHistory, 'missing' | 'parts' | 'spans'> {
  /** The runs in the ledger of the member that has this name, if it has answered. */
  readonly own: readonly OwnRun[]
  /** The time of the latest gap, or from which lines are kept. */
  readonly wholeSinceMs: number
  /** The lines of all restores. */
  readonly lines: readonly LedgerLine[]
  readonly nowMs: number
}

/** Whether an announced restore may have made changes, or may yet make some, that are not among the lines. */
export function isUnread(notice: RestoreNotice, sources: ReadSources): boolean {
  const made = sources.lines
    .flatMap((line) => restoreOf(line) ?? [])
    .filter(({ backupMs, timeMs }) => backupMs === notice.backupMs && timeMs >= notice.timeMs)
    .filter((restore) => storageKey(restore) === storageKey(notice))
  if (new Set(made.map(({ item }) => item)).size >= notice.changes) return false
  // A restore that has failed halfway lacks lines too, which only a whole history can tell.
  const mayRun = [notice, ...made].some(({ timeMs }) => sources.nowMs - timeMs < IDLE_MS)
  return mayRun || !isWholeSince(notice, sources)
}

function isWholeSince(
  { replica, timeMs: sinceMs, world }: RestoreNotice,
  { missing, own, parts, spans, wholeSinceMs }: ReadSources,
): boolean {
  // `missing` leaves out a replica that still has its ledger, even if files of that have been deleted.
  const runs = own.some((run) => run.replica === replica) ? own : spans.map(({ run }) => run)
  return (
    wholeSinceMs < sinceMs &&
    runs.some((run) => run.replica === replica && run.beganMs <= sinceMs) &&
    !missing.some((period) => overlaps(period, { sinceMs })) &&
    !parts.some(({ lacksWorlds, span }) => overlaps(span, { sinceMs }) && lacksWorlds.includes(world ?? ''))
  )
}
