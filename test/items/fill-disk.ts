import type { MeshNode } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import type { ProcessDisk } from '../../src/virtual/disk/process-disk.js'

/** For a node of a `TestMesh`. */
export function fillDisk(node: MeshNode, isFull = true): void {
  const { store } = coreOf(node).environment.disk as ProcessDisk
  store.full = isFull
}
