import { FileNotFoundError } from '../base/model/errors.js'
import type { Disk } from '../base/ports/environment.js'
import { readTextFile, writeTextFile } from '../base/util/text-file.js'
import type { MeshNode } from '../node/mesh-node.js'

/**
 * A file that `init` leaves next to the config: the first start of this directory founds the strong group of the mesh,
 * unless it has peers. It goes once the founding is certainly on disk, and is never made again, so no mesh is founded twice.
 */
export const FOUNDING_NAME = 'founding'
const MAX_FOUNDING_BYTES = 4096
const TEXT = 'The next start of this server founds the Raft group of its mesh, once. Leave this file alone.\n'

export async function markFounding(disk: Disk, dataDir: string): Promise<void> {
  await writeTextFile(disk, { directory: dataDir, name: FOUNDING_NAME }, TEXT)
}

export async function isToFound(disk: Disk, dataDir: string): Promise<boolean> {
  return (await readTextFile(disk, `${dataDir}/${FOUNDING_NAME}`, MAX_FOUNDING_BYTES)) !== undefined
}

/** Resolves when the founding is durable. A founder becomes leader only after it has journalled the group. */
export function founded(node: MeshNode): Promise<void> {
  return new Promise((resolve) => {
    const look = () => {
      if (node.raft.view()?.role !== 'leader') return
      node.off('leader', look)
      resolve()
    }
    node.on('leader', look)
    look()
  })
}

export async function consumeFounding(disk: Disk, dataDir: string): Promise<void> {
  try {
    await disk.remove(`${dataDir}/${FOUNDING_NAME}`)
  } catch (error) {
    if (error instanceof FileNotFoundError) return
    throw error
  }
  await disk.syncDirectory(dataDir)
}
