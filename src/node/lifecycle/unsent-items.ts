import { serverOfReplica } from '../../base/model/identity.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import { CellKind } from '../../state/model/cell.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Alert } from '../alert.js'

/** The message names so many items, and counts the others. */
const MOST_NAMED = 20

/**
 * Reports what players had put into the storages of a server before its name was refused. If a partition has no write
 * of the refuser, this server has never met that mesh, and none of its items can have reached it.
 */
export function reportUnsentItems(refuser: string, partitions: Iterable<Partition>, alert: Alert): void {
  const named: string[] = []
  let kinds = 0
  for (const partition of partitions) {
    if (partition.replicas().some(({ replica }) => serverOfReplica(replica) === refuser)) continue
    const world = worldOfPartition(partition.name)
    for (const { entries, kind, name } of partition.table.awakeNamespaces()) {
      for (const [item, entry] of kind === CellKind.counter ? entries : []) {
        const amount = partition.own.rights(entry)
        if (amount > 0 && ++kinds <= MOST_NAMED)
          named.push(`${amount} ${item} in ${name}${world === undefined ? '' : ` of world ${world}`}`)
      }
    }
  }
  if (kinds === 0) return
  const more = kinds > named.length ? `, and ${kinds - named.length} more kinds` : ''
  alert(
    { kinds },
    `before the mesh refused its name, this server had taken ${named.join(', ')}${more}. These items exist only here, and reach the mesh once it admits this server, for which \`silo-mesh doctor\` on another server names the command; keep this server and its directory until then`,
  )
}
