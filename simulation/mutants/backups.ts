import { MoveGate } from '../../src/items/gate/move-gate.js'
import type { Finding } from '../../src/saves/hold/core/hold-messages.js'
import { ServerHold } from '../../src/saves/hold/server-hold.js'
import { Saves } from '../../src/saves/saves.js'
import type { Mutant } from './mutant.js'

interface Holding {
  describe(found: object): Finding[]
  expireAt(untilMs: number): unknown
}

const common = { invariant: 'U11', workload: 'backups', withinSeeds: 30 } as const
const holding = ServerHold.prototype as unknown as Holding

export const backupMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-hold-lets-sessions-move',
    apply: (run) => run.override(MoveGate.prototype, 'requireOpen', () => () => undefined),
  },
  {
    ...common,
    name: 'a-hold-overlooks-unsaved-moves',
    apply(run) {
      run.override(Saves.prototype, 'snapshotAllForBackup', () => () => [])
      run.override(holding, 'describe', () => () => [])
    },
  },
  {
    ...common,
    name: 'a-hold-waits-for-its-release',
    invariant: 'U12',
    apply: (run) =>
      run.override(holding, 'expireAt', (expireAt) => {
        return function (this: Holding, untilMs) {
          return expireAt.call(this, untilMs + 60_000)
        }
      }),
  },
]
