import { Redis } from 'ioredis'
import { IN_STOCK, NetworkLoad, operationId, TICK } from './network-load.js'
import { startRedis } from './redis-server.js'
import type { Workplace } from './workplace.js'

/** Adds ARGV[2] to an item unless that overdraws it. With a second key it does so once for that operation id,
 * and with a third argument it logs the change under that actor. */
const SCRIPT = `
local change = tonumber(ARGV[2])
if change < 0 and tonumber(redis.call('HGET', KEYS[1], ARGV[1]) or '0') + change < 0 then return 0 end
if KEYS[2] and not redis.call('SET', KEYS[2], 1, 'NX', 'EX', 86400) then return 1 end
redis.call('HINCRBY', KEYS[1], ARGV[1], change)
if ARGV[3] then
  redis.call('XADD', 'ledger', 'MAXLEN', '~', 500000, '*', 'storage', KEYS[1], 'item', ARGV[1], 'change', change, 'by', ARGV[3])
end
return 1`

export interface RedisSettings {
  readonly appendfsync: 'everysec' | 'always'
  /** How many pipelines are in flight. */
  readonly pipelines: number
}

/** Redis as most people run it. A crash of the machine loses up to a second of acknowledged writes. */
export const USUAL_REDIS: RedisSettings = { appendfsync: 'everysec', pipelines: 4 }
/** Redis as durable as a journal: each tick waits for the disk. */
export const DURABLE_REDIS: RedisSettings = { appendfsync: 'always', pipelines: 1 }

/** The same load on a Redis with an append-only file and a replica, through ioredis. */
export class NetworkRedis {
  private constructor(
    private readonly client: Redis,
    private readonly script: string,
    private readonly load: NetworkLoad,
    private readonly settings: RedisSettings,
  ) {}

  /** What a client in another process needs. */
  get access(): { port: number; script: string } {
    return { port: this.client.options.port!, script: this.script }
  }

  /** Undefined when Redis is not installed. */
  static async start(
    workplace: Workplace,
    storages: number,
    settings: RedisSettings,
  ): Promise<NetworkRedis | undefined> {
    const durability = `fsync-${settings.appendfsync}` as const
    const primary = await startRedis(workplace, durability)
    const replica = primary && (await startRedis(workplace, durability))
    if (!primary || !replica) return undefined
    const [client, ofReplica] = [primary, replica].map(({ port }) => new Redis(port, '127.0.0.1')) as [
      Redis,
      Redis,
    ]
    workplace.onClose(async () => client.disconnect())
    await client.config('SET', 'repl-diskless-sync-delay', 0)
    await ofReplica.replicaof('127.0.0.1', primary.port)
    ofReplica.disconnect()
    const redis = new NetworkRedis(
      client,
      String(await client.script('LOAD', SCRIPT)),
      new NetworkLoad(storages),
      settings,
    )
    await redis.stock()
    return redis
  }

  async play(seconds: number, hasIds: boolean): Promise<number> {
    const endMs = performance.now() + seconds * 1_000
    const counts = await Promise.all(
      Array.from({ length: this.settings.pipelines }, () => this.sendUntil(endMs, hasIds)),
    )
    await this.client.wait(1, 0)
    return counts.reduce((sum, count) => sum + count)
  }

  private async sendUntil(endMs: number, hasIds: boolean): Promise<number> {
    const { client, load, script } = this
    let operations = 0
    do {
      const pipeline = client.pipeline()
      for (let count = 0; count < TICK; count++) {
        const { change, item, number, storage } = load.next()
        if (hasIds) pipeline.evalsha(script, 2, storage, `id:${operationId(number)}`, item, change)
        else if (change > 0) pipeline.hincrby(storage, item, change)
        else pipeline.evalsha(script, 1, storage, item, change)
      }
      const refused = (await pipeline.exec())!.find(([error, answer]) => error !== null || answer === 0)
      if (refused) throw new Error('Redis refused an operation', { cause: refused[0] })
      operations += TICK
    } while (performance.now() < endMs)
    return operations
  }

  private async stock(): Promise<void> {
    const { client, load } = this
    const items = Object.fromEntries(load.items.map((item) => [item, IN_STOCK]))
    for (let first = 0; first < load.storages.length; first += TICK) {
      const pipeline = client.pipeline()
      for (const storage of load.storages.slice(first, first + TICK)) pipeline.hset(storage, items)
      await pipeline.exec()
    }
    await client.wait(1, 0)
  }
}
