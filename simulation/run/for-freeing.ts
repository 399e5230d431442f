import type { FaultKind } from '../faults/fault.js'
import type { RunOptions } from './options.js'

/** Each makes a server write as a new replica. The cells of the former one stay until they are folded. */
const NEW_REPLICAS: ReadonlySet<FaultKind> = new Set(['wipe', 'restore', 'flip-bit'])

/** Servers that keep what they have, and free cells often. */
export function forFreeing(options: RunOptions): RunOptions {
  return {
    ...options,
    faults: options.faults.filter(({ kind }) => !NEW_REPLICAS.has(kind)),
    durability: options.names.map(() => 'group'),
    freeingMs: 300,
    freesAll: true,
    listedGrants: 64,
    batchShare: 0,
  }
}
