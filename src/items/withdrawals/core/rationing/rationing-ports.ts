import type { ReplicaId } from '../../../../base/model/identity.js'
import type { Quantity } from '../../../../state/model/rights.js'
import type { EntryRow } from '../../../../state/model/rows.js'
import type { Partition } from '../../../../state/partition/partition.js'
import type { BorrowAsk } from '../effects.js'
import type { ItemEntries } from '../item-entries.js'
import type { Reachable } from '../settlement-conditions.js'
import type { WithheldRights } from '../withheld-rights.js'

/**
 * All that rationing may do. It withdraws nothing itself, and `grant` checks the rights and the request again, so a mistake in the
 * policy can misplace rights, but can neither double an item nor free an unsaved insertion (invariant W24).
 */
export interface RationingPorts {
  readonly partition: Partition
  readonly entries: Pick<ItemEntries, 'current' | 'total'>
  readonly withheld: Pick<WithheldRights, 'from' | 'hasten' | 'unsaved'>
  readonly reachable: () => Reachable
  /** Whether this server may grant rights, which it may not while own writes may be missing. */
  readonly isCertain: () => boolean
  /** How many of the item its storage can hold, which may be infinite. */
  readonly capacityOf: (entry: EntryRow) => number
  /** How many this server could take after borrowing from all that it can reach. */
  readonly withinReach: (entry: EntryRow) => Quantity
  /** The rights that the spender may spend, and that no waiting call or poller here has claimed. */
  readonly unclaimed: (entry: EntryRow, spender: string | undefined) => Quantity
  /** How many more rights the request may be granted. */
  readonly owed: (entry: EntryRow, to: ReplicaId, ask: BorrowAsk) => Quantity
  readonly grant: (entry: EntryRow, to: ReplicaId, ask: BorrowAsk, most: number) => void
  readonly reportOneOffs: (entry: EntryRow, machines: number) => void
  readonly ask: (to: ReplicaId, ask: BorrowAsk) => void
}
