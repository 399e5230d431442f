// How docs/guide/chests.md breaks a storage block.
import { createHash } from 'node:crypto'
import {
  type Anchor,
  type ItemCounts,
  type LoadedChunk,
  type MeshNode,
  NotFoundError,
} from 'silo-mesh/server'

type Chunk = LoadedChunk<Record<string, ItemCounts>>

const tagOf = (anchorId: string) => createHash('sha256').update(anchorId).digest('hex').slice(0, 12)

/**
 * Refuse to open a block that has a pile. If your game uses short ids, begin the pile with one, as in `{ gold: 0 }`. A
 * pile begins no take while another block opens its storage, but one that is under way can fetch the items of a block
 * that is placed just then. If several blocks share a storage on purpose, its contents are divided among their piles
 * once the last one breaks.
 */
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

/**
 * Also fetches the items that come later: those whose rights were with a server that was away, those that were in
 * transit, and those of a take that another server's crash has undone. No call tells you that the last of them has
 * come, so keep an empty pile for longer than your servers stay away, and than a save may wait for its reconciliation.
 * Whatever comes after you have removed it stays in the storage.
 */
export async function spillAgain(node: MeshNode, chunk: Chunk) {
  for (const name of Object.keys(chunk.state)) if (name.startsWith('pile:')) await spill(node, chunk, name)
}
