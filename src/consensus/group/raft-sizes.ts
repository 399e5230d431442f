import type { RaftOptions } from '../raft/options.js'

/** How much the group sends at once, and when it cuts its log. */
export interface RaftSizes extends RaftOptions {
  /** Raft log bytes in memory at which a snapshot is taken and the log is cut. */
  readonly compactLogBytes: number
  /** Entries kept behind a snapshot, so that a follower that is a little behind needs no snapshot. */
  readonly retainedEntries: number
}

/** The production values that differ from the core's defaults. */
export const RAFT_SIZES = {
  compactLogBytes: 4 * 1024 * 1024,
  retainedEntries: 2_048,
  maxAppendBytes: 160 * 1024,
  maxEntryBytes: 144 * 1024,
  maxInflightBytes: 1024 * 1024,
  snapshotChunkBytes: 96 * 1024,
} satisfies Partial<RaftSizes>

/**
 * Take a snapshot after this many membership changes. Each joining server replays the log, so joins would otherwise
 * get steadily slower.
 */
export const RECONFIGURATIONS_A_SNAPSHOT = 64
