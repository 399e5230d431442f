import { LoadWait } from '../../src/items/withdrawals/load-wait.js'
import type { DigestMessage } from '../../src/mesh/gossip/core/messages.js'
import { LoadWatch } from '../../src/mesh/membership/core/load-watch.js'
import { Joining } from '../../src/mesh/membership/joining.js'
import { MeshView } from '../../src/mesh/membership/mesh-view.js'
import { NodeCore } from '../../src/node/node-core.js'
import type { Mutant } from './mutant.js'

const common = { withinSeeds: 8, workload: 'joins' } as const

/** Servers that claim more, or count for more, than their standing allows. */
export const joinMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-loading-peer-makes-a-server-ready',
    invariant: 'N3',
    apply(run) {
      run.override(LoadWatch.prototype, 'heard', (original) => {
        return function (this: LoadWatch, server: string, digest: DigestMessage) {
          original.call(this, server, { ...digest, stage: 'loaded' })
        }
      })
    },
  },
  {
    ...common,
    name: 'a-loading-server-answers-from-what-it-has',
    invariant: 'N3',
    apply(run) {
      run.override(LoadWait.prototype, 'isLoading', () => () => false)
      // A server that has never loaded has this second guard.
      run.override(NodeCore.prototype, 'hasCopyOf', () => () => true)
    },
  },
  {
    ...common,
    name: 'a-new-server-reads-before-its-first-load',
    invariant: 'N5',
    apply(run) {
      run.override(NodeCore.prototype, 'requireLoaded', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'a-loading-server-counts-for-quorum',
    invariant: 'L2',
    apply(run) {
      run.override(MeshView.prototype, 'admissionOf', () => () => 'admitted')
    },
  },
  {
    ...common,
    name: 'a-joiner-is-admitted-without-catching-up',
    invariant: 'L2',
    apply(run) {
      run.override(
        Joining.prototype as unknown as { hasCaughtUp(): boolean },
        'hasCaughtUp',
        () => () => true,
      )
    },
  },
]
