import * as v from 'valibot'
import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { readTextFile, writeTextFile } from '../../base/util/text-file.js'
import { isoTime } from '../../base/util/time-text.js'
import { type Finding, type Losses, MAX_LOSS_LENGTH } from '../../saves/handover/outdated-saves.js'

const FILE_NAME = 'losses.json'
/** Beyond this number the oldest reports are only counted. */
const MAX_REPORTS = 1_024
const MAX_FILE_BYTES = 8 * MAX_REPORTS * MAX_LOSS_LENGTH

const storedReports = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    version: v.literal(1),
    omitted: v.number(),
    reports: v.array(
      v.object({ kind: v.picklist(['outdated', 'doubled']), at_ms: v.number(), message: v.string() }),
    ),
  }),
)

type Stored = v.InferOutput<typeof storedReports>

/** What a dismissal has forgotten. */
export interface Dismissed {
  /** The oldest first, each with its time. */
  readonly reports: string[]
  /** The number of earlier reports, which only the log has. */
  readonly omitted: number
}

interface LossReportsOptions {
  readonly dataDir?: string | undefined
  readonly logger: Logger
}

/** The reports of items that may be lost or doubled. They stay in the data directory until an operator dismisses them. */
export class LossReports implements Losses {
  /** Settles when the file has all changes so far. It never rejects. */
  private written: Promise<void> = Promise.resolve()
  private isWriteDue = false
  private hasFailed = false
  /** The reports of earlier runs, whose time the log of this one does not show. */
  private readonly earlier: WeakSet<object>

  private constructor(
    private readonly options: LossReportsOptions,
    private readonly environment: Pick<Environment, 'clock' | 'disk'>,
    private stored: Stored,
  ) {
    this.earlier = new WeakSet(stored.reports)
  }

  /** A damaged file is no reason to keep the game down, and becomes a report itself. @throws DiskError */
  static async open(
    options: LossReportsOptions,
    environment: Pick<Environment, 'clock' | 'disk'>,
  ): Promise<LossReports> {
    const path = options.dataDir && `${options.dataDir}/${FILE_NAME}`
    const text = path && (await readTextFile(environment.disk, path, MAX_FILE_BYTES))
    const parsed = v.safeParse(storedReports, text)
    const reports = new LossReports(options, environment, parsed.success ? parsed.output : none())
    if (text !== undefined && !parsed.success)
      reports.add(
        'doubled',
        `${path} could not be read, so only the log has the earlier reports of lost items`,
      )
    return reports
  }

  messages(kind: Finding): string[] {
    return this.stored.reports
      .filter((report) => report.kind === kind)
      .map((report) =>
        this.earlier.has(report) ? `${report.message} (${isoTime(report.at_ms)})` : report.message,
      )
      .reverse()
  }

  get omitted(): number {
    return this.stored.omitted
  }

  add(kind: Finding, message: string): void {
    const { stored } = this
    const atMs = Math.round(this.environment.clock.wallMs())
    stored.reports.push({ kind, at_ms: atMs, message: message.slice(0, MAX_LOSS_LENGTH) })
    if (stored.reports.length > MAX_REPORTS) {
      stored.reports.shift()
      stored.omitted += 1
    }
    this.writeSoon()
  }

  /** Forgets all reports. @throws DiskError */
  async dismiss(): Promise<Dismissed> {
    const reports = this.stored.reports.map(({ at_ms, message }) => `${isoTime(at_ms)}: ${message}`)
    const before = this.stored
    this.stored = none()
    const writing = this.written.then(() => this.write())
    // The caller hears of a failure, and the reports are kept.
    this.written = writing.catch(() => {
      const all = [...before.reports, ...this.stored.reports]
      const omitted = before.omitted + this.stored.omitted + Math.max(0, all.length - MAX_REPORTS)
      this.stored = { ...before, omitted, reports: all.slice(-MAX_REPORTS) }
    })
    await writing
    return { reports, omitted: before.omitted }
  }

  /** Awaits the file, with another attempt if the last write has failed. It never rejects. */
  flush(): Promise<void> {
    if (this.hasFailed) this.writeSoon()
    return this.written
  }

  private writeSoon(): void {
    if (this.isWriteDue) return
    this.isWriteDue = true
    this.written = this.written.then(async () => {
      this.isWriteDue = false
      this.hasFailed = false
      await this.write().catch((error: unknown) => {
        this.hasFailed = true
        this.options.logger.warn({ error }, 'a report of lost or doubled items may not outlast a restart')
      })
    })
  }

  private async write(): Promise<void> {
    const { dataDir: directory } = this.options
    if (directory !== undefined)
      await writeTextFile(this.environment.disk, { directory, name: FILE_NAME }, JSON.stringify(this.stored))
  }
}

function none(): Stored {
  return { version: 1, omitted: 0, reports: [] }
}
