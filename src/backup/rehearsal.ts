import type { Environment } from '../base/ports/environment.js'
import { type FileConfig, loadConfig, saveConfig } from '../data-directory/config-file.js'
import { writeSecrets } from '../mesh/trust/key-files.js'
import { REHEARSAL_KEY_NAME } from '../node/lifecycle/rehearsal.js'

const SECRET_BYTES = 32
/** What the node needs of a backup. The rest may hold the live mesh's secret, or the password of its backend. */
export const OF_THE_NODE = /^(journal-|snapshot-|ledger|server\.key$)/

/** The files of a backup that a rehearsal gets. */
export function filesOfRehearsal(names: readonly string[]): string[] {
  return names.filter((name) => OF_THE_NODE.test(name))
}

/** Gives a directory a secret of its own. A node that finds it there ignores every way to another mesh. */
export function markRehearsal({ disk, random }: Environment, dataDir: string): Promise<void> {
  return writeSecrets(disk, `${dataDir}/${REHEARSAL_KEY_NAME}`, {
    first: random.bytes(SECRET_BYTES),
    rotated: [],
  })
}

/** Writes the backup's config.json, if it has one, without the live mesh's addresses and ports. */
export async function writeRehearsalConfig(
  { disk }: Environment,
  backup: string,
  dataDir: string,
): Promise<void> {
  const live = await loadConfig(disk, backup)
  if (!live) return
  const { advertise, backend, http, listen, peers, second_backend, strong_keys, swarm, ...kept } = live
  const config: FileConfig = {
    ...kept,
    secret_file: REHEARSAL_KEY_NAME,
    listen: { host: '127.0.0.1', port: 0 },
  }
  await saveConfig(disk, dataDir, config)
}
