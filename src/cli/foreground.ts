import { type AdminServer, serveAdmin } from '../admin/serve-admin.js'
import { ConfigError, LinkRefusedError, type RefusalReason } from '../base/model/errors.js'
import type { Logger } from '../base/model/logger.js'
import { SUPERVISED_STOP_MS } from '../base/model/timings.js'
import { onAbort, whenAborted } from '../base/util/abort.js'
import { type FileConfig, hasData, nodeOptions } from '../data-directory/config-file.js'
import { RETIRED_FILE } from '../durable/commit/set-aside.js'
import type { GameApiOptions } from '../game-api/serve.js'
import { doubtAboutSecret } from '../mesh/trust/key-files.js'
import { serverAccess } from '../node/access/server.js'
import type { MeshNodeOptions } from '../node/config/config.js'
import { MeshNode } from '../node/mesh-node.js'
import type { CommandContext } from '../terminal/context.js'
import { RefusedError } from './errors.js'
import { consumeFounding, founded, isToFound } from './founding.js'

export interface ForegroundOptions {
  readonly dataDir: string
  readonly config: FileConfig
  readonly logger: Logger
  /** Whether the server is joining for the first time, in which case a permanent refusal ends the command. */
  readonly isFirstEntry: boolean
  /** Whether the end of standard input stops the node, in place of a signal. */
  readonly isSupervised?: boolean | undefined
  readonly gameApi?: GameApiOptions | undefined
  readonly onStarted: (node: MeshNode, admin: AdminServer) => void
}

/** Refusals that only an operator can change. */
const FINAL_REFUSALS: ReadonlySet<RefusalReason> = new Set([
  'wrong-secret',
  'wrong-cluster',
  'name-in-use',
  'unsupported-version',
])

/**
 * Runs a node until SIGINT or SIGTERM, until `silo-mesh leave` has ended it, or until a disposable one is retired.
 * @throws as `MeshNode.start`; RefusedError, DiskError
 */
export async function runInForeground(
  context: CommandContext,
  options: ForegroundOptions,
): Promise<{ readonly hasLeft: boolean; readonly needsRestart?: true }> {
  const { dataDir, config, logger } = options
  const { signal, release } = context.interruption(options.isSupervised ? SUPERVISED_STOP_MS : undefined)
  try {
    const nodeConfig = nodeOptions(dataDir, config)
    context.queueStandardError?.(logger)
    const node = await startNode(context, dataDir, {
      ...nodeConfig,
      environment: context.environment,
      logger,
    })
    let admin: AdminServer | undefined
    try {
      // The game API closes with the node.
      if (options.gameApi) await (await import('../game-api/serve.js')).serveGameApi(node, options.gameApi)
      const asked = new AbortController()
      const stop = AbortSignal.any([signal, asked.signal])
      admin = await serveAdmin(node, {
        http: config.http,
        metricItems: config.metric_items,
        onStop: () => asked.abort('silo-mesh stop'),
      })
      const refused = options.isFirstEntry ? refusal(node, dataDir) : undefined
      options.onStarted(node, admin)
      const left = new Promise<void>((resolve) => node.on('stopped', resolve))
      const end = await Promise.race([whenAborted(stop), left, disposal(node), ...(refused ? [refused] : [])])
      if (end === 'disposed') return { hasLeft: false, needsRestart: true }
      if (stop.aborted) logger.info({ signal: stop.reason }, 'stopping; a second signal kills')
      // A departure that is not complete leaves no marker, and needs another start.
      return {
        hasLeft: !stop.aborted && (await context.environment.disk.list(dataDir)).includes(RETIRED_FILE),
      }
    } finally {
      // The socket outlives the node, so that `silo-mesh stop` returns only when the directory is free.
      await node.stop().finally(() => admin?.close())
    }
  } finally {
    release()
  }
}

/** Starts the node. Without peers, the first start after `init` founds the strong group, even if that start is interrupted. */
async function startNode(
  { environment: { disk } }: CommandContext,
  dataDir: string,
  options: MeshNodeOptions,
): Promise<MeshNode> {
  if (!(await isToFound(disk, dataDir))) return MeshNode.start(options)
  // A mesh that does not exist yet cannot depend on a misread secret, so only here is that refused.
  const doubt = await doubtAboutSecret(disk, options.secretFile!)
  if (doubt && !(await hasData(disk, dataDir))) throw new ConfigError(doubt)
  // Each of the peers may have had its own `init`, so they have to agree on the founder.
  if (options.peers?.length) {
    await consumeFounding(disk, dataDir)
    return MeshNode.start(options)
  }
  // If an earlier start founded the group but died before removing the marker, nothing is founded again.
  const node = await MeshNode.start({ ...options, found: 'without-asking' })
  founded(node)
    .then(() => consumeFounding(disk, dataDir))
    .then(
      () => options.logger?.info({ groupId: node.raft.view()?.groupId }, 'founded the Raft group'),
      (error: unknown) =>
        options.logger?.warn({ error }, 'the marker file for founding the Raft group could not be removed'),
    )
  return node
}

/** Resolves when a disposable server finds itself retired, after which only a restart makes it of use. */
function disposal(node: MeshNode): Promise<'disposed'> {
  const { config, isStopping, retired } = serverAccess(node)
  return new Promise((resolve) => {
    onAbort(retired, () => config.disposable && !isStopping() && resolve('disposed'))
  })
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
          ? `if this server has lost its disk, run \`silo-mesh members retire ${node.identity.serverId}\` on another server and repeat; ` +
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
