// The store of one's own in docs/guide/save-stores.md. Redis needs `appendfsync always` for it, and no automatic failover.
import type { Redis } from 'ioredis'
import {
  customSaves,
  type ItemCounts,
  type SaveDescription,
  type SaveDriver,
  type SaveSwap,
} from 'silo-mesh/server'

/** Each table is two hashes by id, one of states and one of marks. */
const keysOf = (table: string) => [`saves:${table}`, `marks:${table}`] as const

const SWAP = `
local swaps, mayBeRepeated = cjson.decode(ARGV[1]), ARGV[2] == 'true'
for i, swap in ipairs(swaps) do
  local stored = redis.call('HGET', KEYS[2 * i], swap.id) or cjson.null
  if stored ~= swap.expected and not (mayBeRepeated and stored == swap.mark) then return 0 end
end
for i, swap in ipairs(swaps) do
  redis.call('HSET', KEYS[2 * i - 1], swap.id, swap.json)
  redis.call('HSET', KEYS[2 * i], swap.id, swap.mark)
end
return 1`
const READ = `return { redis.call('HGET', KEYS[1], ARGV[1]), redis.call('HGET', KEYS[2], ARGV[1]) }`
const REMOVE = `
if redis.call('HGET', KEYS[2], ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('HDEL', KEYS[1], ARGV[1])
return redis.call('HDEL', KEYS[2], ARGV[1])`

export function redisDriver(redis: Redis): SaveDriver {
  const run = (script: string, keys: readonly string[], ...values: string[]) =>
    redis.eval(script, keys.length, ...keys, ...values)
  const swapIf = async (swaps: readonly SaveSwap[], mayBeRepeated: boolean) => {
    const keys = swaps.flatMap(({ table }) => keysOf(table))
    return (await run(SWAP, keys, JSON.stringify(swaps), String(mayBeRepeated))) === 1
  }
  return {
    async read({ id, table }) {
      const [json, mark] = (await run(READ, keysOf(table), id)) as [string | null, string | null]
      return json === null ? undefined : { json, mark }
    },
    swap: (swap) => swapIf([swap], false),
    swapAll: (swaps) => swapIf(swaps, true),
    remove: async ({ expected, id, table }) => (await run(REMOVE, keysOf(table), id, expected ?? '')) === 1,
    async *list(table) {
      yield* await redis.hkeys(keysOf(table)[0])
    },
  }
}

export function playersIn(redis: Redis) {
  const driver = redisDriver(redis)
  const player: SaveDescription<ItemCounts> = {
    create: () => ({ gold: 100 }),
    inventory: (bag) => bag,
    store: customSaves(driver, 'players'),
  }
  return player
}
