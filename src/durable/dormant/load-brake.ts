import type { DormancyLimits } from '../../base/model/tuning.js'
import type { Partition } from '../../state/partition/partition.js'

/** The slices that a packing gets in each turn of the event loop when a load runs beside it, and again for each backlog. */
const SLICES_A_TURN = 6
/** A loader that has outrun a packing needs this long for each further backlog: 20,000 cells a second by default. */
const MS_A_BACKLOG = 50_000
/** Other writes share their group commit with the loader's, so none waits for longer than this. */
const MAX_DELAY_MS = 1_000

/**
 * Slows a bulk load down while one packing runs, so that the cells which wait for the next one, and which a start would have
 * to replay, stay few. It refuses nothing: packing takes more of the thread, and large group commits wait.
 */
export class LoadBrake {
  private readonly absorbedBefore: number
  private readonly cellsBefore: number
  private slices = 0

  constructor(
    private readonly partition: Partition,
    private readonly limits: DormancyLimits,
  ) {
    this.absorbedBefore = partition.sleepers.cells.absorbed
    this.cellsBefore = this.cellCount
  }

  /** Called after each slice of packing. Returns whether the event loop gets a turn before the next. */
  endsTurn(): boolean {
    const { gained, limits } = this
    const backlogs = Math.floor(gained / limits.backlogCells)
    if (gained > limits.worthPackingCells && ++this.slices < SLICES_A_TURN * (1 + backlogs)) return false
    this.slices = 0
    return true
  }

  /** How long a group commit of this many changes must wait. */
  delayMs(changes: number): number {
    const { backlogCells, bulkCells } = this.limits
    if (changes < bulkCells || this.gained < backlogCells) return 0
    return Math.min(MAX_DELAY_MS, (MS_A_BACKLOG * changes) / backlogCells)
  }

  /** Players mostly overwrite the cells of awake storages, which does not count. */
  private get gained(): number {
    const { absorbed } = this.partition.sleepers.cells
    return Math.max(absorbed - this.absorbedBefore, this.cellCount - this.cellsBefore)
  }

  private get cellCount(): number {
    return this.partition.states.all.reduce((sum, { cellCount }) => sum + cellCount, 0)
  }
}
