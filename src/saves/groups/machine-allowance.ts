import type { PreparedItem } from '../../base/model/items/item-key.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import type { SaveMark } from '../core/save-mark.js'
import type { SavedStock } from '../inventory/saved-stock.js'
import type { SaveParts } from '../save-parts.js'

/**
 * Limits what a session's machines may put into storages while it has an unstored *deal*, an exchange of items with
 * other saves.
 *
 * The machines may deposit only the items that they had in one save, which `mark` identifies and which may be the
 * stored one. Other items may have come with a deal that a crash takes back, and would then be both in the storage and
 * with their giver. Each stored save renews the allowance, so the machines of a chunk with constant deals keep working.
 */
export class MachineAllowance {
  /** What has been deposited since that save, by container and item. */
  private readonly deposited = new Map<string, number>()

  constructor(
    private readonly parts: Pick<SaveParts, 'log' | 'renamed'>,
    readonly mark: SaveMark,
    private readonly stock: SavedStock,
  ) {
    const { log } = parts
    const { checkpoint } = mark
    // Without the mark, all operations that the log has are counted, which can only lower the allowance.
    const from = log.hasMark(checkpoint) ? log.require(checkpoint) : { at: 0 }
    for (const operation of log.since(checkpoint.scope, from)) this.logged(operation)
  }

  logged({ by, changes }: ScopedOperation): void {
    for (const { deposited, item } of changes) {
      const key = this.keyOf(by, item)
      if (deposited > 0) this.deposited.set(key, (this.deposited.get(key) ?? 0) + Number(deposited))
    }
  }

  of(by: string | undefined, item: PreparedItem): number {
    let left = Number(this.stock.held(by, item.key))
    for (const key of new Set([item.key, this.parts.renamed(item).key]))
      left -= this.deposited.get(this.keyOf(by, key)) ?? 0
    return Math.max(0, left)
  }

  private keyOf(by: string | undefined, item: string): string {
    return `${this.stock.nameOf(by) ?? ''}\n${item}`
  }
}
