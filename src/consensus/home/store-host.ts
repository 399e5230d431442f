import type { LoggedStore } from '../group/logged-store.js'
import type { GroupRecord } from '../group/raft-records.js'
import type { Home } from './core/home.js'

/** What can hold the strong keys for this server: the Raft group, or one of its backends. At most one site is open. */
export interface StoreHost {
  /** The group with which the mover begins a home here. Its log follows the index and term of `start`. */
  firstGroup(home: Home, start: { readonly index: number; readonly term: number }): GroupRecord
  /**
   * Opens the store from the journalled state. `isMover` means that this server has just journalled the copied keys.
   */
  open(home: Home, isMover: boolean): LoggedStore
  /** Afterwards the site writes nothing to the journal. Pending operations reject. */
  close(): void
}
