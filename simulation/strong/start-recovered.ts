import { ConfigError } from '../../src/base/model/errors.js'
import type { MeshNodeOptions } from '../../src/node/config/config.js'
import { MeshNode } from '../../src/node/mesh-node.js'

/**
 * As `silo-mesh raft recover` does. A server whose group has ended, or that belongs to none, gets an error. It then starts
 * as its program says.
 */
export async function startRecovered(options: MeshNodeOptions): Promise<MeshNode> {
  const { found: _, ephemeral: __, ...rest } = options
  try {
    return await MeshNode.start({ ...rest, recoverRaft: 'accept-data-loss' })
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    return MeshNode.start(options)
  }
}
