import { byRendezvous } from '../../src/mesh/overlay/core/link-plan.js'

/** The values of `--keepers`. */
export const KEEPER_PLANS = { named: 'two named keepers', all: 'equal settings' } as const
export type KeeperPlan = keyof typeof KEEPER_PLANS

/**
 * The one among equal servers that ends up with a storage's idle rights. A benchmark lets it deposit the stock, because
 * a server that hands its stock over is no keeper for the rest of its run.
 */
export function keeperAmong(servers: readonly string[], storage: string): string {
  return byRendezvous(storage, servers.toSorted())[0]!
}
