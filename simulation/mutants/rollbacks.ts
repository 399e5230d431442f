import { CheckpointLog } from '../../src/durable/checkpoints/checkpoint-log.js'
import type { Plan } from '../../src/node/rollback/core/plan.js'
import { PlanRecords } from '../../src/node/rollback/plan-records.js'
import type { Mutant } from './mutant.js'

const ofRollbacks = { workload: 'rollbacks', invariant: 'G3', withinSeeds: 20 } as const

function recordingPlans(name: string, alter: (plan: Plan) => Plan): Mutant {
  return {
    ...ofRollbacks,
    name,
    apply(run) {
      run.override(PlanRecords.prototype, 'writePlan', (original) => {
        return function (this: PlanRecords, plan) {
          original.call(this, alter(plan))
        }
      })
    },
  }
}

/** Defects by which a rollback reverses an operation twice, or never. */
export const rollbackMutants: readonly Mutant[] = [
  recordingPlans('a-rollback-forgets-a-ledger-that-it-has-read', (plan) => ({
    ...plan,
    covers: plan.covers.slice(1),
  })),
  recordingPlans('a-piece-of-a-rollback-claims-all-storages', ({ endsBefore: _, ...plan }) => plan),
  {
    ...ofRollbacks,
    name: 'a-resumed-rollback-starts-over',
    apply(run) {
      run.override(PlanRecords.prototype, 'runs', () => () => [])
    },
  },
  {
    ...ofRollbacks,
    name: 'settling-makes-no-move-final',
    apply(run) {
      run.override(CheckpointLog.prototype, 'isFinal', () => () => false)
    },
  },
]
