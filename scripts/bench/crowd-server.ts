import { fileURLToPath } from 'node:url'
import { MeshNode, type MeshNodeOptions } from '../../src/index.js'
import { serveParent } from './child.js'

const nodes = new Map<string, MeshNode>()

/** Starts the servers together, and resolves with their addresses when all are ready. */
function start(
  servers: readonly Pick<MeshNodeOptions, 'serverId' | 'secret' | 'dataDir' | 'peers' | 'found'>[],
) {
  return Promise.all(
    servers.map(async (options) => {
      const node = await MeshNode.start({
        clusterId: 'bench',
        listen: { host: '127.0.0.1', port: 0 },
        ...options,
      })
      nodes.set(options.serverId, node)
      await node.ready
      return node.address
    }),
  )
}

function survey() {
  return [...nodes.values()].map((node) => {
    const { links, serverId, tier } = node.status()
    return {
      serverId,
      tier,
      links,
      alive: node.members.list().filter(({ status }) => status === 'alive').length,
    }
  })
}

async function deposit(serverId: string): Promise<void> {
  await nodes.get(serverId)!.storage('vault').deposit('diamond', 10).reached('STRONG', { timeoutMs: 60_000 })
}

async function withdraw(serverId: string): Promise<string> {
  const vault = nodes.get(serverId)!.storage('vault')
  return (await vault.withdraw('diamond', 3, { mode: 'backed', timeoutMs: 60_000 })).kind
}

const handlers = { start, survey, deposit, withdraw }
export type CrowdServerChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url))
  serveParent(handlers, async () => void (await Promise.all([...nodes.values()].map((node) => node.stop()))))
