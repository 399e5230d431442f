import type { Disk } from '../../base/ports/environment.js'

/** Whether the folder exists. An invalid path counts as missing. */
export function hasFolder(disk: Disk, path: string): Promise<boolean> {
  return disk.list(path).then(
    () => true,
    () => false,
  )
}
