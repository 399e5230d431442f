/** The one node of a child process of a benchmark. */

import { MeshNode, type MeshNodeOptions } from '../../src/index.js'
import { IN_STOCK, type NetworkLoad } from './network-load.js'

const STORAGES_A_FLUSH = 100

export let node: MeshNode

export async function start(
  options: Pick<MeshNodeOptions, 'serverId' | 'secret' | 'dataDir' | 'peers' | 'keeper'>,
): Promise<string> {
  node = await MeshNode.start({ clusterId: 'bench', listen: { host: '127.0.0.1', port: 0 }, ...options })
  await node.ready
  return node.address
}

/** Deposits the stock of every item into every storage, and waits for the disk. */
export async function fill({ items, storages }: NetworkLoad): Promise<void> {
  for (const [number, storage] of storages.entries()) {
    for (const item of items) node.storage(storage).deposit(item, IN_STOCK)
    if ((number + 1) % STORAGES_A_FLUSH === 0) await node.flush()
  }
  await node.flush()
}

export function total(): number {
  return node.storageIds().reduce((sum, { id }) => sum + Number(node.storage(id).totals().items), 0)
}
