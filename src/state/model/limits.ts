/** Longest canonical item key, state key or server id in a cell, in UTF-16 units. */
export const MAX_KEY_LENGTH = 1024
/** The longest cell key: an item key prefixed with a page number (see grant-pages.ts). */
export const MAX_CELL_KEY_LENGTH = MAX_KEY_LENGTH + 11
/** The longest namespace in UTF-16 units: a storage id, prefixed with a world id for items in transit. */
export const MAX_NAMESPACE_LENGTH = 386
/** Longest partition name: a world id behind `world:`. */
export const MAX_PARTITION_LENGTH = 6 + 128
/** Longest replica id: a server id, '@' and 32 hex digits. */
export const MAX_REPLICA_LENGTH = 64 + 1 + 32
/** Most cells in one delta; the byte budget usually ends it earlier. */
export const MAX_DELTA_CELLS = 16_384
/** Most replicas that one cell may have granted rights to: such a cell still fits into one message. */
export const MAX_GRANTS = 1024
/**
 * The most items that one batch may change, counted per storage. It covers a player's inventory and a few chests.
 */
export const MAX_BATCH_CHANGES = 256
/** Most own writes in one batch: its changes, and the cell of its operation id. */
export const MAX_BATCH_WRITES = MAX_BATCH_CHANGES + 1
/**
 * The most passes that one cell may list as passed, and the most as taken. Further passes wait for these to finish.
 */
export const MAX_PASSES = 2
/**
 * Most bytes that the main cell of a counter takes on the wire: long names, totals of 1,024 bits, 64 grants, and passes.
 * docs/internals/replication.md has the sum.
 */
export const MAX_COUNTER_BYTES = 19 * 1024
/** The same for a counter whose write also changes pages of grants: a full page, and up to 600 new receivers. */
export const MAX_GRANTING_BYTES = 256 * 1024
/**
 * Most bytes in one batch span. The largest batch always fits: `MAX_BATCH_WRITES` × `MAX_COUNTER_BYTES` are 4.8 MiB. A
 * delta holds one span and about `DELTA_BYTES` before it, which is less than `MAX_PARTED_BYTES`.
 */
export const MAX_SPAN_BYTES = 5 * 1024 * 1024
/** Most cells in one batch span. Batches that share cells within one flush become one span; some cells have pages. */
export const MAX_SPAN_CELLS = 1024
/** About the size at which a delta is cut: a millisecond or two of decoding and merging. */
export const DELTA_BYTES = 48 * 1024
/** Largest value of one object cell (register, member), encoded. A delta with one such cell still is a message. */
export const MAX_OBJECT_BYTES = 64 * 1024

/**
 * The most that can be claimed from one replica, because negative totals must be safe integers. The fold recovers
 * the rest.
 */
export const MAX_CLAIM = Number.MAX_SAFE_INTEGER
