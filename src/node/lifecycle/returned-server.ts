import { ServerRetiredError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import { writeTextFile } from '../../base/util/text-file.js'
import { DurableState } from '../../durable/commit/durable-state.js'
import { RETIRED_FILE, setRetiredAside } from '../../durable/commit/set-aside.js'
import { FROM_BEFORE_RESTORE } from '../../mesh/link/lineage.js'
import type { Retirement } from '../../mesh/membership/core/retirement.js'
import type { NodeConfig } from '../config/config.js'
import type { NodeEmitter } from '../node-events.js'
import { FormerJournals, type FormerJournalsParts, type UnfinishedJournal } from './former-journals.js'
import type { Readiness } from './readiness.js'

export interface ReturnedServerOptions extends Pick<FormerJournalsParts, 'read' | 'view'> {
  readonly config: Pick<NodeConfig, 'dataDir' | 'logger'>
  readonly environment: Environment
  readonly durableState: DurableState
  readonly emitter: NodeEmitter
  readonly readiness: Readiness
  readonly isNewReplica: boolean
  readonly isStopping: () => boolean
  readonly onRetired: (error: ServerRetiredError) => void
}

/**
 * Opens a server's durable state. A retired server starts as a new incarnation that sorts after the former one,
 * whatever its clock says.
 * @throws DirectoryInUseError, JournalDamagedError, DiskError
 */
export async function openState(
  config: NodeConfig,
  environment: Environment,
): Promise<{ durableState: DurableState; wasRetired: boolean }> {
  const { dataDir } = config
  const former = dataDir === undefined ? undefined : await setRetiredAside(environment.disk, dataDir)
  const durableState = await DurableState.open(config, environment)
  if (former !== undefined && former >= durableState.incarnation.replica)
    await durableState.takeNewIncarnation([], former)
  return { durableState, wasRetired: former !== undefined }
}

const RETIRED = 'this server was retired while it was away: start it again, and it begins as a new one'
/** A replica's name begins with the time of its creation, and a retirement also shuts out all earlier replicas of the server. */
const IF_NEW =
  'If it has never been linked, its clock is behind the start of an earlier server of its name: correct the clock, or choose another name'

/**
 * Handles a server that comes back after it was retired. Its peers refuse it, so it stops accepting writes and
 * begins as a new server at its next start (durable/commit/set-aside.ts). Once the mesh reports how many of the
 * former writes it had received, the rest are listed in a file. They are not merged; an operator decides what to do
 * with them.
 */
export class ReturnedServer {
  /** The error with which writes are refused once the server knows that it was retired. */
  error: ServerRetiredError | undefined
  /** Settles when the data directory says so. A stop waits for it, or the next start would be refused once more. */
  recorded: Promise<void> = Promise.resolve()
  private readonly refused = new AbortController()
  private recording: Promise<void> | undefined
  /** Undefined without a data directory. */
  private readonly journals: FormerJournals | undefined

  constructor(private readonly options: ReturnedServerOptions) {
    options.emitter.on('linkRefused', ({ by, detail, reason }) => {
      if (by === 'remote' && reason === 'retired') this.retired(detail === FROM_BEFORE_RESTORE)
    })
    const { config, durableState, emitter, environment, read, readiness, view } = options
    const { dataDir: directory, logger } = config
    if (directory === undefined) return
    // A server that has been retired once more no longer sees the mesh, so it leaves the work to its next start.
    const ended = new AbortController()
    emitter.on('stopped', () => ended.abort())
    this.refused.signal.addEventListener('abort', () => ended.abort())
    const parts = { directory, durableState, environment, logger, read, view }
    this.journals = new FormerJournals({ ...parts, signal: ended.signal, whenReady: () => readiness.wait() })
  }

  /** Fires when the server learns that it was retired. */
  get signal(): AbortSignal {
    return this.refused.signal
  }

  retired(isFromBeforeRestore = false): void {
    if (this.error) return
    const { config, durableState, readiness } = this.options
    const { logger } = config
    const { replica } = durableState.incarnation
    const advice = this.options.isNewReplica ? `${RETIRED}. ${IF_NEW}` : RETIRED
    this.error = new ServerRetiredError(isFromBeforeRestore ? FROM_BEFORE_RESTORE : advice)
    // A server that is leaving has asked for this.
    if (!this.options.isStopping()) logger.error({ replica }, this.error.message)
    this.refused.abort(this.error)
    this.options.onRetired(this.error)
    readiness.fail(this.error, true)
    this.recorded = this.record(replica).catch(
      // A warning is enough, because peers will refuse the next start too.
      (error: unknown) =>
        logger.warn({ error }, 'the retirement could not be recorded in the data directory'),
    )
  }

  /** Marks the data directory as retired. A departure may learn of its success twice, and two writes would collide. @throws DiskError */
  async record(replica: ReplicaId): Promise<void> {
    const { config, environment } = this.options
    const { dataDir: directory } = config
    if (directory === undefined) return
    this.recording ??= writeTextFile(environment.disk, { directory, name: RETIRED_FILE }, `${replica}\n`)
    await this.recording.catch((error: unknown) => {
      this.recording = undefined
      throw error
    })
  }

  /** Called when the mesh has fixed the last sequence numbers of this server's retired replica. */
  taken(entry: Retirement): void {
    this.journals?.taken(entry)
  }

  unfinishedJournals(): UnfinishedJournal[] {
    return this.journals?.problems() ?? []
  }
}
