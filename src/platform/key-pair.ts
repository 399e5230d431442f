import { createPrivateKey, createPublicKey } from 'node:crypto'
import { InvalidArgumentError } from '../base/model/errors.js'
import type { KeyPair } from '../base/ports/environment.js'

/** Bytes of seed that a key pair is derived from; what a node keeps on disk. */
const KEY_SEED_BYTES = 32
/** What precedes the seed in the PKCS #8 form of an Ed25519 key (RFC 8410). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex')

/**
 * The Ed25519 key pair of a seed: the same seed always gives the same pair. It has the layout of libsodium, but is
 * derived by Node, so that a server without links needs no native addon.
 * @throws InvalidArgumentError when the seed is not `KEY_SEED_BYTES` long.
 */
export function keyPairFromSeed(seed: Uint8Array): KeyPair {
  if (seed.length !== KEY_SEED_BYTES) {
    throw new InvalidArgumentError(`a key seed has ${KEY_SEED_BYTES} bytes, not ${seed.length}`)
  }
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: 'der', type: 'pkcs8' })
  const publicKey = Uint8Array.from(
    Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x!, 'base64url'),
  )
  return { publicKey, secretKey: Uint8Array.of(...seed, ...publicKey) }
}
