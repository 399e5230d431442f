import type { ReplicaId } from '../../src/base/model/identity.js'
import type { MarkFacts } from '../../src/durable/checkpoints/mark.js'
import { LastingCopies, type Question } from '../../src/items/levels/lasting-copies.js'
import { type SilenceLook, Silences } from '../../src/mesh/membership/core/silences.js'
import {
  DisposableServers,
  type DisposableServersOptions,
} from '../../src/mesh/membership/disposable-servers.js'
import { SaveOwner } from '../../src/saves/handover/save-owner.js'
import type { SaveParts } from '../../src/saves/save-parts.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Run } from '../run/run.js'
import type { Mutant } from './mutant.js'

interface Asking {
  isKnownToBeHeld(): boolean
  ask(from: string, partition: Partition): Question
}

interface Watching {
  readonly options: DisposableServersOptions
  readonly silences: Silences
  look(): void
  silent(): Map<ReplicaId, number>
}

interface Undoing {
  readonly parts: SaveParts
  lastSent(scope: string): MarkFacts | undefined
}

const common = { invariant: 'F12', workload: 'disposables', withinSeeds: 12 } as const

/** Lets every server for which `counts` holds count silence as if it had led all along. Only the leader retires. */
function countWithoutLeading(run: Run, counts: (role: string | undefined) => boolean): void {
  run.override(DisposableServers.prototype as unknown as Watching, 'look', (look) => {
    return function (this: Watching) {
      const role = this.options.group()?.raft.role
      const silent = role === 'leader' || counts(role) ? this.silent() : new Map()
      this.silences.look = (given: SilenceLook) => {
        const always = { ...given, reign: 'always', hearsMajority: true, silent }
        const due = Silences.prototype.look.call(this.silences, always)
        return role === 'leader' ? due : []
      }
      look.call(this)
    }
  })
}

export const disposableMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-disposable-server-saves-without-waiting',
    apply: (run) => run.override(LastingCopies.prototype, 'whenHeld', () => async () => undefined),
  },
  {
    ...common,
    name: 'a-disposable-server-waits-only-for-its-own-writes',
    apply(run) {
      run.override(LastingCopies.prototype as unknown as Asking, 'ask', (ask) => {
        return function (this: Asking, from, partition) {
          const question: Question = ask.call(this, from, partition)
          const answer = question.answer.then((given) => {
            const positions = new Map<ReplicaId, number>(given.positions)
            for (const { known, replica } of partition.replicas())
              if (replica !== partition.ownReplica.replica) positions.set(replica, known)
            return { from, positions }
          })
          return { ...question, answer }
        }
      })
    },
  },
  {
    ...common,
    name: 'a-disposable-server-waits-for-no-world',
    apply(run) {
      run.override(LastingCopies.prototype as unknown as Asking, 'isKnownToBeHeld', () => () => true)
    },
  },
  {
    ...common,
    name: 'a-disposable-server-undoes-nothing-at-its-end',
    apply: (run) => run.override(SaveOwner.prototype, 'noteSent', () => () => undefined),
  },
  {
    ...common,
    name: 'a-disposable-server-undoes-a-write-that-may-land',
    apply(run) {
      run.override(SaveOwner.prototype as unknown as Undoing, 'lastSent', () => {
        return function (this: Undoing, scope) {
          const oldest = this.parts.log.since(scope, { at: 0 })[0]
          const mark = oldest && this.parts.log.markBefore(scope, oldest.number)
          return mark && { scope, text: mark.text, madeMs: mark.madeMs }
        }
      })
    },
  },
  {
    ...common,
    name: 'silence-counts-across-leaders',
    apply: (run) => countWithoutLeading(run, () => true),
  },
  {
    ...common,
    name: 'silence-counts-in-a-minority',
    apply: (run) => countWithoutLeading(run, (role) => role !== 'follower'),
  },
]
