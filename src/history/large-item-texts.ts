import { definitionHash } from '../base/model/items/large-item.js'
import type { Limit } from '../base/util/deadline.js'
import { unpackItem } from '../durable/ledger/item-text.js'
import { askLedger } from './ask-ledger.js'
import { MAX_DEFINITIONS_ASKED } from './core/search.js'
import type { HistoryParts } from './history-parts.js'

/** Finds the texts of large items that no storage holds any more, in the lines of their withdrawals on any server. */
export class LargeItemTexts {
  /** The servers that have not answered, and are not waited for again. */
  readonly away = new Set<string>()

  constructor(private readonly core: HistoryParts) {}

  /** Returns the whole text of each of these keys for which a ledger or a copy has it. @throws DiskError */
  async find(keys: readonly string[], limit: Limit): Promise<Map<string, string>> {
    const texts = new Map<string, string>()
    const left = new Set(keys.filter((key) => definitionHash(key) !== undefined))
    for (const serverId of this.core.view.knownServers()) {
      // An answer has a size limit, so a server is asked for as long as it finds any.
      for (let from = 0; from < left.size && !this.away.has(serverId); ) {
        const asked = [...left].slice(from, from + MAX_DEFINITIONS_ASKED)
        const found = await this.ask(serverId, asked, limit)
        if (found.size === 0) from += asked.length
        for (const [key, text] of found) {
          texts.set(key, text)
          left.delete(key)
        }
      }
    }
    return texts
  }

  private async ask(serverId: string, keys: readonly string[], limit: Limit): Promise<Map<string, string>> {
    const definitions = keys.map((key) => definitionHash(key)!)
    const { entries, state } = await askLedger(this.core, serverId, { definitions, limit: 1 }, limit)
    if (state === 'silent' || state === 'unreachable') this.away.add(serverId)
    const packed = new Map(
      entries.map((entry) => [entry.type === 'gap' ? '' : definitionHash(entry.item), entry.definition]),
    )
    const texts = new Map<string, string>()
    for (const key of keys) {
      const text = unpackItem(key, packed.get(definitionHash(key)) ?? '')
      if (text !== undefined) texts.set(key, text)
    }
    return texts
  }
}
