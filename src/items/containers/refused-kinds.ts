import type { PreparedItem } from '../../base/model/items/item-key.js'
import { type Candidates, MAX_REMEMBERED } from '../transfers/core/candidates.js'
import type { GuardedContainer } from './guarded-container.js'
import type { Tally } from './tally.js'

/** In one visit, an unchanged container is asked about so many kinds, and offered so many of them. */
const PROBES_PER_VISIT = 16
const PROBES_PER_BATCHED_VISIT = 4
const OFFERS_PER_VISIT = 2
/** The kinds beyond those that are remembered are offered again after so many visits: half a minute, or two minutes at rest. */
const VISITS_PER_SCAN = 120

/**
 * The kinds that an output's container had no space for. A machine may stay backed up for days, so they are offered again
 * only when its contents change. Space can also appear without that, as by an upgrade, so each visit probes a few of them.
 */
export class RefusedKinds {
  /** At most `MAX_REMEMBERED`, by key. Each is removed when it is offered again. */
  private readonly kinds = new Map<string, PreparedItem>()
  /** The kinds that the present pass of probes has yet to reach. */
  private unprobed: string[] = []
  private refusedWith: Tally | undefined
  /** Counts the visits since a kind did not fit into `kinds`. */
  private visitsSinceOverflow: number | undefined

  constructor(
    private readonly candidates: Candidates<string>,
    private readonly isBatched: boolean,
  ) {}

  get isEmpty(): boolean {
    return this.kinds.size === 0
  }

  has(key: string): boolean {
    return this.kinds.has(key)
  }

  add(key: string, item: PreparedItem, contents: Tally): void {
    if (this.isEmpty) this.refusedWith = contents
    if (this.kinds.size < MAX_REMEMBERED) this.kinds.set(key, item)
    else this.visitsSinceOverflow ??= 0
  }

  /** The storage has none of this kind left. */
  forget(key: string): void {
    this.kinds.delete(key)
  }

  offerAll(): void {
    for (const key of this.kinds.keys()) this.offer(key)
  }

  /** Makes candidates of the kinds that may fit now. */
  review(container: GuardedContainer, contents: Tally): void {
    const changes = contents.since(this.refusedWith ?? contents)
    if (
      this.visitsSinceOverflow !== undefined &&
      (changes.length > 0 || ++this.visitsSinceOverflow >= VISITS_PER_SCAN)
    ) {
      this.visitsSinceOverflow = undefined
      this.candidates.walk()
    }
    if (changes.length === 0) this.probe(container)
    // What the machine has just used up is the likeliest to fit, and must not wait behind thousands of other kinds.
    else for (const key of [...changes.map(({ key }) => key), ...this.kinds.keys()]) this.offer(key)
  }

  private probe(container: GuardedContainer): void {
    const most = this.isBatched ? PROBES_PER_BATCHED_VISIT : PROBES_PER_VISIT
    let offers = 0
    for (let probes = Math.min(most, this.kinds.size); probes > 0 && offers < OFFERS_PER_VISIT; probes--) {
      if (this.unprobed.length === 0) this.unprobed = [...this.kinds.keys()]
      const key = this.unprobed.pop()!
      const item = this.kinds.get(key)
      if (!item || container.space(item, 1) === 0) continue
      this.offer(key)
      offers += 1
    }
  }

  private offer(key: string): void {
    this.kinds.delete(key)
    this.candidates.mark(key)
  }
}
