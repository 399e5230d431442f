import { RaftDriver } from '../../src/consensus/group/raft-driver.js'
import { ContainerTransfers } from '../../src/consensus/registry/container-transfers.js'
import { RegistryFeed } from '../../src/consensus/registry/feed.js'
import { StrongCounters } from '../../src/consensus/registry/strong-counters.js'
import { ClusterCopies } from '../../src/game-files/cluster-copies.js'
import { HostTable } from '../../src/game-files/registries/host-table.js'
import { MeshEntities } from '../../src/game-files/registries/mesh-entities.js'
import { RegistryMirror } from '../../src/game-files/registries/registry-mirror.js'
import { SyncAwarePersistence } from '../../src/game-files/sync-aware-persistence.js'
import { NamedSubscribers, SUBSCRIBER_KEPT_MS } from '../../src/items/events/named-subscribers.js'
import { coreOf } from '../../src/node/internals.js'
import { StandingReport } from '../../src/node/lifecycle/standing-report.js'
import { Counters } from '../../src/node/provider/counters.js'
import { MeshSyncProvider } from '../../src/node/provider/mesh-sync-provider.js'
import type { Mutant } from './mutant.js'

const OF_THE_MOD = { workload: 'storage-mod', withinSeeds: 40 } as const

const absenceIsDeletion: Mutant = {
  ...OF_THE_MOD,
  name: 'a-row-that-the-mesh-lacks-counts-as-deleted',
  invariant: 'X1',
  apply(run) {
    run.override(MeshEntities.prototype, 'deletedFrom', () => () => [])
  },
}

const revisionIgnored: Mutant = {
  ...OF_THE_MOD,
  name: 'the-revision-of-a-table-is-ignored',
  invariant: 'X2',
  apply(run) {
    run.override(HostTable.prototype, 'open', (original) => {
      return async function () {
        await original.call(this)
        this.storedRevision = 0
      }
    })
  },
}

const deletionsMissed: Mutant = {
  ...OF_THE_MOD,
  name: 'a-table-misses-the-deletions-of-its-downtime',
  invariant: 'X3',
  apply(run) {
    run.override(MeshEntities.prototype, 'deletedFrom', () => () => undefined)
  },
}

const resetIgnored: Mutant = {
  ...OF_THE_MOD,
  name: 'a-feed-skips-what-was-compacted',
  invariant: 'X4',
  apply(run) {
    const feed = RegistryFeed.prototype as unknown as { compareWithStore(): void }
    run.override(feed, 'compareWithStore', () => () => undefined)
  },
}

const commitUnwritten: Mutant = {
  ...OF_THE_MOD,
  name: 'a-restart-forgets-the-last-commits',
  invariant: 'X5',
  apply(run) {
    const driver = RaftDriver.prototype as unknown as { writeCommit(): void }
    run.override(driver, 'writeCommit', () => () => undefined)
    // A stop that reaches a majority journals the commit index with its report, which would hide the defect.
    run.override(StandingReport.prototype, 'leave', () => async () => undefined)
  },
}

const copyOverlooked: Mutant = {
  ...OF_THE_MOD,
  name: 'only-the-first-copy-of-a-file-is-merged',
  invariant: 'X6',
  apply(run) {
    run.override(ClusterCopies.prototype, 'read', (original) => {
      return async function (...args) {
        return (await original.apply(this, args)).slice(0, 1)
      }
    })
  },
}

const autosaveIsChange: Mutant = {
  ...OF_THE_MOD,
  name: 'an-autosave-counts-as-a-change',
  invariant: 'X7',
  apply(run) {
    // The same titles in another order have other bytes.
    run.override(SyncAwarePersistence.prototype, 'save', (original) => {
      return function (titles: readonly string[], options) {
        return original.call(this, [...titles].reverse(), { current: () => titles, ...options })
      }
    })
  },
}

const listenerExpires: Mutant = {
  ...OF_THE_MOD,
  name: 'a-subscriber-expires-while-it-listens',
  invariant: 'X8',
  apply(run) {
    const subscribers = NamedSubscribers.prototype as unknown as { isExpired(): boolean }
    run.override(subscribers, 'isExpired', () => () => run.cluster.nowMs > SUBSCRIBER_KEPT_MS)
  },
}

const batchSkipsLevel: Mutant = {
  ...OF_THE_MOD,
  name: 'a-batch-of-events-skips-its-level',
  invariant: 'X8',
  apply(run) {
    run.override(MeshSyncProvider.prototype, 'publishBatch', (original) => {
      return function (events) {
        return original.call(this, events)
      }
    })
  },
}

const incrementLost: Mutant = {
  ...OF_THE_MOD,
  name: 'a-strong-counter-loses-an-increment',
  invariant: 'X9',
  apply(run) {
    let calls = 0
    run.override(StrongCounters.prototype, 'add', (original) => {
      return function (key, delta, options) {
        return original.call(this, key, ++calls % 3 === 0 ? 0n : delta, options)
      }
    })
  },
}

const weakByDefault: Mutant = {
  ...OF_THE_MOD,
  name: 'a-counter-is-eventual-by-default',
  invariant: 'X9',
  apply(run) {
    run.override(MeshSyncProvider.prototype, 'incrementCounter', (original) => {
      return function (key, delta, options) {
        return original.call(this, key, delta, { level: 'EVENTUAL', ...options })
      }
    })
  },
}

const twoCounters: Mutant = {
  ...OF_THE_MOD,
  name: 'a-key-names-two-counters',
  invariant: 'X9',
  apply(run) {
    run.override(Counters.prototype, 'addWeakly', (original) => {
      return function (key, delta) {
        return original.call(this, `weak ${key}`, delta)
      }
    })
  },
}

const firstListExcludes: Mutant = {
  ...OF_THE_MOD,
  name: 'a-first-list-is-a-blacklist',
  invariant: 'X10',
  apply(run) {
    run.override(ContainerTransfers.prototype, 'update', (original) => {
      return function (id, changes, options) {
        const filter = changes.filter ?? this.peek(id)?.filter ?? 'blacklist'
        return original.call(this, id, { ...changes, filter }, options)
      }
    })
  },
}

const hoppersDoNotWait: Mutant = {
  ...OF_THE_MOD,
  name: 'a-hopper-runs-on-a-stale-copy',
  invariant: 'X11',
  apply(run) {
    run.onRunning((_, node) => Object.defineProperty(coreOf(node).freshness, 'isAwaited', { value: false }))
  },
}

const staleRenameConverts: Mutant = {
  ...OF_THE_MOD,
  name: 'an-ended-rename-converts-after-a-restart',
  invariant: 'X12',
  apply(run) {
    run.onRunning((_, node) =>
      (coreOf(node).freshness as unknown as { set(isCurrent: boolean): void }).set(true),
    )
  },
}

const lateEditLost: Mutant = {
  ...OF_THE_MOD,
  name: 'a-save-forgets-the-edits-of-its-duration',
  invariant: 'X6',
  apply(run) {
    run.override(SyncAwarePersistence.prototype, 'save', (original) => {
      return function (titles: readonly string[]) {
        return original.call(this, [...titles])
      }
    })
  },
}

const tableAheadOfCopy: Mutant = {
  ...OF_THE_MOD,
  name: 'a-table-gets-changes-that-a-crash-takes-back',
  invariant: 'X2',
  apply(run) {
    run.override(
      RegistryMirror.prototype as unknown as { isUnsecured(): boolean },
      'isUnsecured',
      () => () => false,
    )
  },
}

const deletionsComeLate: Mutant = {
  ...OF_THE_MOD,
  name: 'a-table-gets-deletions-only-from-a-majority',
  invariant: 'X13',
  apply(run) {
    type Update = { readonly removals: readonly string[]; readonly last?: number }
    const mirror = RegistryMirror.prototype as unknown as { update(update: Update): Promise<void> }
    run.override(mirror, 'update', (original) => {
      return function (update) {
        return original.call(this, update.last === undefined ? { ...update, removals: [] } : update)
      }
    })
  },
}

export const storageModMutants: readonly Mutant[] = [
  absenceIsDeletion,
  revisionIgnored,
  deletionsMissed,
  resetIgnored,
  commitUnwritten,
  copyOverlooked,
  autosaveIsChange,
  listenerExpires,
  batchSkipsLevel,
  incrementLost,
  weakByDefault,
  twoCounters,
  firstListExcludes,
  hoppersDoNotWait,
  staleRenameConverts,
  lateEditLost,
  tableAheadOfCopy,
  deletionsComeLate,
]
