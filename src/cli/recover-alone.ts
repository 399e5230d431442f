import { offlineOptions } from '../backup/offline-node.js'
import { NoQuorumError } from '../base/model/errors.js'
import { Deadline } from '../base/util/deadline.js'
import { type FileConfig, nodeOptions } from '../data-directory/config-file.js'
import { ForeignJournalError } from '../durable/commit/foreign-journal.js'
import { OFF_MARKER } from '../durable/ledger/off-marker.js'
import { segmentNumbers } from '../durable/ledger/segments.js'
import type { MeshNodeOptions } from '../node/config/config.js'
import { MAX_RETENTION_MS } from '../node/config/node-options.js'
import { MeshNode } from '../node/mesh-node.js'
import type { RaftView } from '../node/status/status.js'
import type { CommandContext } from '../terminal/context.js'
import { createLogger } from '../terminal/logs.js'
import { founded } from './founding.js'

/** A recovered server leads after an election timeout or two. */
const RECOVERY_TIMEOUT_MS = 30_000
const RECOVERY_LOCK = 'silo-mesh:recovery'

/** A run without the ledger would leave a gap in it. The game's limits are unknown here, so this one deletes no line. */
const WITH_WHOLE_LEDGER: Partial<MeshNodeOptions> = {
  ledger: {
    retentionMs: MAX_RETENTION_MS,
    maxBytes: Number.MAX_SAFE_INTEGER,
    maxCopiedBytes: Number.MAX_SAFE_INTEGER,
  },
}

export interface Recovered {
  readonly serverId: string
  readonly view: RaftView
  /** Members that are voters no longer. */
  readonly others: readonly string[]
}

/** Starts the server once, as the only voter of its strong group. An embedded one has no `config`. @throws as `MeshNode.start`; NoQuorumError */
export async function recoverAlone(
  context: CommandContext,
  dataDir: string,
  config: FileConfig | undefined,
): Promise<Recovered> {
  const { environment } = context
  const recovery = {
    recoverRaft: 'accept-data-loss',
    logger: await createLogger(context, 'warn', undefined),
  } as const
  const node = await (config
    ? MeshNode.start({ ...nodeOptions(dataDir, config), environment, ...recovery })
    : startWithoutGame(context, dataDir, recovery))
  try {
    await waitUntilFounded(context, node)
    // Taking a lock commits an entry in the new epoch, which commits the recovered log and journals that commit
    // index.
    await node.locks.executeAtomic(RECOVERY_LOCK, () => undefined, { timeoutMs: RECOVERY_TIMEOUT_MS })
    const others = node.members.list().flatMap(({ serverId, self }) => (self ? [] : [serverId]))
    return { serverId: node.identity.serverId, view: node.raft.view()!, others }
  } finally {
    await node.stop(config ? {} : { keepRights: true })
  }
}

/** The options of an embedded server are in its game's code. Offline it needs only its name, which its journal reveals by refusing another. */
async function startWithoutGame(
  { environment, variables }: CommandContext,
  dataDir: string,
  options: Partial<MeshNodeOptions>,
): Promise<MeshNode> {
  const names = await environment.disk.list(dataDir)
  const hasLedger = segmentNumbers(names).length > 0 && !names.includes(OFF_MARKER)
  const startAs = async (serverId: string) =>
    MeshNode.start({
      ...(await offlineOptions(environment, dataDir, { cluster_id: 'offline', server_id: serverId })),
      // The game may pass `onlyCopy`, and a start as a copy would discard its checkpoints for good.
      confirmMoves: true,
      onlyCopy: variables.SILO_MESH_ONLY_COPY?.toLowerCase() === 'true',
      ...(hasLedger && WITH_WHOLE_LEDGER),
      ...options,
    })
  return startAs('local').catch((error: unknown) => {
    if (error instanceof ForeignJournalError) return startAs(error.owner)
    throw error
  })
}

async function waitUntilFounded({ environment }: CommandContext, node: MeshNode): Promise<void> {
  const deadline = new Deadline({
    environment,
    timeoutMs: RECOVERY_TIMEOUT_MS,
    expired: () =>
      new NoQuorumError(
        `this server has not become leader after ${RECOVERY_TIMEOUT_MS} ms: check its log, and try again`,
      ),
  })
  try {
    await deadline.wait(founded(node))
  } finally {
    deadline.dispose()
  }
}
