import {
  FormerWritesBarrier,
  type FormerWritesOptions,
} from '../../../src/mesh/membership/former-writes-barrier.js'
import type { Partition } from '../../../src/state/partition/partition.js'

/** The barrier of `self` in a mesh whose `servers` all run, and in which nobody has been retired. */
export function barrierOf(
  self: string,
  servers: readonly string[],
  shared: Partition,
  overrides: Partial<FormerWritesOptions> = {},
): FormerWritesBarrier {
  return new FormerWritesBarrier({
    self,
    shared,
    knownServers: () => servers,
    isKnown: (server) => servers.includes(server),
    isHeard: () => true,
    hasLeft: () => false,
    knowsRetirements: () => true,
    standingReportOf: () => undefined,
    isOccasional: () => false,
    ...overrides,
  })
}
