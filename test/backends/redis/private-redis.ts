import { spawnSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import type { Test } from 'tap'
import { redisProgram } from '../../../src/platform/database-programs.js'
import { freePort } from '../../../src/platform/free-port.js'
import type { ServerProgram } from '../../../src/platform/server-program.js'
import { until } from '../../until.js'

/** Why tests that stop a Redis cannot run here; false when they can. */
export const withoutRedisServer = spawnSync('redis-server', ['--version']).error
  ? 'service missing: the program redis-server is not installed'
  : false

/** A Redis of the test's own, which it may kill. */
export class PrivateRedis {
  private program: ServerProgram | undefined
  private config: readonly string[] = []

  private constructor(
    readonly port: number,
    private readonly directory: string,
  ) {}

  static start(t: Test, options: readonly string[] = []): Promise<PrivateRedis> {
    return PrivateRedis.startWith(t, undefined, options)
  }

  /** With a file of its configuration, which it may change: sentinels do. */
  static async startWith(
    t: Test,
    config: string | undefined,
    options: readonly string[],
  ): Promise<PrivateRedis> {
    const directory = await mkdtemp(join(tmpdir(), 'silo-mesh-redis-'))
    const redis = new PrivateRedis(await freePort(), directory)
    t.teardown(async () => {
      await redis.kill()
      await rm(directory, { recursive: true, force: true })
    })
    if (config !== undefined) redis.config = [config]
    await redis.start(options)
    return redis
  }

  get url(): string {
    return `redis://127.0.0.1:${this.port}`
  }

  /** From now on, and until it is killed, all users need this password. */
  async protect(password: string): Promise<void> {
    const client = new Redis(this.url)
    await client.config('SET', 'requirepass', password)
    await client.quit()
  }

  async start(options: readonly string[] = []): Promise<void> {
    this.program = redisProgram(this.directory, this.port, [...this.config, ...options])
    await this.program.start()
    await until(async () => await answers(this.url))
  }

  /** 'SIGSTOP' freezes it, 'SIGCONT' lets it go on. */
  async signal(signal: 'SIGSTOP' | 'SIGCONT'): Promise<void> {
    await this.program?.signal(signal)
  }

  async kill(): Promise<void> {
    await this.program?.kill()
  }
}

/** Whether a Redis answers there. */
export async function answers(url: string): Promise<boolean> {
  const client = new Redis(url, { lazyConnect: true, retryStrategy: () => null })
  client.on('error', () => undefined)
  try {
    await client.connect()
    return true
  } catch {
    return false
  } finally {
    client.disconnect()
  }
}

export async function removeKeys(url: string, prefix: string): Promise<void> {
  const client = new Redis(url)
  for await (const keys of client.scanStream({ match: `${prefix}:*` })) {
    if ((keys as string[]).length > 0) await client.del(keys as string[])
  }
  await client.quit()
}
