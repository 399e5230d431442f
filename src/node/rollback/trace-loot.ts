import type { Limit } from '../../base/util/deadline.js'
import { grouped } from '../../base/util/grouped.js'
import { type DealLine, isDeal, OUTSIDE_STORAGES, standingDeals } from '../../durable/ledger/core/deals.js'
import { passes } from '../../durable/ledger/entry.js'
import { readLines } from '../../history/read-lines.js'
import type { RollbackAccess } from '../access/rollback.js'
import { type Receiver, receiversOf } from './core/receivers.js'
import { itemHistoryOf } from './item-history-of.js'

const MAX_ITEMS_TRACED = 20
const MAX_LINES_READ = 20_000
const MAX_RECEIVERS = 50

/** What one actor has taken out of a storage. */
export interface Loot {
  readonly by: string | undefined
  readonly loose?: boolean | undefined
  readonly item: string
  readonly amount: bigint
  readonly sinceMs: number
}

export interface LootTrace {
  /** Who has received the withdrawn items in deals, which a rollback does not reverse. */
  readonly receivers: readonly Receiver[]
  /** Whether there was too much to follow it all. */
  readonly hasMoreReceivers: boolean
}

/** `findLoot` may search the ledgers again, and is called only if deals have been made. @throws AbortedError, DiskError */
export async function traceLoot(
  core: RollbackAccess,
  sinceMs: number,
  findLoot: () => Promise<{ loot: Loot[]; isWhole: boolean }>,
  limit: Limit,
): Promise<LootTrace> {
  const history = itemHistoryOf(core)
  const read = (item?: string) =>
    readLines(core, { ...OUTSIDE_STORAGES, item, sinceMs }, limit, MAX_LINES_READ)
  const all = await read()
  if (!all.entries.some(isDeal)) return { receivers: [], hasMoreReceivers: all.hasOlder }
  const { isWhole, loot } = await findLoot()
  const byItem = [...grouped(loot, ({ item }) => item)]
  const receivers: Receiver[] = []
  let isCut = !isWhole || byItem.length > MAX_ITEMS_TRACED
  for (const [item, ofItem] of byItem.slice(0, MAX_ITEMS_TRACED)) {
    // Lines keep the name that their item had at the time, so after a rename the search cannot be narrowed.
    const { entries, hasOlder } = all.hasOlder && history.isUnchangedSince(sinceMs) ? await read(item) : all
    const lines = standingDeals(
      entries.filter((entry) => isDeal(entry) && history.present(entry.item, entry.timeMs) === item),
    )
    receivers.push(...receiversOf(item, lines, (line) => takenBefore(line, ofItem)))
    isCut ||= hasOlder
  }
  return {
    receivers: receivers.slice(0, MAX_RECEIVERS),
    hasMoreReceivers: isCut || receivers.length > MAX_RECEIVERS,
  }
}

function takenBefore(line: DealLine, loot: readonly Loot[]): bigint {
  return loot
    .filter(({ by, loose, sinceMs }) => by !== undefined && passes(line, { by, loose, sinceMs, deals: true }))
    .reduce((sum, { amount }) => sum + amount, 0n)
}
