import { type ItemCounts, type MeshNode, plainInventory, type SaveSession, type SaveStore } from 'silo-mesh'

export async function moveIn(node: MeshNode, id: string, oldFile: SaveStore<ItemCounts>) {
  const scope = { player: `${id}@${node.identity.serverId}` }
  await using old = await node.saves.open(scope, { ...oldFile, ...plainInventory({}) })
  old.storage(`mailbox:${id}`).insertAll()
}

export function limitedChest(session: SaveSession, id: string) {
  const chest = session.storage(id)
  const [free, used] = [`free:${id}`, `used:${id}`]
  return {
    put: (item: string, amount: number) =>
      chest.trade([
        { item, insert: amount },
        { item: 'game:space', insert: amount, from: free, storage: used },
      ]),
    take: (item: string, amount: number) =>
      chest.trade([
        { item, take: amount },
        { item: 'game:space', insert: amount, from: used, storage: free },
      ]),
  }
}
