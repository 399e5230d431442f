import { canonicalItemId } from '../../base/model/items/item-id.js'
import { inSlices } from '../../base/util/slices.js'
import { DAY_MS, HOUR_MS, type SupplySample } from '../../node/status/supply-history.js'
import type { Supply } from '../../node/status/supply-watch.js'
import type { HandlerInput } from '../route.js'
import type { supplyRoutes } from '../routes/supply.js'
import type { ServedNode } from '../served-node.js'
import { findDepositors } from './depositors.js'
import { notesOnTotals } from './notes.js'

interface Ranked {
  readonly id: string
  readonly growth: number
  readonly total: number
}

/** @throws InvalidArgumentError for a malformed item id; NotRunningError, NotLoadedError */
export async function reportSupply(served: ServedNode, query: HandlerInput<typeof supplyRoutes.supply>) {
  const { depositors: period, fresh, item, limit, search = '', sort, timeout_ms: timeoutMs } = query
  const { environment, itemScales, monitor } = served
  const { clock } = environment
  const { config, itemNames } = served.access
  served.access.requireWorldsLoaded()
  const watch = monitor.supply
  const asked =
    item === undefined ? undefined : itemNames.current(canonicalItemId(item, config.itemNamespace))
  const supply = await watch.read(fresh)
  const hour = await watch.baseline(supply.atMs - HOUR_MS)
  const day = await watch.baseline(supply.atMs - DAY_MS)

  const before = { hour, day, total: undefined }[sort]
  const wanted = search.toLowerCase()
  const best: Ranked[] = []
  let matching = 0
  await inSlices(environment, asked === undefined ? idsOf(supply, hour, day) : [asked], (id) => {
    if (!id.toLowerCase().includes(wanted)) return
    matching += 1
    const unit = 10 ** (itemScales.get(id) ?? 0)
    const total = Number(supply.items.get(id)?.total ?? 0) / unit
    const growth = before ? growthOf(Number(before.totals.get(id) ?? 0) / unit, total) : 0
    const isAhead = (other: Ranked) => (other.growth - growth || other.total - total) >= 0
    best.splice(best.findLastIndex(isAhead) + 1, 0, { id, growth, total })
    best.splice(limit)
  })

  const sinceMs = clock.wallMs() - (period === 'day' ? DAY_MS : HOUR_MS)
  const deposits =
    period &&
    (await findDepositors(
      served,
      best.map(({ id }) => id),
      { sinceMs, timeoutMs },
    ))

  const describe = ({ id }: Ranked) => {
    const { holders = [], inTransit = 0, storages = 0, total = 0 } = supply.items.get(id) ?? {}
    const changeSince = (sample?: SupplySample) =>
      sample && BigInt(total) - BigInt(sample.totals.get(id) ?? 0)
    return {
      item: id,
      scale: itemScales.get(id) ?? 0,
      total: BigInt(total),
      inTransit: BigInt(inTransit),
      hourChange: changeSince(hour),
      dayChange: changeSince(day),
      storages,
      holders: holders.map((holder) => ({ ...holder, quantity: BigInt(holder.quantity) })),
      depositors: deposits?.byItem.get(id),
    }
  }
  return {
    countedAtMs: Math.round(clock.wallMs() - (clock.monotonicMs() - supply.atMs)),
    hourMs: hour && Math.round(supply.atMs - hour.atMs),
    dayMs: day && Math.round(supply.atMs - day.atMs),
    matching,
    items: best.map(describe),
    notes: [...notesOnTotals(supply, { hour, day }, monitor.facts()), ...(deposits?.notes ?? [])],
  }
}

/** Every id once, including those of which nothing is left. */
function* idsOf(supply: Supply, hour?: SupplySample, day?: SupplySample): IterableIterator<string> {
  yield* supply.items.keys()
  for (const id of hour?.totals.keys() ?? []) if (!supply.items.has(id)) yield id
  for (const id of day?.totals.keys() ?? []) if (!supply.items.has(id) && !hour?.totals.has(id)) yield id
}

/**
 * Weights a change by its share of the total. By the change alone, cobblestone would always come first, and by the
 * share alone, any single item of a new kind.
 */
function growthOf(before: number, now: number): number {
  return now === before ? 0 : (now - before) * (Math.abs(now - before) / Math.max(before, now))
}
