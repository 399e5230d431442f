import type { Scheduler } from '../base/ports/environment.js'
import { jsonSafe } from '../base/util/json-safe.js'
import { nextTurn } from '../base/util/next-turn.js'
import { worldOfPartition } from '../durable/commit/partitions.js'
import type { EntryRow } from '../state/model/rows.js'
import type { Partition } from '../state/partition/partition.js'
import { hasItems, transitOf } from '../state/table/namespace.js'
import { type AuditSources, ItemAuditor, type ItemSums } from './core/item-sums.js'
import { counterEntries } from './core/survey.js'

/**
 * The accounts of one item in one storage, as this server sees them at one moment.
 *
 * It always holds that deposited − withdrawn + compensated + underWay = quantity = rightsSum. Unless this server is
 * missing writes, quantity + provisional is not negative. Servers that have seen the same writes agree on every
 * number.
 */
export interface AuditEntry {
  /** Id of the storage. */
  readonly storage: string
  /** The storage's world, or undefined for a shared storage. */
  readonly world: string | undefined
  /** Whether these items are in transit to the storage from another world, and so are not in any storage yet. */
  readonly inTransit: boolean
  /** Canonical item key. */
  readonly item: string
  /** Sum over all servers of what was deposited and is durable here. */
  readonly deposited: bigint
  /** Sum over all servers of what was withdrawn and is durable here. */
  readonly withdrawn: bigint
  /** Sum over all servers of the withdrawals that were taken back. */
  readonly compensated: bigint
  /** The net effect of local writes that are not durable yet. */
  readonly underWay: bigint
  /** Withdrawals of any server that are not settled yet, as far as seen here. */
  readonly provisional: bigint
  /** Sum of the rights of all servers, own writes on their way to the journal included. May be negative. */
  readonly rightsSum: bigint
  /**
   * The quantity, including local writes that are not durable yet. Unlike `Storage.quantity`, it may be negative.
   */
  readonly quantity: bigint
}

/** Items looked at in one turn of the event loop: a millisecond or two. */
const ITEMS_A_TURN = 500

/** Every item once, each as it was at the moment when it was looked at. */
export async function* auditItems(
  sources: AuditSources,
  scheduler: Scheduler,
  signal: AbortSignal | undefined,
): AsyncGenerator<AuditEntry> {
  const entries = counterEntries(sources.partitions.values())
  for (;;) {
    const looked = lookAtSome(sources, entries)
    if (looked.length === 0) return
    for (const entry of looked) {
      if (signal?.aborted) return
      yield entry
    }
    await nextTurn(scheduler)
  }
}

function lookAtSome(sources: AuditSources, entries: IterableIterator<[Partition, EntryRow]>): AuditEntry[] {
  const looked: AuditEntry[] = []
  const auditors = new Map<Partition, ItemAuditor>()
  while (looked.length < ITEMS_A_TURN) {
    const next = entries.next()
    if (next.done) break
    const [partition, entry] = next.value
    if (!hasItems(partition.table.namespaceOf(entry))) continue
    const auditor = auditors.get(partition) ?? new ItemAuditor(sources, partition)
    auditors.set(partition, auditor)
    looked.push(auditEntry(auditor.look(entry)))
  }
  return looked
}

export function auditEntry({ partition, rights, storage, ...sums }: ItemSums): AuditEntry {
  const target = transitOf(storage)?.target
  const place = target ?? { storage, world: worldOfPartition(partition) }
  return jsonSafe({ ...sums, ...place, inTransit: target !== undefined, rightsSum: rights })
}
