import type { MeshAuditor } from '../audit/mesh-auditor.js'
import type { ItemHistory } from '../base/model/items/item-history.js'
import type { ItemVocabulary } from '../base/model/items/item-search.js'
import type { Logger } from '../base/model/logger.js'
import type { DurableState } from '../durable/commit/durable-state.js'
import type { HistoryParts } from '../history/history-parts.js'
import type { LedgerRecorder } from '../items/storage/ledger-recorder.js'
import type { LinkManager } from '../mesh/link/link-manager.js'
import type { MemberDirectory } from '../mesh/membership/members.js'
import type { MeshView } from '../mesh/membership/mesh-view.js'
import type { Saves } from '../saves/saves.js'
import type { Quantity } from '../state/model/rights.js'

/** All that the support desk needs of a node. It changes items only through the sessions that the game lends. */
export interface DeskHost extends HistoryParts {
  readonly config: HistoryParts['config'] & { readonly logger: Logger }
  readonly auditor: Pick<MeshAuditor, 'reportRequests'>
  readonly directory: Pick<MemberDirectory, 'all' | 'members'>
  readonly durableState: Pick<DurableState, 'ledger' | 'partitions'>
  readonly links: Pick<LinkManager, 'processes'>
  readonly recorder: Pick<LedgerRecorder, 'onBehalfOf' | 'restored'> | undefined
  /** @internal The published declarations of `Saves` lack these members. */
  readonly saves: Pick<
    Saves,
    'closedMark' | 'hasSession' | 'isBusy' | 'itemParts' | 'lent' | 'logins' | 'stores'
  >
  readonly view: Pick<
    MeshView,
    'hasDeparted' | 'hasEverDeparted' | 'knownServers' | 'liveServers' | 'otherServers' | 'isKnownToBeOff'
  >
  readonly vocabulary: ItemVocabulary
  /** Set once the node has begun to stop. */
  readonly stopping: object | undefined
  /** Walks every item in transit, and in the storages that can be read. */
  holdings(onDamaged: () => void): Iterable<Holding>
  itemHistory(): ItemHistory
  /** @throws NotLoadedError */
  requireWorldsLoaded(): void
}

/** The items of one kind in a storage, or in transit. */
export interface Holding {
  /** The same object for all holdings of a storage, which come one after another. Undefined for items in transit. */
  readonly place: { readonly storage: string; readonly world: string | undefined } | undefined
  /** The item's key, after all renames. */
  readonly item: string
  /** It can be 0 or less. Such holdings are not skipped, so that no step of the walk takes long. */
  readonly quantity: Quantity
}
