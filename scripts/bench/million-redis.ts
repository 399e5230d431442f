import { setTimeout as delay } from 'node:timers/promises'
import { itemName, KINDS, quantityOf, storageName } from './million-storages.js'
import { encodeCommand, RedisClient } from './redis-client.js'
import { startRedis } from './redis-server.js'
import type { Workplace } from './workplace.js'

const STORAGES_A_PIPELINE = 1_000
const POLL_MS = 20

export const REDIS_SETTINGS = 'one hash for each storage, restarted from an RDB file, default encodings'

/** Measures a Redis that restarts with the same quantities, and then feeds a replica. Returns undefined if there is no redis-server here. */
export async function restartRedis(
  workplace: Workplace,
  storages: number,
): Promise<{ cpuSeconds: number; residentMb: number; syncSeconds: number } | undefined> {
  const first = await startRedis(workplace, 'none')
  if (!first) return undefined
  const writer = await RedisClient.connect(first.port)
  for (let from = 0; from < storages; from += STORAGES_A_PIPELINE) {
    const commands = Array.from({ length: Math.min(STORAGES_A_PIPELINE, storages - from) }, (_, offset) => {
      const storage = from + offset
      const fields = Array.from({ length: KINDS }, (_, kind) => [
        itemName(storage, kind),
        quantityOf(storage, kind),
      ])
      return encodeCommand(['HSET', storageName(storage), ...fields.flat()])
    })
    await writer.pipeline(commands.join(''), commands.length)
  }
  await writer.command('SAVE')
  await writer.command('FLUSHDB')
  writer.close()

  const second = (await startRedis(workplace, 'none', first.directory))!
  const reader = await RedisClient.connect(second.port)
  const figure = async (name: string) =>
    Number(new RegExp(`^${name}:(.+)$`, 'm').exec(String(await reader.command('INFO')))![1])
  const left = await reader.command('HINCRBY', storageName(0), itemName(0, 0), -1)
  if (left !== quantityOf(0, 0) - 1) throw new Error(`Redis has ${left} items after its restart`)
  const cpuSeconds = (await figure('used_cpu_sys')) + (await figure('used_cpu_user'))
  // Redis samples its resident memory ten times a second.
  await delay(10 * POLL_MS)
  const residentMb = (await figure('used_memory_rss')) / 1e6

  // Redis otherwise waits five seconds for further replicas.
  await reader.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0)
  reader.close()
  const replica = await RedisClient.connect((await startRedis(workplace, 'none'))!.port)
  const beganMs = performance.now()
  await replica.command('REPLICAOF', '127.0.0.1', second.port)
  while (!String(await replica.command('INFO', 'replication')).includes('master_link_status:up'))
    await delay(POLL_MS)
  const syncSeconds = (performance.now() - beganMs) / 1_000
  replica.close()
  return { cpuSeconds, residentMb, syncSeconds }
}
