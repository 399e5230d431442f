import { RecentSaves } from '../../src/saves/copies/recent-saves.js'
import { Witnesses } from '../../src/saves/copies/witnesses.js'
import type { Testimony } from '../../src/saves/core/lost-saves.js'
import { SessionLogin } from '../../src/saves/session/session-login.js'
import type { Mutant } from './mutant.js'

/** The private member that a mutant replaces. */
const login = SessionLogin.prototype as unknown as { takeBack(mark: unknown, lost: object): void }
const common = { invariant: 'U23', workload: 'failovers', withinSeeds: 20 } as const

/** Logins that correct an outdated save wrongly, without one of the conditions for that, or not at all. */
export const failoverMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-save-keeps-what-its-lost-sessions-have-banked',
    apply: (run) =>
      run.override(login, 'takeBack', (takeBack) => {
        return function (this: unknown, mark, lost) {
          takeBack.call(this, mark, { ...lost, moves: [] })
        }
      }),
  },
  {
    ...common,
    name: 'a-witness-does-not-read-its-own-store',
    apply: (run) =>
      run.override(RecentSaves.prototype, 'testify', (testify) => {
        return async function (this: RecentSaves, ...request) {
          const testimony: Testimony = await testify.call(this, ...request)
          const lastLogin = testimony.writes.findLast(({ previousMs }) => previousMs === undefined)
          return { ...testimony, found: lastLogin?.follows }
        }
      }),
  },
  {
    ...common,
    name: 'lost-writes-of-any-age-pass-for-a-failover',
    apply: (run) =>
      run.override(Witnesses.prototype, 'ask', (ask) => {
        return async function (this: Witnesses, ...request) {
          const testimony: Testimony | undefined = await ask.call(this, ...request)
          return testimony && { ...testimony, writes: testimony.writes.map((each) => ({ ...each, atMs: 0 })) }
        }
      }),
  },
  {
    ...common,
    name: 'a-witness-forgets-its-writes',
    apply: (run) => run.override(RecentSaves.prototype, 'stored', () => () => undefined),
  },
]
