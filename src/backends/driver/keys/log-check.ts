import type { LogCommand } from '../core/log-command.js'
import { LOOK_BYTES } from '../row-check.js'
import type { Call } from '../session-keeper.js'
import { followLog, type LogTarget, type Restored } from './follow-log.js'
import type { LogCodec } from './log-codec.js'
import type { LogEnd } from './log-copy.js'
import { type FoundSnapshot, loadSnapshot } from './log-snapshots.js'

/** Why a new server could not read the strong keys. */
export interface WrongLog {
  /** The first command that is altered or missing, or undefined if the fault is in the snapshot before the log. */
  readonly index: number | undefined
}

/** Reads the log as a new server would, since servers that are up to date never read old commands again. */
export class LogCheck {
  private dueMs: number

  constructor(
    private readonly codec: LogCodec,
    private readonly intervalMs: number,
    nowMs: number,
  ) {
    this.dueMs = nowMs + intervalMs
  }

  /**
   * Checks the log if a check is due. A large store is checked less often.
   * @throws BackendCallError, FrameError
   */
  async look(call: Call, nowMs: number): Promise<WrongLog | undefined> {
    if (nowMs < this.dueMs) return undefined
    this.dueMs = nowMs + this.intervalMs
    // Another server may replace the snapshot while this one reads it, so only a second finding counts.
    return (await this.read(call, nowMs)) && this.read(call, nowMs)
  }

  private async read(call: Call, nowMs: number): Promise<WrongLog | undefined> {
    const page = await call(({ keys }) => keys.read({ from: 1, maxBytes: 1 }))
    const before = { index: page.first - 1, term: 0 }
    const snapshot =
      before.index > 0 ? await loadSnapshot(call, this.codec, page, { index: before.index }) : undefined
    if (before.index > 0 && !snapshot) return { index: undefined }
    // Start at the first retained command instead of the snapshot, because slightly lagging servers read the
    // commands between them.
    const reader = new CountingReader(before, snapshot?.bytes.length ?? 0)
    const found = await followLog(call, reader, this.codec)
    this.dueMs = nowMs + this.intervalMs * Math.max(1, reader.bytes / LOOK_BYTES)
    const index = reader.firstAltered
    return found === 'incomplete' || index !== undefined ? { index } : undefined
  }
}

/** Follows a log without applying it. */
class CountingReader implements LogTarget {
  isEndTrusted = true
  firstAltered: number | undefined

  constructor(
    public end: LogEnd,
    public bytes: number,
  ) {}

  apply(commands: readonly LogCommand[]): void {
    for (const command of commands) this.take(command, command.data, false)
  }

  restore({ end, bytes }: FoundSnapshot): Restored {
    this.take(end, bytes, true)
    return 'restored'
  }

  altered(index: number): void {
    this.firstAltered ??= index
  }

  private take(end: LogEnd, bytes: Uint8Array, isEndTrusted: boolean): void {
    this.end = end
    this.isEndTrusted = isEndTrusted
    this.bytes += bytes.length
  }
}
