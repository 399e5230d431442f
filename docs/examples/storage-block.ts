// How docs/guide/chests.md breaks a storage block.
import type { ItemCounts, LoadedChunk, MeshNode } from 'silo-mesh/server'

type Chunk = LoadedChunk<Record<string, ItemCounts>>

export async function breakStorageBlock(node: MeshNode, chunk: Chunk, storage: string) {
  chunk.state[`pile:${storage}`] ??= {} // Players pick the items up from here.
  await spill(node, chunk, storage)
}

async function spill(node: MeshNode, chunk: Chunk, storage: string) {
  const { entries: anchors } = await node.anchors.list({ storage })
  if (anchors.length > 0) await chunk.session.save() // The pile is stored before the block is gone.
  for (const { id } of anchors) await node.anchors.delete(id, { cascade: true })
  const contents = chunk.session.storage(storage, { by: `pile:${storage}` })
  for (const { item } of [...contents.items()]) await contents.take(item, Infinity)
}

export async function spillAgain(node: MeshNode, chunk: Chunk) {
  for (const name of Object.keys(chunk.state))
    if (name.startsWith('pile:')) await spill(node, chunk, name.slice('pile:'.length))
}
