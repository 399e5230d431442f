import { DiskHealth } from '../../src/durable/health/disk-health.js'
import { WithdrawalDrivers } from '../../src/items/withdrawals/withdrawal-drivers.js'
import { SessionDriver } from '../../src/saves/session/session-driver.js'
import { StandIns } from '../../src/saves/session/stand-ins.js'
import type { Mutant } from './mutant.js'

const common = { invariant: 'U17', workload: 'deals+sick', withinSeeds: 8 } as const

export const sickDiskMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-stand-in-follows-unsaved-moves',
    alsoInvariants: ['U2', 'U11', 'U13'],
    apply: (run) => run.override(StandIns.prototype, 'hasNoMoveSince' as never, () => (() => true) as never),
  },
  {
    ...common,
    name: 'a-stand-in-has-the-mark-of-no-checkpoint',
    alsoInvariants: ['U2', 'U7', 'U13'],
    apply: (run) =>
      run.override(StandIns.prototype, 'nextMark', (nextMark) => {
        return function (this: StandIns, isClean) {
          const { madeMs, scope, text } = nextMark.call(this, isClean)
          const later = text.replace(`:${madeMs.toString(36)}:`, `:${(madeMs + 1).toString(36)}:`)
          return { madeMs: madeMs + 1, scope, text: later }
        }
      }),
  },
  {
    ...common,
    name: 'no-mark-is-ever-an-anchor',
    apply: (run) => run.override(StandIns.prototype, 'markDurable', () => () => {}),
  },
  {
    ...common,
    name: 'a-player-who-cannot-be-saved-plays-on',
    apply: (run) =>
      run.override(SessionDriver.prototype, 'closeUnattended', (close) => {
        return async function (this: SessionDriver, reason) {
          if (!reason.cause) await close.call(this, reason)
        }
      }),
  },
  {
    ...common,
    name: 'a-server-ignores-the-syncs-of-its-peers',
    apply: (run) => run.override(DiskHealth.prototype, 'outpaced', () => () => {}),
  },
  {
    ...common,
    name: 'a-take-waits-for-a-donor-that-cannot-write',
    apply: (run) => run.override(WithdrawalDrivers.prototype, 'avoid' as never, () => (() => {}) as never),
  },
]
