import type { LogPage } from '../../../base/ports/backend.js'
import { isSnapshotComing, type LogCommand } from '../core/log-command.js'
import type { Call } from '../session-keeper.js'
import type { LogCodec } from './log-codec.js'
import type { LogEnd } from './log-copy.js'
import { type FoundSnapshot, loadSnapshot } from './log-snapshots.js'

/** The approximate size of one read, which is more than two of the largest commands. */
const READ_BYTES = 1024 * 1024

/** 'incomplete': the snapshot cannot be read, or the target ends with it. 'another': it belongs to an earlier home. */
export type Restored = 'restored' | 'incomplete' | 'another'

/** A state to which a log is applied. */
export interface LogTarget {
  /** The last command that it reflects. */
  readonly end: LogEnd
  /** The end is that of a snapshot: there may be no command to compare it with. */
  readonly isEndTrusted: boolean
  apply(commands: readonly LogCommand[]): void
  /**
   * Replaces the state with a snapshot. `isPutBack` means that a server restored it from its own state, instead of
   * compacting the log.
   */
  restore(snapshot: FoundSnapshot, isPutBack: boolean): Restored
  /** A command of the log was altered or deleted; a later snapshot takes its place, if there is one. */
  altered(index: number): void
}

/**
 * The result of following a log:
 * - 'current': the target reflects the whole log.
 * - 'incomplete': something is missing that another server may still supply.
 * - 'another': the log has a different history than the target.
 * - A page: the log ends before the target's last index.
 */
export type Followed = 'current' | 'incomplete' | 'another' | LogPage

/** Brings a state up to the end of the log. @throws BackendCallError, FrameError */
export async function followLog(call: Call, target: LogTarget, codec: LogCodec): Promise<Followed> {
  /**
   * The index of the target's last command if it is altered or missing in the log, so that it cannot be compared.
   */
  let unreadable = 0
  while (true) {
    const { isEndTrusted } = target
    const { index, term } = target.end
    const isCompared = index > 0 && !isEndTrusted && index !== unreadable
    const from = isCompared ? index : index + 1
    const page = await call(({ keys }) => keys.read({ from, maxBytes: READ_BYTES }))
    if (page.last < index) return page
    if (page.first > from) {
      const snapshot = await loadSnapshot(call, codec, page, { index: page.first - 1 })
      const restored = snapshot ? target.restore(snapshot, false) : 'incomplete'
      if (restored !== 'restored') return restored
      continue
    }
    const rows = page.commands.map((bytes, at) => codec.decode(from + at, bytes))
    if (isCompared) {
      const own = rows.shift()
      if (own && own.term !== term) return 'another'
      if (!own && page.last > index) {
        unreadable = index
        continue
      }
    }
    // The next command was deleted by hand.
    if (rows.length === 0 && page.last > index) rows.push(undefined)
    const known = rows.findIndex((row) => row === undefined || isSnapshotComing(row))
    target.apply((known < 0 ? rows : rows.slice(0, known)) as LogCommand[])
    if (known >= 0) {
      const place = index + 1 + known
      const coming = rows[known]
      if (!coming) target.altered(place)
      const snapshot = await loadSnapshot(call, codec, page, coming ?? { index: place })
      const restored = snapshot ? target.restore(snapshot, coming !== undefined) : 'incomplete'
      if (restored !== 'restored') return restored
    } else if (target.end.index >= page.last) return 'current'
  }
}
