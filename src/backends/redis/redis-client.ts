import { hash } from 'node:crypto'
import { InvalidArgumentError } from '../../base/model/errors.js'
import type { RedisConnection } from './redis-connection.js'
import { explainRedis } from './redis-errors.js'
import type { RedisScript } from './redis-scripts.js'

const digests = new Map<RedisScript, string>()

/**
 * Runs a script by its hash, and sends its text when the server does not have it: after a restart, for example.
 * @throws InvalidArgumentError when the keys have different hash tags: on a cluster they would be on different servers
 */
export async function runScript(
  client: RedisConnection,
  script: RedisScript,
  keys: readonly string[],
  values: readonly (string | number | Uint8Array)[],
): Promise<unknown> {
  requireOneSlot(keys)
  const words = [
    script.keys,
    ...keys,
    ...values.map((value) => (value instanceof Uint8Array ? bufferOf(value) : value)),
  ]
  try {
    return await client.callBuffer('EVALSHA', [digestOf(script), ...words])
  } catch (error) {
    if (!(error instanceof Error && error.message.startsWith('NOSCRIPT'))) throw explainRedis(error)
  }
  try {
    return await client.callBuffer('EVAL', [script.text, ...words])
  } catch (error) {
    throw explainRedis(error)
  }
}

/** The part of a key that decides about its slot. Keys here always have one. */
function tagOf(key: string): string {
  return key.slice(key.indexOf('{'), key.indexOf('}') + 1)
}

function requireOneSlot([first = '', ...others]: readonly string[]): void {
  const tag = tagOf(first)
  for (const key of others)
    if (tagOf(key) !== tag) throw new InvalidArgumentError(`the key ${key} lies outside the slot of ${first}`)
}

function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}

function digestOf(script: RedisScript): string {
  const known = digests.get(script) ?? hash('sha1', script.text)
  digests.set(script, known)
  return known
}
