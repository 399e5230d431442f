import { ConfigError } from '../../base/model/errors.js'
import type { Disk, Environment, KeyPair } from '../../base/ports/environment.js'
import { decodeLeniently } from '../../base/util/decode-text.js'
import { canBeFile, readFileBytes } from '../../base/util/file-bytes.js'
import { pathForMessage } from '../../base/util/secret-text.js'
import { writeTextFile } from '../../base/util/text-file.js'
import { MIN_SECRET_BYTES } from '../link/link-manager-options.js'
import { KEY_BYTES } from './core/entries.js'
import { type MeshSecrets, mergeRotated } from './core/secrets.js'

export const SERVER_KEY_NAME = 'server.key'
/** What `init` and a token give to a server. */
export const SECRET_NAME = 'mesh.key'
/** The node writes this one after each rotation. The file that its options name may be read-only. */
export const ROTATED_NAME = 'mesh-rotated.key'
const MAX_KEY_FILE_BYTES = 4096

/**
 * The key pair that identifies this server. Its file has 64 hex digits, and the first start makes it. Without a file the key
 * is new at every start. @throws ConfigError, DiskError
 */
export async function loadServerKey(
  { disk, network, random }: Environment,
  path: string | undefined,
): Promise<{ readonly keyPair: KeyPair; readonly isNew: boolean }> {
  const known = path === undefined ? undefined : await readPrivate(disk, path)
  if (known !== undefined) {
    if (!/^[0-9a-f]{64}$/.test(known))
      throw new ConfigError(`${path} does not hold a server key (64 hex digits)`)
    return { keyPair: network.keyPair(bytesOf(known, 'hex')), isNew: false }
  }
  const seed = random.bytes(KEY_BYTES)
  if (path !== undefined) await writePrivate(disk, path, [hexOf(seed)])
  return { keyPair: network.keyPair(seed), isNew: true }
}

/**
 * The first line has the first secret, as hex, base64 or base64url. Each further one has a generation and its secret.
 * Undefined: there is no such file. @throws ConfigError, DiskError
 */
export async function findSecrets(disk: Disk, path: string): Promise<MeshSecrets | undefined> {
  const [text, ...lines] = (await readPrivate(disk, path))?.split(/\s*\n/) ?? []
  if (text === undefined) return undefined
  // Node's decoder takes both alphabets of base64.
  const encoding = /^([0-9a-f]{2})+$/i.test(text)
    ? 'hex'
    : /^[\w+/-]+={0,2}$/.test(text)
      ? 'base64url'
      : undefined
  const first = encoding ? bytesOf(text, encoding) : new Uint8Array()
  if (first.length < MIN_SECRET_BYTES)
    throw new ConfigError(
      `secret file ${path} must hold at least ${MIN_SECRET_BYTES} bytes as hex or base64url, or as base64`,
    )
  const rotated = lines.map((line, index) => {
    const [, generation, secret] = /^([1-9]\d{0,14}) ([0-9a-f]{64})$/.exec(line) ?? []
    if (secret === undefined)
      throw new ConfigError(`secret file ${path}: line ${index + 2} must hold a generation and 64 hex digits`)
    return { generation: Number(generation), bytes: bytesOf(secret, 'hex') }
  })
  return { first, rotated: mergeRotated([], rotated) }
}

/** @throws ConfigError, DiskError */
export async function readSecrets(disk: Disk, path: string): Promise<MeshSecrets> {
  const secrets = await findSecrets(disk, path)
  if (!secrets)
    throw new ConfigError(
      `secret file ${pathForMessage(path)} does not exist: copy it from any server of the mesh`,
    )
  return secrets
}

/**
 * Describes a secret that looks like mistyped hex. Such a text is valid base64url and is read as that, since a mesh may
 * already run on it. @throws ConfigError, DiskError
 */
export async function doubtAboutSecret(disk: Disk, path: string): Promise<string | undefined> {
  const [text = ''] = (await readPrivate(disk, path))?.split(/\s*\n/) ?? []
  const isOdd = /^[0-9a-f]+$/i.test(text) && text.length % 2 === 1
  if (!isOdd && !/^0x[0-9a-f]+$/i.test(text)) return undefined
  const form = isOdd ? `has ${text.length} hex digits, an odd number` : 'begins with 0x'
  return `secret file ${path} ${form}, so it is read as base64url and is not the secret that those digits spell. Correct it, unless the mesh already runs on this very text`
}

/**
 * Returns a warning for each doubtful key file. One that every user may read still works, because Kubernetes mounts
 * secrets that way by default. @throws ConfigError, DiskError
 */
export async function warningsAboutKeys(
  disk: Disk,
  {
    dataDir,
    keyFile,
    secretFile,
  }: Readonly<Record<'dataDir' | 'keyFile' | 'secretFile', string | undefined>>,
): Promise<string[]> {
  const doubt = secretFile && (await doubtAboutSecret(disk, secretFile))
  const warnings = doubt ? [doubt] : []
  const inDataDir = (name: string) => dataDir && `${dataDir}/${name}`
  for (const path of [secretFile, keyFile ?? inDataDir(SERVER_KEY_NAME), inDataDir(ROTATED_NAME)])
    if (path && canBeFile(path) && disk.isOpenToOthers?.(path))
      warnings.push(`other users of this machine may read the key in ${path}. Change that: chmod 600 ${path}`)
  return warnings
}

/** Atomic and durable. @throws DiskError */
export function writeSecrets(disk: Disk, path: string, { first, rotated }: MeshSecrets): Promise<void> {
  const lines = rotated.map(({ bytes, generation }) => `${generation} ${hexOf(bytes)}`)
  return writePrivate(disk, path, [hexOf(first), ...lines])
}

async function readPrivate(disk: Disk, path: string): Promise<string | undefined> {
  const tooLarge = (size: number) => new ConfigError(`${path} has ${size} bytes, which is too many for a key`)
  const bytes = await readFileBytes(disk, path, MAX_KEY_FILE_BYTES, tooLarge)
  const text = bytes && decodeLeniently(bytes)
  return text?.trim().replace(/^(["'])(.*)\1$/, '$2')
}

function writePrivate(disk: Disk, path: string, lines: readonly string[]): Promise<void> {
  const [, directory = '.', name] = /^(?:(.*)[/\\])?(.*)$/s.exec(path)!
  return writeTextFile(disk, { directory: directory || '/', name: name! }, `${lines.join('\n')}\n`)
}

function bytesOf(text: string, encoding: 'hex' | 'base64url'): Uint8Array {
  return Uint8Array.from(Buffer.from(text, encoding))
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}
