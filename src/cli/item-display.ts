import type { ControlClient } from '../admin/client.js'
import { MAX_ROWS_A_REQUEST } from '../admin/routes/inventory.js'
import type { Routes } from '../admin/routes.js'
import { formatDecimal, parseDecimal } from '../base/model/decimal.js'
import { canonicalItemKey } from '../base/model/items/item-key.js'
import { idOfKey } from '../base/model/items/item-names.js'
import { definitionHash } from '../base/model/items/large-item.js'
import type { CommandContext } from '../terminal/context.js'
import { plain } from '../terminal/visible.js'
import { type CommonOptions, withClient } from './commands/common.js'
import { UsageError } from './errors.js'

/** The most names of large items that a command which runs for long remembers. */
const MAX_LABELS = 100_000

/** Writes items for a person: money with its decimals, and a large item with its name after its key. */
export class ItemDisplay {
  private readonly scales: ReadonlyMap<string, number>
  private readonly labels = new Map<string, string | null>()

  constructor(
    scales: Iterable<readonly [string, number]> = [],
    private readonly namespace?: string,
    private readonly client?: ControlClient<Routes>,
  ) {
    this.scales = new Map([...scales].map(([id, scale]) => [canonicalItemKey(id, namespace), scale]))
  }

  /** Asks a running server for its scales, and for the names of these items. */
  static async of(client: ControlClient<Routes>, keys: readonly string[] = []): Promise<ItemDisplay> {
    const rules = await client.call('inventory_rules', {})
    const display = new ItemDisplay(rules.item_scales, rules.item_namespace, client)
    await display.learn(keys)
    return display
  }

  /** Fetches the names of the large items among these. */
  async learn(keys: readonly string[]): Promise<void> {
    if (this.labels.size > MAX_LABELS) this.labels.clear()
    const large = [
      ...new Set(keys.filter((key) => definitionHash(key) !== undefined && !this.labels.has(key))),
    ]
    for (let from = 0; from < large.length; from += MAX_ROWS_A_REQUEST) {
      const items = large.slice(from, from + MAX_ROWS_A_REQUEST)
      const found = await this.client?.call('item_labels', { items })
      for (const [index, key] of items.entries()) this.labels.set(key, found?.labels[index] ?? null)
    }
  }

  item(key: string): string {
    const label = this.labels.get(key)
    return plain(label ? `${key} (${label})` : key)
  }

  amount(item: string, units: string | bigint): string {
    return formatDecimal(BigInt(units), this.scaleOf(item))
  }

  /** An amount that always has a sign, unless it is zero. */
  change(item: string, units: string | bigint): string {
    return (BigInt(units) > 0n ? '+' : '') + this.amount(item, units)
  }

  /** An attempt of a duplicate, whose record reads like `deposit 1250 shop:coins`. */
  attempt({ operation, taken_back }: { readonly operation: string; readonly taken_back: string }) {
    const [, verb, units, item] = /^(\w+) (\d+) (\S.*)$/.exec(operation) ?? []
    if (item === undefined) return { operation, takenBack: taken_back }
    return {
      operation: `${verb} ${this.amount(item, units!)} ${item}`,
      takenBack: this.amount(item, taken_back),
    }
  }

  /** The number of decimals of an item, given as a key or as an operator types it. */
  scaleOf(item: string): number {
    return this.scales.size === 0 ? 0 : (this.scales.get(idOfKey(this.keyOf(item))) ?? 0)
  }

  /** The key of an item as an operator types it. */
  keyOf(item: string): string {
    try {
      return canonicalItemKey(item, this.namespace)
    } catch {
      // The key is of a later version, or has been escaped for the terminal.
      return item
    }
  }
}

/** The display of the selected server, with the names of these items. */
export function displayOf(context: CommandContext, options: CommonOptions, keys: readonly string[] = []) {
  return withClient(context, options, (client) => ItemDisplay.of(client, keys))
}

export function placeName({
  storage,
  world,
}: {
  readonly storage: string
  readonly world: string | null
}): string {
  return world === null ? storage : `${storage} (${world})`
}

/** Checks what can be checked before a server is asked for the item's scale. @throws UsageError */
export function requireAmount(given: string, mayHaveDecimals = true): void {
  if (/^(0|[1-9]\d*)(\.\d+)?$/.test(given) && (mayHaveDecimals || !given.includes('.'))) return
  throw new UsageError(
    `amount ${JSON.stringify(given)}: a whole number expected, without a sign or leading zeros`,
  )
}

/** Converts an amount as an operator has typed it to the item's smallest unit. @throws UsageError, InvalidArgumentError */
export function unitsOf(given: string, item: string, display: ItemDisplay): string {
  requireAmount(given, display.scaleOf(item) > 0)
  return given.includes('.') ? String(parseDecimal(given, display.scaleOf(item))) : given
}
