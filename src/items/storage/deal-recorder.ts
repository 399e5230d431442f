import { DiskError } from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { Environment } from '../../base/ports/environment.js'
import { remember } from '../../base/util/remember.js'
import { type MarkFacts, parseMark } from '../../durable/checkpoints/mark.js'
import { type DealLine, isDeal, OUTSIDE_STORAGES, standingDeals } from '../../durable/ledger/core/deals.js'
import { packItem } from '../../durable/ledger/item-text.js'
import type { Ledger } from '../../durable/ledger/ledger.js'

/** A full box that is clicked to and fro would otherwise fill the ledger with its data, and push older lines out. */
const REPEAT_DEFINITION_MS = 60_000
const MAX_DEFINED = 4_096

/** One player's deals with the same partners, between two marks. */
export interface SummedDeals {
  readonly scope: string
  readonly by: string
  readonly partners: readonly string[]
  /** The latest mark whose save lacks them. */
  readonly mark: string
  /** The wall time of the last of them. */
  timeMs: number
  /** By key, the player's net change. */
  readonly gains: Map<string, { readonly item: PreparedItem; readonly gain: bigint }>
}

/** Writes the ledger's lines of deals, and marks those as undone that no save has stored (invariant G6). */
export class DealRecorder {
  /** When each kind of click last got its large item's data. The oldest beyond `MAX_DEFINED` is forgotten. */
  private readonly definedMs = new Map<string, number>()

  constructor(
    private readonly ledger: Ledger,
    private readonly clock: Environment['clock'],
    private readonly nextGroup: () => number,
  ) {}

  /** Call it once the mark that follows these deals is in the journal, because `undoBetween` looks no further. */
  record({ by, gains, mark, partners, scope, timeMs }: SummedDeals): void {
    const group = this.nextGroup()
    for (const { gain, item } of gains.values()) {
      const definition = this.definitionFor(item, [scope, gain > 0n, ...partners].join('\n'))
      this.ledger.record({
        type: gain > 0n ? 'deposit' : 'withdraw',
        timeMs,
        storage: '',
        world: undefined,
        item: item.key,
        amount: gain > 0n ? gain : -gain,
        by,
        operationId: undefined,
        withdrawalId: undefined,
        kind: undefined,
        group,
        outcome: 'dealt',
        code: undefined,
        scopes: [scope],
        marks: [mark],
        partners,
        ...(definition && { definition }),
      })
    }
  }

  /**
   * Marks the deals between the mark of the stored save and the scope's newest one as undone. It can be repeated. A ledger that
   * cannot be read must not keep the player out, so it gets a gap instead.
   */
  async undoBetween(stored: MarkFacts, newestMs: number): Promise<void> {
    const { clock, ledger } = this
    try {
      for (const line of standingDeals(await this.linesBetween(stored, newestMs)))
        ledger.record({ ...line, outcome: 'undone', timeMs: clock.wallMs() })
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      ledger.miss('disk', 1)
    }
    await ledger.beforeSave()
  }

  private definitionFor({ key, text }: PreparedItem, between: string): string | undefined {
    if (definitionHash(key) === undefined) return undefined
    const click = `${key}\n${between}`
    const nowMs = this.clock.monotonicMs()
    const lastMs = this.definedMs.get(click)
    if (lastMs !== undefined && nowMs - lastMs < REPEAT_DEFINITION_MS) return undefined
    remember(this.definedMs, click, nowMs, MAX_DEFINED)
    return packItem(key, text)
  }

  private async linesBetween({ madeMs, scope }: MarkFacts, newestMs: number): Promise<DealLine[]> {
    const newestFirst: DealLine[] = []
    // The running times in the marks of a former replica of this directory count from another start.
    const runs = this.ledger.written.runs()
    const ownStart = runs.find(({ replica }) => replica === runs.at(-1)!.replica)?.start ?? 0
    for await (const run of this.ledger.backwards({ ...OUTSIDE_STORAGES, scope })) {
      for (const { entry, position } of run.toReversed()) {
        if (position < ownStart) return newestFirst.reverse()
        if (!isDeal(entry)) continue
        const followedMs = parseMark(entry.marks[0])!.facts.madeMs
        if (madeMs <= followedMs && followedMs < newestMs) newestFirst.push(entry)
        else if (followedMs < madeMs) return newestFirst.reverse()
      }
    }
    return newestFirst.reverse()
  }
}
