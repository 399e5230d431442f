import type { Disk } from '../../base/ports/environment.js'

/** A name that is no valid path here has no folder either. */
export function hasFolder(disk: Disk, path: string): Promise<boolean> {
  return disk.list(path).then(
    () => true,
    () => false,
  )
}
