/**
 * A backend that lets servers share Redis instead of linking directly. It needs the package `ioredis`.
 * @module silo-mesh/redis
 */

export { RedisBackend, type RedisBackendOptions } from './backends/redis/redis-backend.js'
export type { RedisClientOptions } from './backends/redis/redis-place.js'
