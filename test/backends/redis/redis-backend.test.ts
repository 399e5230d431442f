import t from 'tap'
import { RedisBackend } from '../../../src/backends/redis/redis-backend.js'
import { backendConformance } from '../../../src/testing.js'
import { answers, removeKeys } from './private-redis.js'

const url = process.env.SILO_TEST_REDIS ?? 'redis://127.0.0.1:6379'

const skip = (await answers(url)) ? false : `service missing: no Redis at ${url}`

let count = 0
backendConformance(
  (name, body) => t.test(name, { skip }, body),
  () => {
    const prefix = `silo-test-${process.pid}-${count++}`
    return {
      open: () => new RedisBackend({ url, prefix }),
      place: JSON.stringify({ url, prefix }),
      close: () => removeKeys(url, prefix),
    }
  },
  { program: new URL('./server-process.js', import.meta.url) },
)
