import type { LogPage } from '../../../base/ports/backend.js'
import { isSnapshotComing, type LogCommand } from '../core/log-command.js'
import type { Call } from '../session-keeper.js'
import type { LogCodec } from './log-codec.js'
import type { LogEnd } from './log-copy.js'
import { type FoundSnapshot, loadSnapshot } from './log-snapshots.js'

/** Bytes of one answer, about: more than two of the largest commands. */
const READ_BYTES = 1024 * 1024

/** 'incomplete': the snapshot cannot be read, or the target ends with it. 'another': it belongs to an earlier home. */
export type Restored = 'restored' | 'incomplete' | 'another'

/** A state that a log leads to. */
export interface LogTarget {
  /** The last command that it reflects. */
  readonly end: LogEnd
  /** The end is that of a snapshot: there may be no command to compare it with. */
  readonly isEndTrusted: boolean
  apply(commands: readonly LogCommand[]): void
  /** The snapshot takes the place of everything before. `isPutBack`: it is the state of a server, not that of the log. */
  restore(snapshot: FoundSnapshot, isPutBack: boolean): Restored
  /** A command of the log was altered or deleted; a later snapshot takes its place, if there is one. */
  altered(index: number): void
}

/**
 * What a log turned out to be. 'current': the target reflects all of it. 'incomplete': something is missing that another server may
 * still put there. 'another': it has another history than the target. A page: it ends before the target does.
 */
export type Followed = 'current' | 'incomplete' | 'another' | LogPage

/** Brings a state up to the end of the log. @throws BackendCallError, FrameError */
export async function followLog(call: Call, target: LogTarget, codec: LogCodec): Promise<Followed> {
  /** The last command of the target is altered in the log, or missing: there is nothing to compare. */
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
