import type { RaftOptions } from '../raft/options.js'

/** How much the group sends at once, and when it cuts its log. */
export interface RaftSizes extends RaftOptions {
  /** Raft log bytes in memory at which a snapshot is taken and the log is cut. */
  readonly compactLogBytes: number
  /** Entries kept behind a snapshot, so that a follower that is a little behind needs no snapshot. */
  readonly retainedEntries: number
}

/** Those of production, where they differ from the core's defaults. */
export const RAFT_SIZES = {
  compactLogBytes: 4 * 1024 * 1024,
  retainedEntries: 2_048,
  maxAppendBytes: 160 * 1024,
  maxEntryBytes: 144 * 1024,
  maxInflightBytes: 1024 * 1024,
  snapshotChunkBytes: 96 * 1024,
} satisfies Partial<RaftSizes>

/** Each server that joins replays the log. Without this a join would cost more with every one before it. */
export const RECONFIGURATIONS_A_SNAPSHOT = 64
