import { spawnSync } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { redisProgram } from '../../src/platform/database-programs.js'
import { freePort } from '../../src/platform/free-port.js'
import { RedisClient } from './redis-client.js'
import type { Workplace } from './workplace.js'

/** How Redis keeps its data: only in memory, synced once a second, or each write synced before it answers. */
export type RedisDurability = 'none' | 'fsync-everysec' | 'fsync-always'

const START_TIMEOUT_MS = 60_000
const RETRY_MS = 20

export interface RedisServer {
  readonly port: number
  readonly directory: string
}

/** Starts a Redis of its own that ends with the workplace; undefined when there is no redis-server here. */
export async function startRedis(
  workplace: Workplace,
  durability: RedisDurability,
  formerDirectory?: string,
): Promise<RedisServer | undefined> {
  if (spawnSync('redis-server', ['--version']).error) return undefined
  const port = await freePort()
  const directory = formerDirectory ?? (await workplace.directory('redis'))
  const append =
    durability === 'none'
      ? ['--appendonly', 'no']
      : ['--appendonly', 'yes', '--appendfsync', durability.slice('fsync-'.length)]
  const program = redisProgram(directory, port, append)
  workplace.onClose(() => program.kill())
  await program.start()
  await answers(port)
  return { port, directory }
}

/** Redis listens before it has loaded its data. */
async function answers(port: number): Promise<void> {
  const limitMs = performance.now() + START_TIMEOUT_MS
  for (;;) {
    try {
      const client = await RedisClient.connect(port)
      await client.command('PING')
      client.close()
      return
    } catch (error) {
      if (performance.now() > limitMs) throw new Error('redis-server does not answer', { cause: error })
      await delay(RETRY_MS)
    }
  }
}
