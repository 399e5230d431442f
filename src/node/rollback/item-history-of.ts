import { readEndedRenames } from '../../consensus/registry/ended-renames.js'
import type { RollbackAccess } from '../access/rollback.js'
import { ItemHistory } from './core/item-history.js'

/** The renames, present and ended, in this server's copy of the strong store. */
export function itemHistoryOf({ itemNames, registry }: RollbackAccess): ItemHistory {
  return new ItemHistory(itemNames, readEndedRenames(registry.parts.store))
}
