// The recipes of docs/guide/recipes.md for money, mail, stalls and an auction house.
import type { MeshNode, SaveSession } from 'silo-mesh/server'

export function payIn(session: SaveSession, id: string, amount: string) {
  return session.storage(`bank:${id}`).insert('shop:coins', amount)
}

export function buyOnAccount(session: SaveSession, id: string) {
  return session.storage('shop').trade([
    { item: 'shop:coins', insert: '12.50', from: `bank:${id}`, storage: 'till' },
    { item: 'sword', take: 1 },
  ])
}

export function offer(session: SaveSession, seller: string, item: string) {
  return session.storage(`stall:${seller}`).insert(item, 1)
}

export function buyAtStall(buyer: SaveSession, seller: string, item: string, price: string) {
  return buyer.storage(`stall:${seller}`).trade([
    { item: 'shop:coins', insert: price, storage: `mailbox:${seller}` },
    { item, take: 1 },
  ])
}

export async function collect(session: SaveSession, id: string) {
  const storage = session.storage(id)
  for (const { item } of [...storage.items()]) await storage.take(item, Infinity)
}

type Lot = { id: string; seller: string; cents: number; item: string }

export function listLot(session: SaveSession, seller: string, item: string, cents: number) {
  if (!Number.isSafeInteger(cents) || cents <= 0) throw new RangeError('that is no price')
  return session.storage(`auction:${cents}:${seller}`).insert(item, 1)
}

export function lotsForSale(node: MeshNode): Lot[] {
  return node.storageIds().flatMap(({ id }) => {
    const [, cents, seller] = /^auction:(\d+):(.+)$/.exec(id) ?? []
    if (!seller) return []
    return [...node.storage(id).items()].map(({ item }) => ({ id, seller, cents: Number(cents), item }))
  })
}

export function buyLot(buyer: SaveSession, { id, seller, cents, item }: Lot) {
  return buyer.storage(id).trade([
    { item: 'shop:coins', insert: cents, storage: `mailbox:${seller}` },
    { item, take: 1 },
  ])
}
