import type { PreparedItem } from '../../base/model/items/item-key.js'
import { MAX_PARTNERS } from '../../durable/ledger/core/deals.js'
import { EMPTY_TALLY, type Tally } from '../../items/containers/tally.js'
import type { DealRecorder, SummedDeals } from '../../items/storage/deal-recorder.js'
import type { SaveDebt } from '../core/save-envelope.js'
import type { SessionInventory } from '../inventory/session-inventory.js'
import type { SaveParts } from '../save-parts.js'

/** What a player had at one moment of a deal. */
interface Count {
  readonly tallies: ReadonlyMap<string | undefined, Tally>
  readonly debts: readonly SaveDebt[]
  /** The number of the next operation in the undo log. */
  readonly at: number
}

/** The session whose deals are counted. */
export interface DealingPlayer {
  readonly key: string
  readonly inventory: SessionInventory
  hasEnded(): boolean
  /** Reports that the ledger's lines for a deal will be missing or wrong. */
  miscounted(): void
}

/**
 * Records in the ledger what one player gains and loses in *deals*, the calls of `together()`.
 *
 * It counts the items before and after each deal, and sums the changes until the next *mark*, the checkpoint of a
 * snapshot. No sum therefore spans a save that an operator could restore. Chunks are not counted, because they are
 * large and no restore needs their side.
 */
export class PlayerDeals {
  /** The partners in each running callback of `together`. A change belongs to the innermost. */
  private readonly running: (readonly string[])[] = []
  private last: Count | undefined
  /**
   * The sums by mark and partners, until a later mark is in the journal. They stay few, since deals are refused after
   * two unstored seconds.
   */
  private readonly unwritten = new Map<string, SummedDeals>()

  constructor(
    private readonly parts: SaveParts,
    private readonly recorder: DealRecorder,
    private readonly player: DealingPlayer,
  ) {}

  /** Begins to count a deal. `scopes` are the players and chunks of all its sessions. */
  begin(scopes: readonly string[]): void {
    this.recount()
    const others = scopes.slice(0, MAX_PARTNERS + 1).filter((scope) => scope !== this.player.key)
    this.running.push(others.slice(0, MAX_PARTNERS))
  }

  end(): void {
    this.recount()
    this.running.pop()
  }

  /**
   * Is called before a mark is made. Returns the function that writes the ledger's lines for the deals so far, if there
   * are any.
   */
  beforeMark(): (() => void) | undefined {
    const { player, recorder, running, unwritten } = this
    // A game may ask for a copy in the middle of a deal, such as the drop at a death.
    if (running.length > 0) this.recount()
    if (unwritten.size === 0) return undefined
    const due = [...unwritten]
    return () => {
      // The save of an ended session will not be sent, and its reconciliation may have read the ledger already.
      if (player.hasEnded()) return
      for (const [key, deals] of due) if (unwritten.delete(key)) recorder.record(deals)
    }
  }

  /** Counts the inventory, and attributes the changes since the last count to the running deal. */
  private recount(): void {
    const { last, parts, player } = this
    const partners = this.running.at(-1)
    try {
      this.last = {
        tallies: player.inventory.count(),
        debts: player.inventory.debts(),
        at: parts.log.nextNumber,
      }
      if (last && partners) this.addChanges(this.sumWith(partners), last, this.last)
    } catch (error) {
      // The game's callback must run and return as it would without a ledger.
      this.last = undefined
      player.miscounted()
      parts.logger.warn({ scope: player.key, error }, 'the items of a deal cannot be counted for the ledger')
    }
  }

  private sumWith(partners: readonly string[]): SummedDeals {
    const { inventory, key: scope } = this.player
    const mark = this.parts.log.newestMark(scope)!.text
    const timeMs = this.parts.host.environment.clock.wallMs()
    const key = `${mark}\n${partners.join('\n')}`
    const sum = this.unwritten.get(key) ?? {
      scope,
      by: inventory.defaultName,
      partners,
      mark,
      timeMs,
      gains: new Map(),
    }
    sum.timeMs = timeMs
    this.unwritten.set(key, sum)
    return sum
  }

  private addChanges({ gains, scope }: SummedDeals, before: Count, after: Count): void {
    const { describeItem, log, prepare, renamed } = this.parts
    const add = (named: PreparedItem, change: bigint) => {
      const item = renamed(named)
      const gain = (gains.get(item.key)?.gain ?? 0n) + change
      if (gain === 0n) gains.delete(item.key)
      else gains.set(item.key, { item, gain })
    }
    for (const name of new Set([...before.tallies.keys(), ...after.tallies.keys()])) {
      const [from, to] = [before.tallies.get(name) ?? EMPTY_TALLY, after.tallies.get(name) ?? EMPTY_TALLY]
      if (from === to) continue
      for (const { gain, item } of to.since(from)) add(item, gain)
      if (mayHideChange(from, to) || mayHideChange(to, from)) this.player.miscounted()
    }
    // The callback may also settle debts or move items through storages. Neither is part of the deal, so both are subtracted.
    for (const { amount, text } of before.debts) add(prepare(text), -amount)
    for (const { amount, text } of after.debts) add(prepare(text), amount)
    if (after.at === before.at) return
    for (const { deposited, item, withdrawn } of log.since(scope, before).flatMap(({ changes }) => changes))
      add(prepare(describeItem(item).text), BigInt(deposited) - BigInt(withdrawn))
  }
}

/** Whether the second tally has something that cannot be counted exactly, and that may differ in the first. */
function mayHideChange(first: Tally, second: Tally): boolean {
  // Stacks whose items cannot be parsed have no keys, so nothing shows that they are still the same ones.
  if (second.unnamed.error !== undefined) return true
  for (const [key, { count, inexactAmounts }] of second.kinds) {
    const other = first.kinds.get(key)
    if (inexactAmounts !== undefined && (inexactAmounts !== other?.inexactAmounts || count !== other.count))
      return true
  }
  return false
}
