import { createPrivateKey, createPublicKey, type JsonWebKey, sign, verify } from 'node:crypto'
import type { Signer } from '../base/ports/environment.js'

/** A secret key of libsodium begins with its seed. */
const SEED_BYTES = 32

export const realSigner: Signer = {
  sign(message, { publicKey, secretKey }) {
    const key = {
      ...webKey(publicKey),
      d: Buffer.from(secretKey.subarray(0, SEED_BYTES)).toString('base64url'),
    }
    return Uint8Array.from(sign(null, message, createPrivateKey({ format: 'jwk', key })))
  },
  verify(message, { publicKey, signature }) {
    try {
      return verify(null, message, createPublicKey({ format: 'jwk', key: webKey(publicKey) }), signature)
    } catch {
      return false
    }
  },
}

function webKey(publicKey: Uint8Array): JsonWebKey {
  return { kty: 'OKP', crv: 'Ed25519', x: Buffer.from(publicKey).toString('base64url') }
}
