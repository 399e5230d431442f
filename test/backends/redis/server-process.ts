import { RedisBackend } from '../../../src/backends/redis/redis-backend.js'
import { backendProcess } from '../../../src/testing.js'

/** A server on the Redis that the conformance suite uses. */
await backendProcess((place) => new RedisBackend(JSON.parse(place)))
