import type { OwnRun } from '../../../durable/ledger/core/spans.js'
import type { LedgerLine } from '../../../durable/ledger/entry.js'
import { overlaps, type ServerHistory } from '../../../history/core/server-history.js'
import { type RestoreNotice, restoreOf, storageKey } from './restores.js'

/** A restore gives up after such a pause between two of its changes. */
export const MAX_RESTORE_PAUSE_MS = 30_000
/** A restore that has written nothing for so long has ended. */
const IDLE_MS = 2 * MAX_RESTORE_PAUSE_MS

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

/** Those of one server's restores that may have made changes, or may yet make some, which are not among the lines. */
export function unreadAmong(notices: readonly RestoreNotice[], sources: ReadSources): RestoreNotice[] {
  return notices.filter((notice) => {
    // The lines of a repeat must not stand in for those that the first attempt has lost.
    const repeats = notices.filter(
      (each) => each.timeMs > notice.timeMs && storageKey(each) === storageKey(notice),
    )
    return isUnread(notice, Math.min(...repeats.map(({ timeMs }) => timeMs)), sources)
  })
}

function isUnread(notice: RestoreNotice, untilMs: number, sources: ReadSources): boolean {
  const made = sources.lines
    .flatMap((line) => restoreOf(line) ?? [])
    .filter(
      ({ backupMs, timeMs }) => backupMs === notice.backupMs && timeMs >= notice.timeMs && timeMs < untilMs,
    )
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
