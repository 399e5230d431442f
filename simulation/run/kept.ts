import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'

const FORGETTABLE: ReadonlySet<number> = new Set([CellKind.operation, CellKind.event, CellKind.foldedEvent])

/** Operation ids and events that a node still uses, by kind and key. */
export function* keptOf(node: MeshNode): Generator<string> {
  for (const partition of inspect(node).partitions.values()) {
    const { own, table } = partition
    for (const { kind, entries } of table.awakeNamespaces()) {
      if (!FORGETTABLE.has(kind)) continue
      for (const [key, entry] of entries) {
        const isKept = [...table.cellsOf(entry)].some((cell) => !partition.isForgotten(cell))
        if (isKept || own.pendingObject(entry))
          yield `${kind === CellKind.operation ? 'operation' : 'event'} ${key}`
      }
    }
    for (const chunk of table.operations.allChunks()) {
      for (const stored of table.operations.cellsOf(chunk))
        if (!partition.hasExpired(stored)) yield `operation ${stored.cell.key}`
    }
  }
}
