import { Acknowledgements } from '../../src/mesh/gossip/core/acknowledgements.js'
import { FormerWritesBarrier } from '../../src/mesh/membership/former-writes-barrier.js'
import type { Mutant } from './mutant.js'

const common = { invariant: 'M1', withinSeeds: 2, workload: 'long-lives' } as const

/** Collections that grow with every server that ever was. */
export const longLivesMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'acknowledgements-of-departed-servers-stay',
    apply(run) {
      run.override(Acknowledgements.prototype, 'prune', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'departed-servers-are-remembered-as-heard',
    apply(run) {
      const target = FormerWritesBarrier.prototype as unknown as { forgetStrangers(): void }
      run.override(target, 'forgetStrangers', () => () => undefined)
    },
  },
]
