import { PACK_AT_STOP_MS } from './timings.js'

/** When storages go to sleep, and in what pieces they are packed. */
const dormancy = Object.freeze({
  /** A storage falls asleep when a whole period of this length has passed without a use. */
  idleMs: 30_000,
  /** That period while memory is full, and the interval at which a server looks for work. */
  crowdedIdleMs: 1_000,
  /** The first pack is worth its cost from this many idle cells on. A later one is from a fifth of that. */
  worthPackingCells: 250_000,
  /**
   * A partition's share of memory is this many cells, or a sixteenth of the packed ones. It is full if that many are awake,
   * and storages then sleep sooner. It is crowded if that many are idle and wait for a pack, and background work waits too.
   * The storages in use must fit, or each call would wake one.
   */
  crowdedCells: 4_000_000,
  /**
   * A start replays this many cells in a few seconds. Once so many wait for a pack, it is due even during a load or a pause.
   * A loader that adds as many again while that pack is written is slowed down.
   */
  backlogCells: 1_000_000,
  /** A new pack takes in each older one that is at most this many times as large as all above it. */
  packGrowth: 2,
  /** The pause after packing, as a multiple of the time that it took. It keeps packing to 5 % of the time. */
  pauseFactor: 20,
  /** Packing at a stop is given up this long after the stop began. */
  stopMs: PACK_AT_STOP_MS,
  /** A delta with this many cells is a bulk load, whose cells join their dormant storages without waking them. */
  bulkCells: 256,
  /** With this many writes of a replica still to come, a load is not reported to subscribers change by change. */
  unreportedWrites: 250_000,
  /** About the size of a page. */
  pageBytes: 16 * 1024,
})

export type DormancyLimits = Readonly<Record<keyof typeof dormancy, number>>

/**
 * The thresholds that a small mesh would never reach in a short time. The simulator and tests give each node lower ones
 * through its environment. They affect cost only, so the nodes of one mesh may differ in them.
 */
export interface Tuning {
  readonly dormancy: DormancyLimits
  /** The most receivers of grants that are listed in the main cell, which every write of the item carries, and on a page. */
  readonly listedGrants: { readonly inMainCell: number; readonly onPage: number }
  /** The most unnumbered changes that one flush numbers, if that is less than a generation holds. A batch is never split. */
  readonly heldInOneFlush: number
  /**
   * Writes are refused beyond this many unnumbered changes from earlier starts. Changes are coalesced within one start but
   * not across starts, because earlier ones may come from an older copy of the directory and be numbered already.
   */
  readonly heldOfEarlierStarts: number
  /** How often a server scans its cells for garbage. */
  readonly cellFreeingMs: number
  /** A byte of the journal counts this many times towards the next snapshot. */
  readonly journalWeight: number
  /** A node with `beats` is busy from this many moves of its players in a second. With fewer, there is little to gather. */
  readonly busyMoves: number
  readonly rounds: RoundTuning
}

/** When a node with `rounds` uses them. */
export interface RoundTuning {
  readonly everyMs: number
  /** A mesh with no more members than this has none. */
  readonly aboveMembers: number
  /** A server holds moves back only while it writes and merges at least this many deltas of them in a second. */
  readonly busyDeltas: number
}

export const DEFAULT_TUNING: Tuning = Object.freeze({
  dormancy,
  listedGrants: Object.freeze({ inMainCell: 64, onPage: 512 }),
  heldInOneFlush: Number.POSITIVE_INFINITY,
  heldOfEarlierStarts: 4_000_000,
  cellFreeingMs: 60_000,
  journalWeight: 1,
  busyMoves: 10,
  rounds: Object.freeze({ everyMs: 250, aboveMembers: 8, busyDeltas: 30 }),
})
