import { CheckpointLog } from '../../src/durable/checkpoints/checkpoint-log.js'
import type { ScopeMarks } from '../../src/durable/checkpoints/scope-marks.js'
import { Undo } from '../../src/items/checkpoints/undo.js'
import { JournalNotes } from '../../src/state/partition/journal-notes.js'
import type { OwnWrite } from '../../src/state/partition/own-writes.js'
import type { Mutant } from './mutant.js'

const shared = { workload: 'checkpoints', invariant: 'U1', weather: { crash: 12 } } as const

interface Prepares {
  prepare(...given: readonly unknown[]): readonly OwnWrite[] | undefined
}

/** Operations that are undone twice, by half, or not at all. */
export const checkpointMutants: readonly Mutant[] = [
  {
    ...shared,
    name: 'the-journal-does-not-get-what-was-undone',
    withinSeeds: 20,
    apply(run) {
      run.override(CheckpointLog.prototype, 'undo', (original) => {
        return function (this: CheckpointLog, operation, undone) {
          const note = original.call(this, operation, operation.undone)
          operation.undone = undone
          return note
        }
      })
    },
  },
  {
    ...shared,
    name: 'notes-come-one-append-after-their-writes',
    withinSeeds: 40,
    apply(run) {
      const late = new WeakMap<JournalNotes, readonly Uint8Array[]>()
      run.override(JournalNotes.prototype, 'take', (original) => {
        return function (this: JournalNotes, generation) {
          const before = late.get(this) ?? []
          late.set(this, original.call(this, generation))
          return before
        }
      })
    },
  },
  {
    ...shared,
    name: 'a-batch-is-undone-by-half',
    withinSeeds: 20,
    apply(run) {
      run.override(Undo.prototype as unknown as Prepares, 'prepare', (original) => {
        return function (this: Prepares, ...given) {
          return original.apply(this, given)?.slice(0, 1)
        }
      })
    },
  },
  {
    ...shared,
    name: 'a-new-mark-ends-the-one-of-the-last-save',
    withinSeeds: 20,
    apply(run) {
      run.override(CheckpointLog.prototype, 'beginning', (original) => {
        return function (this: CheckpointLog, facts) {
          return original
            .call(this, facts)
            .map((each: ScopeMarks) => ({ ...each, marks: each.marks.slice(-1) }))
        }
      })
    },
  },
]
