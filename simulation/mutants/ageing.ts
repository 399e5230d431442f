import { DepartureRefusedError } from '../../src/base/model/errors.js'
import type { StrongKeys } from '../../src/consensus/group/strong-keys.js'
import { HOLDING_PREFIX } from '../../src/consensus/kv/group-keys.js'
import { unchanged } from '../../src/consensus/registry/values.js'
import type { ReplicatorPorts } from '../../src/mesh/gossip/core/ports.js'
import { RecentDeltas } from '../../src/mesh/gossip/core/recent-deltas.js'
import { PeerProcesses } from '../../src/mesh/link/peer-processes.js'
import { Retiring } from '../../src/mesh/membership/core/retiring.js'
import { MeshView } from '../../src/mesh/membership/mesh-view.js'
import { RetirementSteps } from '../../src/mesh/membership/retirement-steps.js'
import { Retirements } from '../../src/mesh/membership/retirements.js'
import { StoppedMembers } from '../../src/mesh/membership/stopped-members.js'
import { coreOf } from '../../src/node/internals.js'
import { MeshNode } from '../../src/node/mesh-node.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { WatermarkPruner } from '../../src/state/partition/watermark-pruner.js'
import type { Mutant } from './mutant.js'

const common = { workload: 'ageing', withinSeeds: 24 } as const

/** Defects that only a long life with many changes of membership shows. */
export const ageingMutants: readonly Mutant[] = [
  {
    ...common,
    // The list also keeps its entries while no fold is open, which gives the collection time to free them.
    name: 'a-freed-row-stays-in-the-work-of-folds',
    invariant: 'N1',
    alsoInvariants: ['N4'],
    apply(run) {
      run.onRunning((_, node) =>
        Object.assign(coreOf(node).partition('')!.foldWork, { clear: () => undefined }),
      )
      run.override(WatermarkPruner.prototype, 'removeEntries', (remove) => {
        return function (this: WatermarkPruner, ...given) {
          const { foldWork } = (this as unknown as { partition: Partition }).partition
          const listed = [...foldWork]
          remove.apply(this, given)
          for (const entry of listed) foldWork.add(entry)
        }
      })
    },
  },
  {
    ...common,
    name: 'a-reclaim-compares-every-report',
    invariant: 'N4',
    apply(run) {
      run.override(Retiring.prototype, 'mayDefer', () => () => false)
      run.override(RetirementSteps.prototype, 'reclaim', (reclaim) => {
        return function (this: RetirementSteps, server, ...rest) {
          const { store } = this as unknown as { store: StrongKeys }
          const transaction = reclaim.call(this, server, ...rest)
          const reports = store.list(`${HOLDING_PREFIX}${server}/`).map(({ key }) => unchanged(store, key))
          return { ...transaction, comparisons: [transaction.comparisons![0]!, ...reports] }
        }
      })
    },
  },
  {
    ...common,
    name: 'a-retirement-waits-for-a-stopped-member',
    invariant: 'F9',
    apply: (run) => run.override(StoppedMembers.prototype, 'reportOf', () => () => undefined),
  },
  {
    ...common,
    name: 'a-reused-name-cannot-leave',
    invariant: 'F11',
    apply(run) {
      run.override(MeshNode.prototype, 'stop', (stop) => {
        return async function (this: MeshNode, options) {
          const { config, durableState } = coreOf(this)
          if (options?.depart && durableState.partitions.gone.fenced.has(config.serverId))
            throw new DepartureRefusedError('retiring', 'an earlier server of its name is being reclaimed')
          return stop.call(this, options)
        }
      })
    },
  },
  {
    ...common,
    name: 'a-member-merges-before-its-report-is-deleted',
    invariant: 'F10',
    apply(run) {
      run.onRunning((_, node) => {
        const { ports } = coreOf(node).gossip.replicator as unknown as { ports: ReplicatorPorts }
        ports.isClosed = () => false
      })
    },
  },
  {
    ...common,
    name: 'a-restored-server-waits-for-a-stopped-member',
    invariant: 'F4',
    alsoInvariants: ['F9'],
    apply: (run) => run.override(MeshView.prototype, 'confirmedReportOf', () => () => undefined),
  },
  {
    ...common,
    name: 'background-work-swallows-a-type-error',
    invariant: 'N4',
    apply(run) {
      run.override(Retirements.prototype, 'start', (start) => {
        return function (this: Retirements) {
          start.call(this)
          Promise.reject(new TypeError('a step has failed')).catch(() => undefined)
        }
      })
    },
  },
  {
    ...common,
    name: 'recent-deltas-are-bounded-only-in-bytes',
    invariant: 'M1',
    apply(run) {
      const target = RecentDeltas.prototype as unknown as { dropOldest(topic: string): void }
      run.override(RecentDeltas.prototype, 'prune', () => () => undefined)
      run.override(target, 'dropOldest', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'the-processes-of-retired-servers-are-remembered',
    invariant: 'M1',
    apply(run) {
      run.override(PeerProcesses.prototype, 'forgetRetired', () => () => undefined)
      // Every server then counts as one that has had players with take-over.
      run.override(PeerProcesses.prototype, 'linkUp', (linkUp) => {
        return function (this: PeerProcesses, link) {
          this.askToBeWatched()
          linkUp.call(this, link)
        }
      })
    },
  },
]
