import { createHash } from 'node:crypto'
import fs from 'node:fs'
import { hostname } from 'node:os'

export const BOOT_ID_FILE = '/proc/sys/kernel/random/boot_id'

/**
 * Names this machine for its peers. The boot id of Linux differs between clones of one machine, and is the same in all
 * of its containers. Other systems have only their host name. The name is hashed, since peers only compare it.
 */
export function machineName(): string {
  const name = fs.existsSync(BOOT_ID_FILE) ? fs.readFileSync(BOOT_ID_FILE, 'utf8') : hostname()
  return createHash('sha256').update(`silo-mesh ${name}`).digest('hex').slice(0, 16)
}
