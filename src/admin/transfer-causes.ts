/** Adds to the state of a transfer what this server can see of its cause. */
import type { Anchor } from '../consensus/registry/anchor.js'
import type { ContainerTransfer } from '../consensus/registry/container-transfer.js'
import type { Transfer } from '../consensus/registry/transfer.js'
import { admits, outputCandidates } from '../items/containers/container-rules.js'
import { adminAccess } from '../node/access/admin.js'
import type { MeshNode } from '../node/mesh-node.js'
import { rightsByServer } from '../node/status/storage-search.js'

/** A page explains many transfers in one turn, so only this many kinds of a source are looked at. */
const KINDS_EXAMINED = 256
const HOLDERS_NAMED = 5

/** What decides which items a transfer takes out of its source. */
type Taking = Pick<Transfer, 'items' | 'leaveInStorage'> & Partial<Pick<ContainerTransfer, 'filter'>>

/** What keeps all transfers between anchors from running. Their servers hold them by leases, which need the strong keys. */
export function outageOf(node: MeshNode): 'no-majority' | 'no-backend' | undefined {
  const { backend, secondBackend } = node.status()
  if ([backend, secondBackend].some((relay) => relay?.store?.strongKeys && !relay.connected))
    return 'no-backend'
  const voters = node.raft.view()?.peers.filter(({ voter }) => voter) ?? []
  const reached = node.members
    .list()
    .filter(({ linked, status }) => status === 'alive' || (status === 'suspect' && linked))
    .filter(({ serverId }) => voters.some((voter) => voter.serverId === serverId))
  return voters.length > 0 && 2 * reached.length <= voters.length ? 'no-majority' : undefined
}

/** The first world among the storages of these anchors of which no host can be reached. */
export function unhostedWorldOf(
  node: MeshNode,
  anchors: readonly (Anchor | undefined)[],
): string | undefined {
  return anchors.find((anchor) => anchor?.ownWorld && !adminAccess(node).hasLiveHost(anchor.world))?.world
}

/** Why a transfer in that state takes nothing out of the storage of an anchor. Nothing is said of a world that is hosted elsewhere. */
export function causesInSource(
  node: MeshNode,
  taking: Taking,
  source: Anchor | undefined,
  run: { readonly serverId: string | undefined; readonly state: string | undefined },
): { isAtLevel?: true; rightsHolders?: { serverId: string; status: string }[] } {
  if (!source || (source.ownWorld && !node.worlds.list().includes(source.world))) return {}
  const { leaveInStorage = 0 } = taking
  const hasSurplus = ({ quantity }: { readonly quantity: bigint }) => quantity > BigInt(leaveInStorage)
  if (run.state === 'idle' && leaveInStorage > 0) {
    const kinds = admittedKinds(node, taking, source)
    return kinds.length > 0 && !kinds.some(hasSurplus) ? { isAtLevel: true } : {}
  }
  if (run.state !== 'waiting-for-rights') return {}
  const place = { storage: source.storage, world: source.ownWorld ? source.world : undefined }
  const holders = admittedKinds(node, taking, source)
    .filter(hasSurplus)
    .flatMap(({ item }) => rightsByServer(adminAccess(node).storages, place, item))
    .filter(({ quantity, serverId }) => quantity > 0n && serverId !== run.serverId)
  const statuses = new Map(node.members.list().map(({ serverId, status }) => [serverId, status]))
  // A server that runs hands its rights over, so those that do not come first.
  const rightsHolders = [...new Set(holders.map(({ serverId }) => serverId))]
    .map((serverId) => ({ serverId, status: statuses.get(serverId) ?? 'left' }))
    .sort((left, right) => Number(left.status === 'alive') - Number(right.status === 'alive'))
  return { rightsHolders: rightsHolders.slice(0, HOLDERS_NAMED) }
}

function admittedKinds(node: MeshNode, { filter = 'whitelist', items }: Taking, source: Anchor) {
  const { itemNames } = adminAccess(node)
  const storage = node.storageOf(source)
  const keys = new Set<string>()
  for (const key of outputCandidates({ filter, items }, storage, itemNames)) {
    if (keys.add(key).size >= KINDS_EXAMINED) break
  }
  return [...keys]
    .filter((key) => admits({ filter, items }, key, itemNames))
    .map((item) => ({ item, quantity: storage.visible(item) }))
    .filter(({ quantity }) => quantity > 0n)
}
