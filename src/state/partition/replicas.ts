import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { intern } from '../../base/util/intern.js'
import type { CellRow, ReplicaIndex } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import { ReplicaLog } from '../table/replica-log.js'
import { FoldIndex } from './fold-index.js'
import type { ReplicaState } from './replica-state.js'

const NO_COVERS: ReplicaState['coveredBy'] = []
/** Looking at this many rows takes as long as removing one. */
const ROWS_SEARCHED_A_CELL = 64

/** The replicas of a partition. A folded replica is eventually dropped, and its index is then reused. */
export class Replicas {
  /** By index, as the table names them. */
  private readonly places: (ReplicaState | undefined)[] = []
  private readonly freePlaces: ReplicaIndex[] = []
  /**
   * A replica is removed once its successor has folded it and all members hold that fold. There is no hard bound, but
   * `status` warns from 80% of `MAX_DIGEST_ROWS`.
   */
  private readonly byReplica = new Map<ReplicaId, ReplicaState>()
  /** Dropped replicas whose cells are being removed. */
  private readonly leaving: ReplicaState[] = []
  private present: ReplicaState[] = []
  /** The result of the last `ofServer`, which garbage collection asks ten times a second for its own server. */
  private asked: { readonly server: string; readonly states: readonly ReplicaState[] } | undefined
  /** How far the table has been searched for unlisted rows of the first of `leaving`. */
  private searched = 0
  readonly folds: FoldIndex

  constructor(private readonly table: CellTable) {
    this.folds = new FoldIndex(table, (index) => this.at(index), this.leaving)
  }

  /**
   * In the order in which this server learned of them. The list may grow while it is read. Dropping a replica creates a
   * new list.
   */
  get all(): readonly ReplicaState[] {
    return this.present
  }

  get(replica: ReplicaId): ReplicaState | undefined {
    return this.byReplica.get(replica)
  }

  /** The replicas of one server, in the order of `all`. */
  ofServer(server: string): readonly ReplicaState[] {
    if (this.asked?.server !== server)
      this.asked = {
        server,
        states: this.present.filter(({ replica }) => serverOfReplica(replica) === server),
      }
    return this.asked.states
  }

  at(index: ReplicaIndex): ReplicaState {
    return this.places[index]!
  }

  /** Returns a replica's state, creating it if necessary. */
  of(replica: ReplicaId): ReplicaState {
    return this.byReplica.get(replica) ?? this.create(intern(replica))
  }

  private create(replica: ReplicaId): ReplicaState {
    const index = this.freePlaces.pop() ?? (this.places.length as ReplicaIndex)
    const isLive = (row: CellRow, number: number) =>
      this.table.numberOf(row) === number &&
      this.table.replicaOf(row) === index &&
      !this.table.isUnlisted(row)
    const state: ReplicaState = {
      replica,
      index,
      log: new ReplicaLog(isLive),
      folds: [],
      coveredBy: NO_COVERS,
      known: 0,
      horizon: 0,
      agreedAt: 0,
      checksum: 0,
      provisionals: 0,
      cellCount: 0,
      stableUpTo: 0,
      awaitedAt: 0,
      sweptTo: 0,
      sweptAt: 0,
      removedTo: 0,
    }
    this.places[index] = state
    this.present.push(state)
    if (serverOfReplica(replica) === this.asked?.server) this.asked = undefined
    this.byReplica.set(replica, state)
    this.folds.created(state)
    return state
  }

  /** Drops the released replicas whose successor's cells have all arrived. */
  dropReleased(): void {
    for (const state of this.folds.droppable()) {
      this.folds.dropping(state)
      this.byReplica.delete(state.replica)
      this.present = this.present.filter((other) => other !== state)
      this.asked = undefined
      this.leaving.push(state)
    }
  }

  /** Drops what remains of a retired server (see `FoldIndex.forgetRetired`). */
  forgetRetired(last: ReplicaId): void {
    this.folds.forgetRetired(last, this.present)
    this.dropReleased()
  }

  /**
   * Removes up to `limit` cells of dropped replicas; returns those of which nothing is left. Their dormant cells need no
   * removal, because waking skips them.
   */
  removeDropped(
    limit: number,
    hasPacked: (state: ReplicaState) => boolean,
    removeRow: (state: ReplicaState, row: CellRow) => void,
  ): ReplicaState[] {
    const gone: ReplicaState[] = []
    let left = limit
    for (let state = this.leaving[0]; state && left > 0; state = this.leaving[0]) {
      const rows: CellRow[] = []
      state.log.forEachAfter(0, (_, row) => rows.push(row) < left)
      left -= rows.length
      for (const row of rows) removeRow(state, row)
      for (const stored of this.table.operations.after(state.index, 0)) {
        if (left <= 0) break
        this.table.operations.remove(stored)
        left -= 1
      }
      if (hasPacked(state)) left = this.removeUnlisted(state, left, removeRow)
      if (left <= 0) break
      this.searched = 0
      this.leaving.shift()
      this.places[state.index] = undefined
      this.freePlaces.push(state.index)
      this.folds.dropped(state, this.places)
      gone.push(state)
    }
    return gone
  }

  /** Returns what is left of `limit`, which is above 0 only if the search has ended. */
  private removeUnlisted(
    state: ReplicaState,
    limit: number,
    removeRow: (state: ReplicaState, row: CellRow) => void,
  ): number {
    const { table } = this
    let left = limit
    for (; left > 0 && this.searched < table.cellEntry.length; this.searched++) {
      const row = this.searched as CellRow
      const isItsRow = table.isUnlisted(row) && table.replicaOf(row) === state.index
      if (isItsRow) removeRow(state, row)
      left -= isItsRow ? 1 : 1 / ROWS_SEARCHED_A_CELL
    }
    return left
  }
}
