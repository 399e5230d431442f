import { nodeHandlers } from '../admin/handlers.js'
import { routes } from '../admin/routes.js'
import { type ControlServer, serveControl } from '../admin/server.js'
import { DiskError, LinkRefusedError, type RefusalReason } from '../base/model/errors.js'
import type { Logger } from '../base/model/logger.js'
import { whenAborted } from '../base/util/abort.js'
import { pause } from '../base/util/deadline.js'
import type { MeshNodeOptions } from '../node/config/config.js'
import { MeshNode } from '../node/mesh-node.js'
import type { CommandContext } from '../terminal/context.js'
import { type FileConfig, nodeOptions } from './config-file.js'
import { RefusedError } from './errors.js'
import { consumeFounding, founded, isToFound } from './founding.js'

export interface ForegroundOptions {
  readonly dataDir: string
  readonly config: FileConfig
  readonly logger: Logger
  /** Whether the server is joining for the first time, in which case a permanent refusal ends the command. */
  readonly isFirstEntry: boolean
  readonly onStarted: (node: MeshNode, socketPath: string | undefined) => void
}

const ANSWER_MS = 500

/** Refusals that only an operator can change. */
const FINAL_REFUSALS: ReadonlySet<RefusalReason> = new Set([
  'wrong-secret',
  'wrong-cluster',
  'name-in-use',
  'unsupported-version',
])

/** Runs a node until SIGINT or SIGTERM. @throws as `MeshNode.start`; RefusedError, DiskError */
export async function runInForeground(context: CommandContext, options: ForegroundOptions): Promise<void> {
  const { dataDir, config, logger } = options
  const { signal, release } = context.interruption()
  try {
    const nodeConfig = nodeOptions(dataDir, config)
    const node = await startNode(context, dataDir, {
      ...nodeConfig,
      environment: context.environment,
      logger,
    })
    try {
      const control = await openControl(context, node, options)
      try {
        const refused = options.isFirstEntry ? refusal(node, dataDir) : undefined
        options.onStarted(node, control?.path)
        const left = new Promise<void>((resolve) => node.on('stopped', resolve))
        await Promise.race([whenAborted(signal), left, ...(refused ? [refused] : [])])
        if (signal.aborted) logger.info({ signal: signal.reason }, 'stopping; a second signal kills')
        // The node stopped by itself. Wait briefly, so that `silo-mesh leave` still gets its response.
        else await pause(context.environment.scheduler, ANSWER_MS)
      } finally {
        await control?.close()
      }
    } finally {
      await node.stop()
    }
  } finally {
    release()
  }
}

/**
 * Opens the control socket. If the file system has no sockets, it logs a warning and the server runs without one.
 */
async function openControl(
  { environment }: CommandContext,
  node: MeshNode,
  { dataDir, logger }: ForegroundOptions,
): Promise<ControlServer | undefined> {
  const handlers = nodeHandlers(node, environment)
  const { scheduler } = environment
  try {
    return await serveControl(dataDir, { routes, handlers, logger, scheduler })
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn(
      { error },
      'there is no control socket: commands such as `silo-mesh status` cannot ask this server',
    )
    return undefined
  }
}

/** Starts the node. Only the first start after `init` founds the strong group, even if that start is interrupted. */
async function startNode(
  { environment: { disk } }: CommandContext,
  dataDir: string,
  options: MeshNodeOptions,
): Promise<MeshNode> {
  if (!(await isToFound(disk, dataDir))) return MeshNode.start(options)
  // If an earlier start founded the group but died before removing the marker, nothing is founded again.
  const node = await MeshNode.start({ ...options, found: 'without-asking' })
  founded(node)
    .then(() => consumeFounding(disk, dataDir))
    .then(
      () => options.logger?.info({ groupId: node.raft.view()?.groupId }, 'founded the strong group'),
      (error: unknown) =>
        options.logger?.warn({ error }, 'the marker file for founding the strong group could not be removed'),
    )
  return node
}

/** Rejects when the mesh turns this server away before it is ready; otherwise never settles. */
function refusal(node: MeshNode, dataDir: string): Promise<never> {
  return new Promise((_, reject) => {
    const onRefused = ({
      peer,
      reason,
      detail,
      by,
    }: {
      peer: string
      reason: RefusalReason
      detail: string
      by: string
    }) => {
      if (by !== 'remote' || !FINAL_REFUSALS.has(reason)) return
      const advice =
        reason === 'name-in-use'
          ? `if this server has lost its disk, run \`silo-mesh release ${node.identity.serverId}\` on another server and repeat; ` +
            `otherwise give another --server, and remove ${dataDir}`
          : `check the token, and remove ${dataDir} before you try another`
      reject(
        new RefusedError(`${peer} does not let this server in: ${advice}`, {
          cause: new LinkRefusedError(reason, detail),
        }),
      )
    }
    node.on('linkRefused', onRefused)
    node.ready.then(
      () => node.off('linkRefused', onRefused),
      () => undefined,
    )
  })
}
