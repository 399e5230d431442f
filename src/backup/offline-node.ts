import { ConfigError, DialError, DiskFullError } from '../base/model/errors.js'
import { DEFAULT_TUNING } from '../base/model/tuning.js'
import type { Environment } from '../base/ports/environment.js'
import { copyFiles } from '../base/util/copy-files.js'
import { writeTextFile } from '../base/util/text-file.js'
import { MOVED_FILE } from '../durable/commit/copied-directory.js'
import { findSecrets, ROTATED_NAME } from '../mesh/trust/key-files.js'
import type { MeshNodeOptions } from '../node/config/config.js'
import { StillDisposableError } from '../node/lifecycle/disposable.js'
import { markOffline } from '../node/lifecycle/offline-network.js'
import { forRestore } from '../node/lifecycle/restored-directory.js'
import { MeshNode } from '../node/mesh-node.js'
import { makeTemporaryDirectory, removeTree } from '../platform/temporary-directory.js'

export interface Identity {
  readonly cluster_id: string
  readonly server_id: string
  readonly uses_backend?: boolean
}

/** A journal with the strong keys of a backend opens only with a backend, which need not answer. */
const WITH_ABSENT_BACKEND: Partial<MeshNodeOptions> = {
  backend: { name: 'offline', connect: () => Promise.reject(new DialError('this node is offline')) },
  strongKeys: 'backend',
}

/**
 * Starts a node that can reach nobody, on a directory that it treats as moved. It needs neither a config file nor the
 * mesh secret, so it also works for the backup of an embedded node.
 */
export async function startOffline(
  environment: Environment,
  dataDir: string,
  identity: Identity,
  options: Partial<MeshNodeOptions> = {},
): Promise<MeshNode> {
  await writeTextFile(environment.disk, { directory: dataDir, name: MOVED_FILE }, '\n')
  const offline = await offlineOptions(environment, dataDir, identity)
  const machineMemory = { read: () => undefined, write: () => undefined, forget: () => undefined }
  return MeshNode.start({
    ...offline,
    environment: forRestore({ ...offline.environment, machineMemory }),
    ...options,
  })
}

/** The options of a node that can reach nobody. */
export async function offlineOptions(
  environment: Environment,
  dataDir: string,
  { cluster_id: clusterId, server_id: serverId }: Identity,
): Promise<MeshNodeOptions & { readonly environment: Environment }> {
  const { disk, network, random } = environment
  // The node may write this file again, and must then find its first secret unchanged.
  const rotated = await findSecrets(disk, `${dataDir}/${ROTATED_NAME}`)
  const dial = () => Promise.reject(new DialError('this node is offline'))
  return {
    clusterId,
    serverId,
    dataDir,
    secret: rotated?.first ?? random.bytes(32),
    runTransfers: false,
    // Its member cell outlives it, and must not invite rights to a server whose options decline them.
    keeper: false,
    // The server's own limits are unknown here, and the default ones might delete its lines.
    ledger: false,
    environment: {
      ...environment,
      network: markOffline({
        listen: (given) => network.listen(given),
        keyPair: (seed) => network.keyPair(seed),
        dial,
      }),
    },
  }
}

/** Replays a backup in a temporary copy, which is the only real proof that it can be restored. @throws as `MeshNode.start` */
export async function withBackupNode<Result>(
  environment: Environment,
  backup: string,
  identity: Identity,
  use: (node: MeshNode) => Promise<Result>,
): Promise<Result> {
  const { disk } = environment
  const scratch = await makeTemporaryDirectory('silo-mesh-backup-')
  try {
    const names = (await disk.list(backup)).filter((name) => /^(journal-|snapshot-|server\.key$)/.test(name))
    await copyFiles(disk, backup, scratch, names)
    // The copy is thrown away, so packing it at the stop would only cost time.
    const tuning = { dormancy: { ...DEFAULT_TUNING.dormancy, stopMs: 0 } }
    const start = (options = {}) => startOffline({ ...environment, tuning }, scratch, identity, options)
    const node = await start().catch((error: unknown) => {
      if (error instanceof StillDisposableError) return start({ disposable: true })
      if (error instanceof ConfigError && identity.uses_backend) return start(WITH_ABSENT_BACKEND)
      throw error
    })
    return await use(node).finally(() => node.stop())
  } catch (error) {
    if (!(error instanceof DiskFullError)) throw error
    throw new DiskFullError(
      `${scratch} has no room for a trial copy of the backup: set TMPDIR to a directory on a larger disk`,
      { cause: error },
    )
  } finally {
    await removeTree(scratch)
  }
}
