import { fileURLToPath } from 'node:url'
import { Redis } from 'ioredis'
import { type BackendSession, MeshNode, type MeshNodeOptions } from '../../src/index.js'
import { RedisBackend } from '../../src/redis.js'
import { reportToParent, serveParent } from './child.js'
import { RedisClient } from './redis-client.js'
import { monotonicMs } from './statistics.js'

export const STORAGE = 'vault'
export const ITEM = 'minecraft:diamond'
export const CHANNEL = 'changes'

/** A change as the observing process saw it, with the machine's monotonic clock. */
export interface Sighting {
  readonly system: 'mesh' | 'redis' | 'session'
  readonly quantity: number
  readonly atMs: number
}

let node: MeshNode | undefined
let client: RedisClient | undefined
let subscriber: Redis | undefined
let session: BackendSession | undefined

async function watchMesh(options: Omit<MeshNodeOptions, 'serverId'>): Promise<void> {
  const started = await MeshNode.start({ serverId: 'observer', ...options })
  node = started
  await started.ready
  const changes = started.storage(STORAGE).changes()
  const watch = async () => {
    for await (const { quantity } of changes) {
      reportToParent({ system: 'mesh', quantity: Number(quantity), atMs: monotonicMs() } satisfies Sighting)
    }
  }
  watch().catch((error: unknown) => {
    console.error(error)
    process.exit(1)
  })
}

async function watchRedis(port: number): Promise<void> {
  client = await RedisClient.connect(port)
  client.onMessage = (_, message) => {
    reportToParent({ system: 'redis', quantity: Number(message), atMs: monotonicMs() } satisfies Sighting)
  }
  await client.subscribe(CHANNEL)
}

/** With the client that the backend uses. */
async function watchByIoredis(port: number): Promise<void> {
  subscriber = new Redis(port, '127.0.0.1')
  subscriber.on('message', (_, message) => {
    reportToParent({ system: 'redis', quantity: Number(message), atMs: monotonicMs() } satisfies Sighting)
  })
  await subscriber.subscribe(CHANNEL)
}

/** Pieces as a session gets them, without a node. */
async function watchSession({ clusterId, url }: { clusterId: string; url: string }): Promise<void> {
  session = await new RedisBackend({ url }).connect({
    clusterId,
    serverId: 'observer',
    onNews: (what) => {
      if (typeof what !== 'object') return
      reportToParent({ system: 'session', quantity: what[0]!.to, atMs: monotonicMs() } satisfies Sighting)
    },
  })
  await session.cells.positions('')
}

const handlers = { watchMesh, watchRedis, watchByIoredis, watchSession }
export type ObserverChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  serveParent(handlers, async () => {
    client?.close()
    subscriber?.disconnect()
    await session?.close()
    await node?.stop()
  })
}
