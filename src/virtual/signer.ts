import type { Signer } from '../base/ports/environment.js'
import { contentHash } from '../base/util/content-hash.js'
import { sameBytes } from '../base/util/same-bytes.js'

/** A signature fits one message and one key. It protects nothing: the key pairs of a virtual network are random bytes. */
export const virtualSigner: Signer = {
  sign: (message, { publicKey }) => signatureOf(message, publicKey),
  verify: (message, { publicKey, signature }) => sameBytes(signatureOf(message, publicKey), signature),
}

function signatureOf(message: Uint8Array, publicKey: Uint8Array): Uint8Array {
  return new Uint8Array(Buffer.from(contentHash(Buffer.concat([publicKey, message]))))
}
