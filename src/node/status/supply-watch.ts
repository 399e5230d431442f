import { NotRunningError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { inSlices } from '../../base/util/slices.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import { addQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import { isComplete } from '../../state/partition/replica-state.js'
import type { NodeCore } from '../node-core.js'
import { countSupply, type SupplyCount } from './supply-count.js'
import { SupplyHistory, type SupplySample } from './supply-history.js'

/** How long a count serves: at least `ms`, and `rest` times as long as it took, which caps its share of a core. */
const SERVES = {
  background: { ms: 60_000, rest: 100 },
  reader: { ms: 2_000, rest: 30 },
} as const
const LOOK_EVERY_MS = 2_000

export interface Supply extends SupplyCount {
  /** When the count began, on the monotonic clock. */
  readonly atMs: number
  readonly tookMs: number
  readonly worlds: readonly string[]
  /** False if this server was still loading writes, so that the totals may be too small. */
  readonly isCaughtUp: boolean
}

/** Counts every item in the background, and remembers the totals for a day. It exists only while a node is served. */
export class SupplyWatch {
  latest: Supply | undefined
  private readonly history = new SupplyHistory()
  private counting: Promise<Supply> | undefined

  constructor(
    private readonly core: NodeCore,
    private readonly stopped: AbortSignal,
  ) {
    void this.countRegularly()
  }

  /** Returns a recent count, or with `fresh` one that began after this call. @throws NotRunningError */
  async read(fresh: boolean): Promise<Supply> {
    if (fresh) await this.counting
    else if (this.latest && this.serves(this.latest, SERVES.reader)) return this.latest
    return this.count()
  }

  /** The totals of that time under the items' present names. Undefined until this server has first caught up. */
  async baseline(atMs: number): Promise<SupplySample | undefined> {
    const sample = this.history.at(atMs)
    const names = this.core.itemNames
    if (!sample || names.isEmpty) return sample
    const totals = new Map<string, Quantity>()
    await inSlices(this.core.environment, sample.totals, ([former, total]) => {
      const id = names.current(former)
      totals.set(id, addQuantities(totals.get(id) ?? 0, total))
    })
    return { ...sample, totals }
  }

  private serves({ atMs, tookMs }: Supply, { ms, rest }: { ms: number; rest: number }): boolean {
    return this.core.environment.clock.monotonicMs() - atMs < Math.max(ms, rest * tookMs)
  }

  private async countRegularly(): Promise<void> {
    const { config, environment } = this.core
    while (!this.stopped.aborted) {
      const { history, latest } = this
      const lacksFirstSample = history.size === 0 && this.isCaughtUp()
      if (!latest || !this.serves(latest, lacksFirstSample ? SERVES.reader : SERVES.background))
        await this.count().catch((error: unknown) => {
          if (!this.stopped.aborted) config.logger.warn({ error }, 'counting the supply failed')
        })
      await pause(environment.scheduler, LOOK_EVERY_MS, this.stopped)
    }
  }

  /** Concurrent callers share one count. */
  private count(): Promise<Supply> {
    this.counting ??= this.measure().finally(() => {
      this.counting = undefined
    })
    return this.counting
  }

  private async measure(): Promise<Supply> {
    const { clock } = this.core.environment
    const atMs = clock.monotonicMs()
    const isCaughtUp = this.isCaughtUp()
    const worlds = this.partitions().flatMap(({ name }) => worldOfPartition(name) ?? [])
    const count = await countSupply(this.core, this.stopped)
    if (this.stopped.aborted) throw new NotRunningError('the node is no longer served')
    // The rest of a first load would look like growth.
    if (this.history.isDue(atMs) && (isCaughtUp || this.history.size > 0)) {
      const totals = new Map<string, Quantity>()
      await inSlices(this.core.environment, count.items, ([id, { total }]) => totals.set(id, total))
      this.history.add({ atMs, totals, worlds })
    }
    this.latest = { ...count, atMs, worlds, tookMs: clock.monotonicMs() - atMs, isCaughtUp }
    return this.latest
  }

  private partitions() {
    return [...this.core.partitions()].filter(({ takes }) => takes === 'everything')
  }

  private isCaughtUp(): boolean {
    return this.core.readiness.reached && this.partitions().every((each) => each.replicas().every(isComplete))
  }
}
