import type { Logger } from '../../../base/model/logger.js'
import type { Environment } from '../../../base/ports/environment.js'
import type { SnapshotImage } from '../../../consensus/group/snapshot-image.js'
import type { Call } from '../session-keeper.js'
import { LogCheck } from './log-check.js'
import { encodeCommand, type LogCodec } from './log-codec.js'
import { forgetSnapshots, storeSnapshot } from './log-snapshots.js'

/** When the log is compacted. The simulator uses smaller sizes so that it exercises compaction. */
export const LOG_SIZES = {
  /** The server that appends a command at a multiple of this index stores a snapshot and truncates the log. */
  snapshotEvery: 4096,
  /** Commands that stay behind a snapshot, so that a server that is a little behind needs none. */
  retained: 1024,
}

export interface LogUpkeepOptions {
  readonly environment: Pick<Environment, 'clock' | 'probe'>
  readonly logger: Logger
  readonly codec: LogCodec
  readonly checksumIntervalMs: number
  /** Asks the owner to call `work`. */
  readonly onWork: () => void
  /** The state that this server has applied. */
  readonly image: () => Promise<SnapshotImage>
  /** Appends and applies commands. Resolves with how many were stored. */
  readonly append: (call: Call, data: readonly Uint8Array[]) => Promise<number>
}

/** Keeps the log of a backend short and readable. A snapshot replaces old commands, and those that were edited (B4). */
export class LogUpkeep {
  sizes = LOG_SIZES
  private readonly logCheck: LogCheck
  private isSnapshotDue = false
  private isRepairDue = false

  constructor(private readonly options: LogUpkeepOptions) {
    const { checksumIntervalMs, codec, environment } = options
    this.logCheck = new LogCheck(codec, checksumIntervalMs, environment.clock.monotonicMs())
  }

  /** The next session may lead to another store. */
  down(): void {
    this.isRepairDue = false
  }

  /** This server has appended so many commands after an index. */
  appended(after: number, count: number): void {
    const { snapshotEvery } = this.sizes
    if (Math.floor(after / snapshotEvery) < Math.floor((after + count) / snapshotEvery))
      this.isSnapshotDue = true
  }

  /**
   * Verifies the log if a check is due. It may run during `work`.
   * @throws BackendCallError, FrameError
   */
  async check(call: Call, appliedIndex: number): Promise<void> {
    const { environment, logger, onWork } = this.options
    const wrong = await this.logCheck.look(call, environment.clock.monotonicMs())
    // This server has no copy of a command that it has not applied, and reports that one when it gets there.
    if (!wrong || (wrong.index ?? 0) > appliedIndex) return
    logger.error(wrong, 'strong keys in the backend were altered or deleted: they are written again')
    environment.probe?.storedLogWrong?.(wrong)
    this.isRepairDue = true
    onWork()
  }

  /** To be called when this server has applied the whole log. @throws BackendCallError */
  async work(call: Call): Promise<void> {
    if (this.isRepairDue) {
      // Append a no-op first, because readers verify a snapshot against its last command, which may be the altered
      // one.
      const withoutEffect = encodeCommand({ kind: 'raise-revision', revision: 1 })
      if ((await this.options.append(call, [withoutEffect])) === 0) return
      this.isRepairDue = false
      await this.leaveSnapshot(call, 0)
    } else if (this.isSnapshotDue) await this.leaveSnapshot(call, this.sizes.retained)
  }

  private async leaveSnapshot(call: Call, retained: number): Promise<void> {
    this.isSnapshotDue = false
    const { metadata, bytes } = await this.options.image()
    await storeSnapshot(call, this.options.codec, metadata, bytes)
    await call(({ keys }) => keys.truncate(metadata.index - retained))
    await forgetSnapshots(call, metadata.index)
  }
}
