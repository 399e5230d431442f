import { createHash } from 'node:crypto'
import fs from 'node:fs'
import type { DirectoryPlace } from '../base/ports/environment.js'
import { networkAdapters } from './network-adapters.js'

/** Names this installation of the system. A machine that is cloned may have the same id: see network-adapters.ts. */
const MACHINE_ID_FILES = ['/etc/machine-id', '/var/lib/dbus/machine-id'] as const

/**
 * Identifies a directory by its inode, birth time and machine, at least one of which differs for a copy. Replacing
 * the directory's contents changes none of them.
 */
export async function placeOfDirectory(path: string): Promise<DirectoryPlace> {
  const { ino, birthtimeNs, ctimeNs } = await fs.promises.stat(path, { bigint: true })
  // Where a file system does not know the time of birth, it is 0, or that of the last change.
  const born = birthtimeNs > 0n && birthtimeNs !== ctimeNs ? String(birthtimeNs) : ''
  const machine = await machineId()
  // Containers have no machine id, and may get other adapters at each start.
  const adapters = machine === '' ? '' : await networkAdapters()
  return { machine, node: ino > 0n ? String(ino) : '', born, adapters }
}

/** The machine id, hashed because it must not leave the machine in a backup. */
export async function machineId(): Promise<string> {
  for (const file of MACHINE_ID_FILES) {
    const text = await fs.promises.readFile(file, 'utf8').catch(() => '')
    const id = text.trim()
    if (/^[0-9a-f]{32}$/.test(id))
      return createHash('sha256').update(`silo-mesh ${id}`).digest('hex').slice(0, 16)
  }
  return ''
}
