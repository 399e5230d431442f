import { backendLoads } from './backend-loads.js'
import type { Benchmark } from './benchmark.js'
import { databases } from './databases.js'
import { redisBackend } from './redis-backend.js'
import { sqliteStalls } from './sqlite-stalls.js'

/** Each backend compared with what its usual client does on the same server. */
const PARTS: readonly Benchmark['run'][] = [redisBackend, databases.run, backendLoads.run, sqliteStalls.run]

/** What servers do through a backend, compared with its usual client on the same server. */
export const backends: Benchmark = {
  description: 'deposits through a backend, compared with its usual client on the same server',
  defaultSeconds: 60,
  run: async (context) => {
    const seconds = context.seconds / PARTS.length
    const results = []
    for (const part of PARTS) results.push(await part({ ...context, seconds }))
    return Object.assign({}, ...results)
  },
}
