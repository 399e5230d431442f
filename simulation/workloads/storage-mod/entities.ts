import { anchorOf } from '../../../src/consensus/registry/anchor.js'
import { containerTransferOf } from '../../../src/consensus/registry/container-transfer.js'
import { ANCHOR_PREFIX, STORAGE_PREFIX } from '../../../src/consensus/registry/keys.js'
import { readDefinition } from '../../../src/consensus/registry/storages.js'
import { transferOf } from '../../../src/consensus/registry/transfer.js'
import { CONTAINER_TRANSFERS, TRANSFERS } from '../../../src/consensus/registry/transfer-records.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { strongKeysOf } from '../../strong/access.js'

export const KINDS = ['anchors', 'transfers', 'storages', 'hoppers'] as const
export type Kind = (typeof KINDS)[number]

/** What all entities have in common. A row that the game had before it met the mesh has no version. */
export interface Row {
  readonly id: string
  readonly version?: number
  readonly world?: string | undefined
}

/** Reads a node's copy of the strong keys, synchronously and without the code that the workload judges. */
export function entitiesOf(node: MeshNode, kind: Kind): Row[] {
  const store = strongKeysOf(node)
  switch (kind) {
    case 'anchors':
      return store.list(ANCHOR_PREFIX).map(anchorOf)
    case 'transfers':
      return store.list(TRANSFERS.stem).map(transferOf)
    case 'storages':
      return store.list(STORAGE_PREFIX).map((entry) => readDefinition(store, entry))
    case 'hoppers':
      return store.list(CONTAINER_TRANSFERS.stem).map(containerTransferOf)
  }
}

export function byId(rows: readonly Row[]): Map<string, Row> {
  return new Map(rows.map((row) => [row.id, row]))
}

/** Names one difference between what the game shows and what it should show. */
export function differenceOf(
  shown: ReadonlyMap<string, Row>,
  wanted: readonly Row[],
  mayBeExtra: (row: Row) => boolean = () => false,
): string | undefined {
  for (const row of wanted) {
    if (!shown.has(row.id)) return `lacks ${row.id}, and has ${shown.size} of ${wanted.length} rows`
    const [found, right] = [shown.get(row.id), row].map((each) => JSON.stringify(each))
    if (found !== right) return `has ${found} instead of ${right}`
  }
  const ids = byId(wanted)
  const extra = [...shown.values()].find((row) => !ids.has(row.id) && !mayBeExtra(row))
  return extra && `still has ${extra.id}`
}
