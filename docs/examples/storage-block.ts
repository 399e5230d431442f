// How docs/guide/chests.md breaks a storage block.
import { type Anchor, NotFoundError } from 'silo-mesh'
import type { ItemCounts, LoadedChunk, MeshNode } from 'silo-mesh/server'

type Chunk = LoadedChunk<Record<string, ItemCounts>>

export async function breakStorageBlock(node: MeshNode, chunk: Chunk, anchor: Anchor) {
  const { id, ownWorld, storage, world } = anchor
  const pile = `pile:${JSON.stringify(ownWorld ? [id, storage, world] : [id, storage])}`
  if (pile.length > 128) throw new RangeError(`${pile} is too long for a container; use shorter ids`)
  chunk.state[pile] ??= {} // Players pick the items up from here.
  await spill(node, chunk, pile)
}

async function spill(node: MeshNode, chunk: Chunk, pile: string) {
  const [broken, storage, world] = JSON.parse(pile.slice('pile:'.length))
  if (node.anchors.peek(broken)) {
    await chunk.session.save() // The pile is stored before the block is gone.
    await node.anchors.delete(broken, { cascade: true }).catch((error) => {
      if (!(error instanceof NotFoundError)) throw error // Another call has been faster.
    })
  }
  const { entries } = await node.anchors.list({ storage, world })
  // The contents stay for as long as another block opens the storage.
  if (entries.some((other) => (other.ownWorld ? other.world : undefined) === world)) return
  const contents = chunk.session.storage(storage, { world, by: pile })
  for (const { item } of [...contents.items()]) await contents.take(item, Infinity)
}

export async function spillAgain(node: MeshNode, chunk: Chunk) {
  for (const name of Object.keys(chunk.state)) if (name.startsWith('pile:')) await spill(node, chunk, name)
}
