import * as v from 'valibot'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { hashString } from '../../base/util/text-hash.js'
import { MIN_SECRET_BYTES } from '../../mesh/link/link-manager-options.js'

export const MAX_TOKEN_LENGTH = 8192
/** The most servers named in a token. A new server learns of the rest from the first that answers. */
export const MAX_TOKEN_ADDRESSES = 8
const PREFIX = 'silo-mesh-1'
const CHECKSUM_SEED = 0x5110

const bytes = v.pipe(
  v.string(),
  v.regex(/^[\w-]+$/),
  v.transform((text): Uint8Array => Uint8Array.from(Buffer.from(text, 'base64url'))),
  v.minLength(MIN_SECRET_BYTES),
)

const schema = v.strictObject({
  cluster_id: v.string(),
  addresses: v.pipe(v.array(v.string()), v.maxLength(MAX_TOKEN_ADDRESSES)),
  /** The public keys of mesh servers. The proof is revealed only to a server with one of these keys. */
  server_keys: v.optional(v.pipe(v.array(bytes), v.maxLength(MAX_TOKEN_ADDRESSES))),
  /** The invite's secret. The strong keys hold its hash, along with the lifetime, uses and role. */
  proof: v.optional(bytes),
  /** The mesh secret, in place of a proof, for servers that meet only at a backend and have no encrypted channel. */
  secret: v.optional(bytes),
  /** With `secret`, the options that the new server inherits, as JSON. With a proof they come in the mesh's answer. */
  settings: v.optional(v.string()),
  /** The backend as in config.json, without a password. The CLI validates it with the rest of the configuration. */
  backend: v.optional(v.record(v.string(), v.unknown())),
  strong_keys: v.optional(v.picklist(['backend', 'mesh'])),
  swarm: v.optional(v.strictObject({ topic: v.string(), dht: v.array(v.string()) })),
})

/** The decoded content of a token. */
export type TokenContent = v.InferOutput<typeof schema>

/**
 * Encodes a token as `silo-mesh-1.<base64url of JSON>.<checksum>`, a single shell word that starts with its version.
 */
export function encodeToken(content: TokenContent): string {
  const asText = (value?: Uint8Array) => value && Buffer.from(value).toString('base64url')
  const { proof, secret, server_keys: keys } = content
  const text = JSON.stringify({
    ...content,
    proof: asText(proof),
    secret: asText(secret),
    server_keys: keys?.map(asText),
  })
  const body = Buffer.from(text).toString('base64url')
  return `${PREFIX}.${body}.${checksum(body)}`
}

/** @throws InvalidArgumentError; its message never repeats the token */
export function decodeToken(text: string): TokenContent {
  // A token has none of these characters. Chats and mail programs add them when they quote or wrap it.
  const [prefix, body = '', sum, ...rest] = text.replace(/[\s\p{Cf}\p{Quotation_Mark}`<>\\]/gu, '').split('.')
  if (text.length > MAX_TOKEN_LENGTH || prefix !== PREFIX) {
    throw new InvalidArgumentError(
      `that is not an invite token: a token begins with ${PREFIX}. and comes from \`silo-mesh invite\``,
    )
  }
  // The checksum only detects a truncated copy. Forgeries are detected by the mesh.
  if (rest.length > 0 || sum !== checksum(body))
    throw new InvalidArgumentError('the invite token is damaged, perhaps cut off while copying')
  const result = v.safeParse(schema, parseBody(body))
  if (!result.success || (result.output.proof === undefined) === (result.output.secret === undefined))
    throw new InvalidArgumentError('the invite token has parts that this version does not know')
  const { addresses, backend, swarm } = result.output
  if (addresses.length === 0 && !backend && !swarm)
    throw new InvalidArgumentError('the invite token names no server')
  return result.output
}

function parseBody(body: string): unknown {
  try {
    return JSON.parse(Buffer.from(body, 'base64url').toString('utf8'))
  } catch {
    return undefined
  }
}

function checksum(body: string): string {
  return (hashString(CHECKSUM_SEED, body) >>> 0).toString(16).padStart(8, '0')
}
