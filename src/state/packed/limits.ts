/** When storages go to sleep, and in what pieces they are packed. The simulator lowers all of these. */
export const DORMANCY = {
  /** A storage falls asleep when a whole period of this length has passed without a use. */
  idleMs: 30_000,
  /** That period while memory is full, and the interval at which a server looks for work. */
  crowdedIdleMs: 1_000,
  /** The first pack is worth its cost from this many idle cells on. A later one is from a fifth of that, or 1 % of its cells. */
  worthPackingCells: 250_000,
  /**
   * A partition's share of memory is this many cells, or a sixteenth of the packed ones. It is full if that many are awake,
   * and storages then sleep sooner. It is crowded if that many are idle and wait for a pack, which then skips its pause.
   * The storages in use must fit, or each call would wake one.
   */
  crowdedCells: 4_000_000,
  /** While cells pour in, packing waits until the tail has this many, or half as many as the pack. */
  longTailCells: 4_000_000,
  /** The pause after packing, as a multiple of the time that it took. It keeps packing to 5 % of the time. */
  pauseFactor: 20,
  /** A delta with this many cells is a bulk load, whose cells join their dormant storages without waking them. */
  bulkCells: 256,
  /** With this many writes of a replica still to come, a load is not reported to subscribers change by change. */
  unreportedWrites: 250_000,
  /** About the size of a page. */
  pageBytes: 16 * 1024,
}

/** The tail never waits for more cells than this, which take about 280 MB. */
export const MAX_TAIL_CELLS = 12_000_000
/** A storage with more kinds of item stays awake, because waking it would take more than about 10 ms. */
export const MAX_DORMANT_KINDS = 8_192
/** What waking a storage costs, in the units in which the callers of a scan count their work: cells looked at. */
export const WAKING_COST = 32
/** The cost of reading a storage's block without waking it, in the same units. */
export const READING_COST = 8
