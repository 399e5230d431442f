import { register } from 'node:module'
import t from 'tap'
import { ConfigError, MeshNode } from '../../../src/index.js'

t.test('without ioredis a server says what to install', async (t) => {
  const hooks = `export async function resolve(name, context, next) {
    if (name !== 'ioredis') return next(name, context)
    throw Object.assign(new Error("Cannot find package 'ioredis'"), { code: 'ERR_MODULE_NOT_FOUND' })
  }`
  register(`data:text/javascript,${encodeURIComponent(hooks)}`)
  const options = { clusterId: 'test', serverId: 'a', secret: new Uint8Array(32) }
  const started = MeshNode.start({ ...options, backend: { type: 'redis' } })
  await t.rejects(
    started,
    new ConfigError('the Redis backend needs the package ioredis: npm install ioredis'),
  )
  const alone = await MeshNode.start({ ...options, durability: 'memory' })
  await alone.stop()
})
