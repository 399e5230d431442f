import type { MeshNodeOptions } from '../../src/node/config/config.js'
import { MeshNode } from '../../src/node/mesh-node.js'
import { resolveSettings } from '../../src/server/settings.js'

/** Only its form matters, because the workload gives its `GameServer` the simulated database. */
const SAVES = 'postgres://simulated/game'

/** Starts a node with the settings that `startServer` makes of these options. */
export async function startAsServer(options: MeshNodeOptions): Promise<MeshNode> {
  const { node } = await resolveSettings(options, SAVES, {}, options.environment!)
  return MeshNode.start(node)
}
