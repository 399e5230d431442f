import { BackendDriver } from '../../src/backends/driver/backend-driver.js'
import { CellExchange } from '../../src/backends/driver/cell-exchange.js'
import { CommandQueue } from '../../src/backends/driver/core/command-queue.js'
import { RevisionFloor } from '../../src/backends/driver/core/revision-floor.js'
import { StoreEpochs } from '../../src/backends/driver/core/store-epochs.js'
import { BackendStore } from '../../src/backends/driver/keys/backend-store.js'
import { LogCheck } from '../../src/backends/driver/keys/log-check.js'
import { LogUpkeep, type LogUpkeepOptions } from '../../src/backends/driver/keys/log-upkeep.js'
import { RowCheck } from '../../src/backends/driver/row-check.js'
import { BackendCallError, type Call } from '../../src/backends/driver/session-keeper.js'
import { HomeStore } from '../../src/consensus/home/home-store.js'
import { Sessions } from '../../src/consensus/kv/sessions.js'
import type { Fault, StoreTrouble } from '../faults/fault.js'
import { type SharedStore, withRightClocks } from '../run/for-backends.js'
import type { RunOptions } from '../run/options.js'
import type { Mutant } from './mutant.js'

interface Appending {
  append(call: Call, data: readonly Uint8Array[]): Promise<number>
}

type Methods = Record<string, (...args: never[]) => unknown>

const trouble = { id: 0, server: 0, backMs: 2_000 }

/** The store alone connects the servers, and only this goes wrong. */
function only(
  faults: readonly Fault[],
  store: Partial<SharedStore> = {},
): (drawn: RunOptions) => Partial<RunOptions> {
  return (drawn: RunOptions) => ({
    store: {
      ...drawn.store!,
      isLinked: false,
      loses: 'calmly',
      identity: 'changes',
      isBehindProxy: false,
      ...store,
    },
    startSpreadMs: 0,
    faults: faults.map((fault, id) => ({ ...fault, id })),
  })
}

const BACKENDS = { workload: 'backends', withinSeeds: 4 }

const TWO_LOSSES: readonly (Fault & StoreTrouble)[] = [
  { ...trouble, kind: 'store-older', atMs: 10_000, forMs: 300 },
  { ...trouble, kind: 'store-older', atMs: 18_000, forMs: 300 },
]

const EDITED = {
  ...BACKENDS,
  invariant: 'B4',
  alsoInvariants: ['C2', 'C3', 'O1'],
  replaceOptions: (drawn: RunOptions) => ({
    ...only([{ ...trouble, kind: 'store-edited', atMs: 12_000, forMs: 1 }], { snapshotEvery: 4_096 })(drawn),
    node: { ...drawn.node, checksumIntervalMs: 2_000 },
  }),
}

export const backendMutants: readonly Mutant[] = [
  {
    ...EDITED,
    name: 'nobody-reads-old-commands',
    apply: (run) => run.override(LogCheck.prototype, 'look', () => async () => undefined),
  },
  {
    ...EDITED,
    name: 'nobody-reads-old-pieces',
    apply: (run) => run.override(RowCheck.prototype, 'look', () => async () => []),
  },
  {
    ...BACKENDS,
    name: 'a-store-that-went-back-is-not-noticed',
    invariant: 'B1',
    alsoInvariants: ['C2', 'C1'],
    replaceOptions: only([{ ...trouble, kind: 'store-empty', atMs: 12_000, forMs: 500 }]),
    apply(run) {
      run.override(CellExchange.prototype as unknown as Methods, 'compare', (original) => {
        const highest = new Map<string, number>()
        return function (this: unknown, ...args: never[]) {
          const [peer, partition, positions] = args as unknown as [
            object,
            { readonly name: string },
            readonly { readonly replica: string; readonly to: number }[],
          ]
          for (const { replica, to } of positions) {
            const key = `${partition.name} ${replica}`
            highest.set(key, Math.max(to, highest.get(key) ?? 0))
          }
          const believed = [...highest].flatMap(([key, to]) => {
            const [name, replica] = key.split(' ')
            return name === partition.name ? [{ replica, to, pieces: 1 }] : []
          })
          return original.call(this, ...([peer, partition, believed, false] as never[]))
        }
      })
    },
  },
  {
    // A server that is away finds neither the commands nor a snapshot in their place.
    ...BACKENDS,
    name: 'the-log-is-cut-before-all-have-read-it',
    invariant: 'C3',
    alsoInvariants: ['C2', 'O1'],
    replaceOptions: only([{ id: 0, kind: 'crash', server: 1, power: false, atMs: 6_000, forMs: 15_000 }], {
      snapshotEvery: 8,
    }),
    apply(run) {
      run.override(LogUpkeep.prototype as unknown as Methods, 'leaveSnapshot', () => {
        return async function (this: unknown, ...[call]: never[]) {
          const { options } = Object.assign(this as { options: LogUpkeepOptions }, { isSnapshotDue: false })
          const { metadata } = await options.image()
          await (call as unknown as Call)(({ keys }) => keys.truncate(metadata.index + 1))
        }
      })
    },
  },
  {
    ...BACKENDS,
    name: 'a-wake-up-is-taken-for-the-truth',
    invariant: 'C2',
    alsoInvariants: ['C3', 'O1'],
    replaceOptions: only([], { unheardShare: 1 }),
    apply(run) {
      run.override(BackendDriver.prototype as unknown as Methods, 'poll', () => () => undefined)
    },
  },
  {
    ...BACKENDS,
    name: 'a-command-whose-answer-was-lost-takes-effect-again',
    invariant: 'RAFT-14',
    alsoInvariants: ['RAFT-13', 'RAFT-15', 'RAFT-16', 'E3'],
    withinSeeds: 12,
    replaceOptions: (drawn) => ({ ...only([])(drawn), operationsPerSecond: 20 }),
    apply(run) {
      let appends = 0
      const unanswered = new WeakMap<object, readonly Uint8Array[]>()
      run.override(Sessions.prototype, 'once', () => (_request, apply) => apply())
      run.override(BackendStore.prototype as unknown as Appending, 'append', (original) => {
        return function (this: Appending, call, data) {
          // A silent store seldom meets an append, so every tenth one loses its answer here.
          const unheard: Call = (method) =>
            call(method).then(() => Promise.reject(new BackendCallError('no answer')))
          return original.call(this, ++appends % 10 === 0 ? unheard : call, data).catch((error: unknown) => {
            unanswered.set(this, data)
            throw error
          })
        }
      })
      run.override(BackendStore.prototype, 'up', (original) => {
        return function (this: BackendStore, identity, wasAway) {
          original.call(this, identity, wasAway)
          for (const data of unanswered.get(this) ?? []) this.propose(data)
          unanswered.delete(this)
        }
      })
    },
  },
  {
    ...BACKENDS,
    name: 'strong-writes-go-on-in-a-store-that-went-back',
    invariant: 'RAFT-13',
    alsoInvariants: ['B2', 'RAFT-14', 'RAFT-15', 'RAFT-16', 'C3'],
    withinSeeds: 12,
    replaceOptions(drawn) {
      // The defect shows only if the first server to reconnect lacks a write, so each run gets many chances.
      const losses = Array.from(
        { length: 6 },
        (_, number) =>
          ({ ...trouble, kind: 'store-older', atMs: 6_000 + 4_000 * number, forMs: 300 }) as const,
      )
      return { ...only(losses)(drawn), operationsPerSecond: 20, safetyMs: 30_000 }
    },
    apply(run) {
      run.override(StoreEpochs.prototype, 'isOpen', () => (record) => record !== undefined)
    },
  },
  {
    ...BACKENDS,
    name: 'revisions-do-not-follow-the-clock',
    invariant: 'B2',
    withinSeeds: 12,
    replaceOptions(drawn) {
      // No server has a disk, and all restart while the store goes back, so that only the clock remembers.
      const wipes = drawn.names.map(
        (_, server) => ({ id: 0, kind: 'wipe', server, atMs: 10_000, forMs: 2_000 }) as const,
      )
      const store = { loses: 'at any time', identity: 'stays' } as const
      const options = only([{ ...TWO_LOSSES[0]!, backMs: 4_000 }, ...wipes], store)(drawn)
      return withRightClocks({ ...drawn, ...options, operationsPerSecond: 20 })
    },
    apply(run) {
      run.override(RevisionFloor.prototype, 'beforeWrite', (original) => {
        return function (this: RevisionFloor, keys) {
          return original.call(this, keys, 0)
        }
      })
    },
  },
  {
    ...BACKENDS,
    name: 'each-server-insists-on-its-identity-of-the-store',
    invariant: 'B5',
    alsoInvariants: ['C3', 'O1'],
    replaceOptions: only([], { identity: 'differs' }),
    apply(run) {
      run.override(StoreEpochs.prototype, 'review', (original) => {
        return function (this: StoreEpochs, record, nowMs) {
          const epochs = this as unknown as { doubt: object | undefined }
          epochs.doubt ??= { isAboutIdentity: true }
          return original.call(this, record, nowMs)
        }
      })
    },
  },
  {
    name: 'a-distant-server-races-alone',
    workload: 'distant',
    withinSeeds: 4,
    invariant: 'B6',
    replaceOptions: only([]),
    apply(run) {
      run.override(CommandQueue.prototype, 'lost', () => () => undefined)
    },
  },
  {
    name: 'a-frozen-home-confirms-reads',
    workload: 'moves',
    withinSeeds: 12,
    invariant: 'RAFT-13',
    alsoInvariants: ['RAFT-14'],
    replaceOptions: (drawn) => ({ ...only([])(drawn), operationsPerSecond: 20 }),
    apply(run) {
      run.override(HomeStore.prototype, 'barrier', (original) => {
        return async function (this: HomeStore, options) {
          if (this.open) await original.call(this, options)
        }
      })
    },
  },
]
