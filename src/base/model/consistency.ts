import { enumOf } from './enum-of.js'

/**
 * How far a write must have replicated, or how fresh a read must be (see docs/reference/consistency.md). For a
 * write:
 * - LOCAL: durable on this server, as defined by its `durability` option.
 * - EVENTUAL: the same as LOCAL; replication follows in the background.
 * - QUORUM: durable on a majority of the known servers.
 * - STRONG: durable on all known servers.
 */
export type ConsistencyLevel = 'LOCAL' | 'EVENTUAL' | 'QUORUM' | 'STRONG'

export const CONSISTENCY_LEVELS: readonly ConsistencyLevel[] = ['LOCAL', 'EVENTUAL', 'QUORUM', 'STRONG']

/** The levels as values: `ConsistencyLevel.QUORUM` is `'QUORUM'`. */
export const ConsistencyLevel: { readonly [Level in ConsistencyLevel]: Level } = enumOf(CONSISTENCY_LEVELS)

/** The consistency levels for reads. EVENTUAL is left out because it would equal LOCAL. */
export type ReadLevel = Exclude<ConsistencyLevel, 'EVENTUAL'>

export const READ_LEVELS: readonly ReadLevel[] = ['LOCAL', 'QUORUM', 'STRONG']
