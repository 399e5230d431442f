import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import {
  type ConflictResolver,
  earlierTimeResolver,
  lowerIdResolver,
  manualResolver,
} from '../../src/items/withdrawals/core/resolver.js'

export type ResolverChoice = 'lower-id' | 'earlier-time' | 'manual' | 'throws' | 'selfish'

export const RESOLVERS: Readonly<Record<ResolverChoice, ConflictResolver>> = {
  'lower-id': lowerIdResolver,
  'earlier-time': earlierTimeResolver,
  manual: manualResolver(),
  throws: {
    resolve: () => {
      throw new Error('a resolver that throws')
    },
    requiresManualResolution: () => {
      throw new Error('a resolver that throws')
    },
  },
  /** Always takes the opposite side: no two servers with different ones ever agree. */
  selfish: {
    resolve: (local, remote) => (local.id > remote.id ? local : remote),
    requiresManualResolution: () => false,
  },
}

/** Mostly the default everywhere; sometimes another one, sometimes each its own. */
export function drawResolvers(random: SeededRandom, servers: number): ResolverChoice[] {
  const all = random.pick(['lower-id', 'lower-id', 'lower-id', 'earlier-time', 'manual', 'each'] as const)
  return Array.from({ length: servers }, () =>
    all === 'each' ? random.pick(['lower-id', 'earlier-time', 'manual', 'throws', 'selfish'] as const) : all,
  )
}
