import { ItemHistory } from '../../base/model/items/item-history.js'
import { readEndedRenames } from '../../consensus/registry/ended-renames.js'
import type { RollbackAccess } from '../access/rollback.js'

/** The renames, present and ended, in this server's copy of the strong keys. */
export function itemHistoryOf({ itemNames, registry }: RollbackAccess): ItemHistory {
  return new ItemHistory(itemNames, readEndedRenames(registry.parts.store))
}
