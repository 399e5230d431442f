import type { Environment } from '../../base/ports/environment.js'
import { contentHash } from '../../base/util/content-hash.js'
import { readTextFile, writeTextFile } from '../../base/util/text-file.js'

export const TOKEN_FILE = 'dashboard.token'
const TOKEN_BYTES = 24
const TOKEN = /^[\w-]{32,}$/

/** The token is kept in a file, so that an open dashboard survives a restart. Without a directory it is new each time. */
export async function dashboardToken(
  { disk, random }: Environment,
  directory: string | undefined,
): Promise<string> {
  const kept = directory && (await readTextFile(disk, `${directory}/${TOKEN_FILE}`, 4096))?.trim()
  if (kept && TOKEN.test(kept)) return kept
  const token = Buffer.from(random.bytes(TOKEN_BYTES)).toString('base64url')
  if (directory !== undefined) await writeTextFile(disk, { directory, name: TOKEN_FILE }, `${token}\n`)
  return token
}

/** Compares hashes, so that the time taken reveals nothing about the token. */
export function bearsToken(authorization: string | undefined, token: string): boolean {
  return contentHash(authorization ?? '') === contentHash(`Bearer ${token}`)
}
