import { NotRunningError, SiloMeshError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Disk, Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { readTextFile, removeIfThere, writeTextFile } from '../../base/util/text-file.js'
import type { Registry } from '../../consensus/registry/registry.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { Milestone } from '../../durable/commit/write-group.js'
import type { Retirements } from '../../mesh/membership/retirements.js'
import type { NodeConfig } from '../config/config.js'
import type { ReturnedServer } from './returned-server.js'

/** A server writes its replica into this file before it asks the strong group to fence it. */
export const LEAVING_FILE = 'leaving'
const MAX_FILE_BYTES = 1024
const RETRY_MS = 200
const ANSWER_MS = 2_000

export function noteLeaving(disk: Disk, directory: string, replica: ReplicaId): Promise<void> {
  return writeTextFile(disk, { directory, name: LEAVING_FILE }, `${replica}\n`)
}

/** Removes the marker file once the outcome of the request is known. Failing only makes the next start ask again. */
export async function forgetLeaving(disk: Disk, directory: string, logger: Logger): Promise<void> {
  try {
    await removeIfThere(disk, `${directory}/${LEAVING_FILE}`)
    await disk.syncDirectory(directory)
  } catch (error) {
    logger.warn(
      { error },
      `this server could not remove the file ${LEAVING_FILE}; its next start tries again`,
    )
  }
}

/** Whether this replica asked to be fenced and stopped before it learned the outcome. @throws DiskError */
export async function wasLeaving(
  disk: Disk,
  directory: string,
  replica: ReplicaId,
  logger: Logger,
): Promise<boolean> {
  const noted = await readTextFile(disk, `${directory}/${LEAVING_FILE}`, MAX_FILE_BYTES)
  if (noted === undefined) return false
  if (noted.trim() === replica) return true
  await forgetLeaving(disk, directory, logger)
  return false
}

/** The parts of a node that `InterruptedLeave` uses. It is built before the strong group, so it reads them lazily. */
export interface InterruptedLeaveParts {
  readonly config: NodeConfig
  readonly environment: Environment
  readonly durableState: DurableState
  readonly registry: Registry
  readonly retirements: Retirements
  readonly returned: ReturnedServer
  readonly stopping: Promise<unknown> | undefined
}

/**
 * A server that stopped in the middle of `leave` may be fenced without knowing it. No other server would accept its new
 * writes, so it takes none until the strong group has answered.
 */
export class InterruptedLeave {
  /** The error with which writes are refused, or undefined once the server knows that it is still a member. */
  error: NotRunningError | undefined
  /** Reached when membership is confirmed. It fails if the server turns out to have left, or stops. */
  readonly stays = new Milestone<undefined>()
  private readonly replica: ReplicaId

  constructor(private readonly core: InterruptedLeaveParts) {
    this.replica = core.durableState.incarnation.replica
    this.error = new NotRunningError(
      'this server stopped in the middle of `leave`. It takes no writes until the Raft group says whether it is still a member. ' +
        `If that group is lost, delete ${core.config.dataDir}/${LEAVING_FILE} and start again`,
    )
  }

  start(): void {
    this.core.config.logger.warn({}, this.error!.message)
    this.ask().then(
      () => this.stays.reach(undefined),
      (error: Error) => this.stays.fail(error, true),
    )
  }

  private async ask(): Promise<void> {
    const { config, environment, returned } = this.core
    while (!(await this.isMember())) {
      if (returned.error) throw returned.error
      if (this.core.stopping) throw new NotRunningError('the node stopped before it was ready')
      await pause(environment.scheduler, RETRY_MS)
    }
    await forgetLeaving(environment.disk, config.dataDir!, config.logger)
    this.error = undefined
  }

  /** Asks the strong group whether this server is still a member. Returns false if the group does not answer. */
  private async isMember(): Promise<boolean> {
    const { config, registry, retirements, returned } = this.core
    try {
      // This must be a write rather than a read, because the fencing request may still be uncommitted in the
      // leader's log.
      await registry.parts.store.transact({ comparisons: [], success: [] }, { timeoutMs: ANSWER_MS })
    } catch (error) {
      if (error instanceof SiloMeshError) return false
      throw error
    }
    if ((retirements.get(config.serverId)?.last ?? '') < this.replica) return true
    returned.retired()
    return false
  }
}
