import type { MeshNode } from '../../node/mesh-node.js'
import {
  type AnchorChange,
  type KeyUse,
  MOVED_FROM,
  MOVED_TO,
  SHARED_ENTITIES,
  type TransferChange,
} from '../core/history/records.js'

/** This is short, so that during a cut a client soon tries something else. */
export const STRONG_TIMEOUT_MS = 4_000
const OPTIONS = { timeoutMs: STRONG_TIMEOUT_MS }
const SET_UP = { timeoutMs: 60_000 }

const { from: FROM, to: TO, transfer: TRANSFER } = SHARED_ENTITIES
const ROUTE = { from: FROM, to: TO, items: ['parcel:*'], rate: 1_000 }

/** Creates the two anchors and the transfer that all clients share. */
export async function setUp({ anchors, transfers }: MeshNode): Promise<void> {
  await anchors.create(
    { id: FROM, storage: MOVED_FROM, world: 'overworld', position: { x: 0, y: 0, z: 0 } },
    SET_UP,
  )
  await anchors.create(
    { id: TO, storage: MOVED_TO, world: 'overworld', position: { x: 1, y: 0, z: 0 } },
    SET_UP,
  )
  await transfers.create({ id: TRANSFER, ...ROUTE }, SET_UP)
}

export async function changeAnchor({ anchors }: MeshNode, { type, anchor, id }: AnchorChange): Promise<void> {
  if (type === 'delete-anchor') return anchors.delete(anchor, OPTIONS)
  // The position is derived from the operation id, such as `s2-17`, so that no two anchors collide.
  const [, server, number] = /(\d+)-(\d+)$/.exec(id)!
  const position = { x: Number(number), y: 64, z: Number(server) }
  await anchors.create({ id: anchor, storage: 'vault', world: 'overworld', position }, OPTIONS)
}

/** All transfers compete for the same items. */
export async function changeTransfer(
  { transfers }: MeshNode,
  { type, transfer: id }: TransferChange,
): Promise<void> {
  await (type === 'delete-transfer'
    ? transfers.delete(id, OPTIONS)
    : transfers.create({ id, ...ROUTE }, OPTIONS))
}

export async function useKey(
  node: MeshNode,
  { id, key, type }: KeyUse,
): Promise<Pick<KeyUse, 'value' | 'version'>> {
  const [registry, entity] = key === 'anchor' ? [node.anchors, TO] : [node.transfers, TRANSFER]
  if (type === 'write-key')
    return { version: (await registry.update(entity, { metadata: { write: id } }, OPTIONS)).version }
  const found = await registry.get(entity, { ...OPTIONS, linearizable: true })
  return { version: found?.version ?? 0, value: String(found?.metadata.write ?? '') }
}
