import { type FormerStore, type MeshNode, plainInventory, type SaveSession, type SaveStores } from 'silo-mesh'

export async function moveIn(node: MeshNode, moved: SaveStores, id: string, oldFile: FormerStore) {
  const player = `${id}@${node.identity.serverId}`
  const store = { ...moved.of(player, { from: oldFile }), onlyMeshStore: false }
  await using old = await node.saves.open({ player }, { ...store, ...plainInventory({}), ifOffline: true })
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
