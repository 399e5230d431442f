// How docs/guide/chests.md breaks a storage block.
import { createHash } from 'node:crypto'
import { type Anchor, NotFoundError } from 'silo-mesh'
import type { ItemCounts, LoadedChunk, MeshNode } from 'silo-mesh/server'

type Chunk = LoadedChunk<Record<string, ItemCounts>>

const tagOf = (anchorId: string) => createHash('sha256').update(anchorId).digest('hex').slice(0, 12)

export async function breakStorageBlock(node: MeshNode, chunk: Chunk, anchor: Anchor) {
  const { id, ownWorld, storage, world } = anchor
  const tag = tagOf(id)
  const pile = `pile:${JSON.stringify(ownWorld ? [tag, storage, world] : [tag, storage])}`
  if (pile.length > 128) throw new RangeError(`${pile} is too long for a container; use shorter ids`)
  chunk.state[pile] ??= {} // Players pick the items up from here.
  await spill(node, chunk, pile)
}

async function spill(node: MeshNode, chunk: Chunk, pile: string) {
  const [tag, storage, world] = JSON.parse(pile.slice('pile:'.length))
  const blocks = async () => {
    const { entries } = await node.anchors.list({ storage, world })
    return entries.filter((each) => (each.ownWorld ? each.world : undefined) === world)
  }
  const broken = (await blocks()).find(({ id }) => tagOf(id) === tag)
  if (broken) {
    await chunk.session.save() // The pile is stored before the block is gone.
    await node.anchors.delete(broken.id, { cascade: true }).catch((error) => {
      if (!(error instanceof NotFoundError)) throw error // Another call has been faster.
    })
  }
  if ((await blocks()).length > 0) return // Another block still opens the storage.
  const contents = chunk.session.storage(storage, { world, by: pile })
  for (const { item } of [...contents.items()]) await contents.take(item, Infinity)
}

export async function spillAgain(node: MeshNode, chunk: Chunk) {
  for (const name of Object.keys(chunk.state)) if (name.startsWith('pile:')) await spill(node, chunk, name)
}
