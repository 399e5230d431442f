// How docs/guide/chests.md breaks a storage block.
import { type Anchor, NotFoundError } from 'silo-mesh'
import type { ItemCounts, LoadedChunk, MeshNode } from 'silo-mesh/server'

type Chunk = LoadedChunk<Record<string, ItemCounts>>

export async function breakStorageBlock(node: MeshNode, chunk: Chunk, anchor: Anchor) {
  const { id, ownWorld, storage, world } = anchor
  const pile = `pile:${JSON.stringify(ownWorld ? [id, storage, world] : [id, storage])}`
  chunk.state[pile] ??= {} // Players pick the items up from here.
  await spill(node, chunk, pile)
}

async function spill(node: MeshNode, chunk: Chunk, pile: string) {
  const [id, storage, world] = JSON.parse(pile.slice('pile:'.length))
  if (node.anchors.peek(id)) {
    await chunk.session.save() // The pile is stored before the block is gone.
    await node.anchors.delete(id, { cascade: true }).catch((error) => {
      if (!(error instanceof NotFoundError)) throw error // Another call has been faster.
    })
  }
  const contents = chunk.session.storage(storage, { world, by: pile })
  for (const { item } of [...contents.items()]) await contents.take(item, Infinity)
}

export async function spillAgain(node: MeshNode, chunk: Chunk) {
  for (const name of Object.keys(chunk.state)) if (name.startsWith('pile:')) await spill(node, chunk, name)
}
