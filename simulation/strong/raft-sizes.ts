import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RaftSizes } from '../../src/consensus/group/raft-sizes.js'
import { StrongClient } from '../../src/consensus/group/strong-client.js'
import { StrongGroup, type StrongGroupOptions } from '../../src/consensus/group/strong-group.js'
import { checkedCommand } from '../../src/consensus/kv/command-codec.js'
import { STATE_MACHINE_LIMITS } from '../../src/consensus/kv/limits.js'
import type { Run } from '../run/run.js'

/** Largest command that a strong workload makes, rounded up. */
const MAX_COMMAND_BYTES = 4_096

/** Pairs of entries per append and appends in flight. One of each would be too slow for the load on a slow disk. */
const WINDOWS = [
  [1, 64],
  [3, 8],
  [1_000, 1],
  [1_000, 64],
] as const

/**
 * Draws small log sizes for a run, which writes only some tens of kilobytes. With the sizes of production the members
 * would never cut a log, send a snapshot or split an append.
 */
export function drawRaftSizes(random: SeededRandom): Partial<RaftSizes> {
  const [maxAppendEntries, maxInflightMessages] = random.pick(WINDOWS)
  const maxAppendBytes = random.pick([MAX_COMMAND_BYTES, 160 * 1024])
  return {
    compactLogBytes: random.pick([1_000, 5_000, 20_000]),
    retainedEntries: random.pick([1, 5, 50]),
    maxEntryBytes: MAX_COMMAND_BYTES,
    maxAppendBytes,
    maxInflightBytes: maxAppendBytes * random.pick([1, 8]),
    maxAppendEntries,
    maxInflightMessages,
    snapshotChunkBytes: random.pick([300, 3_000, 96 * 1024]),
  }
}

/** Every member of the run's strong group works with the sizes that were drawn for it. */
export function useRaftSizes(run: Run): void {
  const { raftSizes } = run.options
  if (raftSizes === undefined) return
  run.override(StrongGroup.prototype, 'start', (original) => {
    return function (this: StrongGroup, node, entry) {
      const { options } = this as unknown as { options: Pick<StrongGroupOptions, 'sizes'> }
      Object.assign(options, { sizes: { ...raftSizes, ...options.sizes } })
      original.call(this, node, entry)
    }
  })
}

/** Lowers the limit on a transaction so far that one which grows with the number of servers meets it in a mesh of five. */
export function limitTransactions(run: Run): void {
  const { mostOperations } = run.options
  if (mostOperations === undefined) return
  const limits = { ...STATE_MACHINE_LIMITS, maxOperations: mostOperations }
  run.override(StrongClient.prototype, 'run', (original) => {
    return function (this: StrongClient, command, options) {
      checkedCommand(command, limits)
      return original.call(this, command, options)
    }
  })
}
