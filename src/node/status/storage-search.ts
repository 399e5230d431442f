import { serverOfReplica } from '../../base/model/identity.js'
import { canonicalItemKey } from '../../base/model/items/item-key.js'
import { normalisedText } from '../../base/util/normalised-text.js'
import { inSlices } from '../../base/util/slices.js'
import { partitionOfWorld, SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { CellKind } from '../../state/model/cell.js'
import { listStorages, type ScannedNode } from './storage-scan.js'

export interface Place {
  readonly storage: string
  readonly world: string | undefined
}

interface Listed extends Place {
  readonly kinds: number
  readonly quantity: bigint
}

/** A line feed sorts before every character of a name, so cursors are ordered by storage and then by world. */
const cursorOf = ({ storage, world = '' }: Place) => `${storage}\n${world}`

/** Selects one page in a sliced pass over all storages, keeping no more than the page. */
export async function pageOfStorages(
  core: ScannedNode,
  { search = '', after = '', limit }: { search?: string; after?: string; limit: number },
): Promise<{ storages: Listed[]; total: number; next: string | undefined }> {
  const wanted = normalisedText(search, 'NFC').toLowerCase()
  const page: { cursor: string; listed: Listed }[] = []
  let total = 0
  let following = 0
  await inSlices(core.environment, listStorages(core), ({ name, totalItems, totalKinds, world }) => {
    const place = { storage: name, world }
    const cursor = cursorOf(place)
    if (wanted !== '' && !cursor.toLowerCase().includes(wanted)) return
    total += 1
    if (cursor <= after) return
    following += 1
    const position = page.findLastIndex((other) => other.cursor < cursor) + 1
    if (position >= limit) return
    const listed = { ...place, kinds: totalKinds, quantity: BigInt(totalItems) }
    page.splice(position, 0, { cursor, listed })
    page.splice(limit)
  })
  const next = following > limit ? page.at(-1)?.cursor : undefined
  return { storages: page.map(({ listed }) => listed), total, next }
}

/** The servers that hold the rights to an item, largest share first. */
export function rightsByServer(core: ScannedNode, { storage, world }: Place, item: string) {
  const partition = partitionOf(core, world)
  const entry = partition?.table.findNamespace(CellKind.counter, storage)?.entries.get(item)
  const sums = new Map<string, bigint>()
  if (partition && entry !== undefined)
    for (const [replica, held] of core.settlements.of(partition).entries.rightsOf(entry))
      sums.set(serverOfReplica(replica), (sums.get(serverOfReplica(replica)) ?? 0n) + BigInt(held))
  return [...sums]
    .map(([serverId, quantity]) => ({ serverId, quantity }))
    .filter(({ quantity }) => quantity !== 0n)
    .sort((left, right) => Number(right.quantity - left.quantity))
}

/** The keys under which a hosted storage counts these items, after all renames. @throws InvalidArgumentError */
export function presentKeys(
  core: ScannedNode,
  { storage, world }: Place,
  items: readonly string[],
): string[] {
  const { entries } = core.settlements.of(partitionOf(core, world)!)
  return items.map((item) => entries.presentKey(storage, canonicalItemKey(item, core.config.itemNamespace)))
}

function partitionOf(core: ScannedNode, world: string | undefined) {
  return core.partition(world === undefined ? SHARED_PARTITION : partitionOfWorld(world))
}
