import { adminAccess } from '../../node/access/admin.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Handlers } from '../handler.js'
import type { worldRoutes } from '../routes/worlds.js'
import { hostsByWorld } from '../world-hosts.js'

export function worldHandlers(node: MeshNode): Handlers<typeof worldRoutes> {
  const { worlds } = node
  const { isLastingHost, mayLackWrites } = adminAccess(node)
  return {
    worlds: async (_, send, signal) => {
      for (const [world, members] of hostsByWorld(node)) {
        if (signal.aborted) return
        const hosts = members.map(({ serverId }) => serverId)
        const hosted = worlds.list().includes(world)
        const lasting = hosts.filter(isLastingHost)
        const doubtful = lasting.length > 1 ? lasting.filter((host) => mayLackWrites(host, world)) : []
        await send({
          world,
          hosted,
          hosts,
          lasting_hosts: lasting,
          ...(doubtful.length > 0 && { doubtful_hosts: doubtful }),
        })
      }
    },
    world_add: async ({ timeout_ms: timeoutMs, world }) => {
      await worlds.add(world, { timeoutMs })
      return { world, hosted: true }
    },
    world_drop: async ({ force, timeout_ms: timeoutMs, world }) => {
      await worlds.drop(world, { force, timeoutMs })
      return { world, hosted: false }
    },
  }
}
