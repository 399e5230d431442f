import { SaveOwner } from '../../src/saves/handover/save-owner.js'
import { Logins } from '../../src/saves/server/logins.js'
import { SessionDriver } from '../../src/saves/session/session-driver.js'
import type { Mutant } from './mutant.js'

/** The private member that a mutant replaces. */
interface Internals {
  attempt(key: string, options: object, start: object, limits: object): Promise<unknown>
}

const common = { invariant: 'U24', workload: 'logins', withinSeeds: 20 } as const

/** Logins of which an older one prevails. */
export const loginOrderMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-fence-lacks-the-age-of-its-login',
    apply: (run) => run.override(SaveOwner.prototype, 'ageOfLogin', () => () => undefined),
  },
  {
    ...common,
    name: 'a-login-counts-from-its-turn',
    apply(run) {
      let turns = 0
      run.override(Logins.prototype as unknown as Internals, 'attempt', (attempt) => {
        return function (this: Internals, key, options, start, limits) {
          return attempt.call(this, key, options, { ...start, number: --turns }, limits)
        }
      })
    },
  },
  {
    ...common,
    name: 'the-store-has-the-last-word-on-two-logins',
    apply: (run) =>
      run.override(SessionDriver.prototype, 'replaced', (replaced) => {
        return function (this: SessionDriver, ...facts) {
          const error = replaced.apply(this, facts)
          this.mayStartOver = false
          return error
        }
      }),
  },
]
