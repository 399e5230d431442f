import { ScopeClosedError } from '../../src/base/model/errors.js'
import { PutAway } from '../../src/desk/core/put-away.js'
import { DealRecorder } from '../../src/items/storage/deal-recorder.js'
import { Players } from '../../src/node/api/players.js'
import { StoreComparison } from '../../src/saves/copies/store-comparison.js'
import { TokenService } from '../../src/saves/copies/token-service.js'
import { membersOf, Ties } from '../../src/saves/core/ties.js'
import type { Failure } from '../../src/saves/core/write-state.js'
import { CutWriter } from '../../src/saves/groups/cut-writer.js'
import { GroupMember } from '../../src/saves/groups/group-member.js'
import { MachineAllowance } from '../../src/saves/groups/machine-allowance.js'
import { SaveGroups } from '../../src/saves/groups/save-groups.js'
import { Saves } from '../../src/saves/saves.js'
import { SaveCaptures } from '../../src/saves/session/save-captures.js'
import type { SessionDriver } from '../../src/saves/session/session-driver.js'
import type { Mutant } from './mutant.js'

interface Swapping {
  swap(): Promise<Failure | undefined>
}

interface Probing {
  probeBack(): Promise<string>
}

interface Aborting {
  readonly ties: Ties<GroupMember>
  abortTies(origin: GroupMember): () => void
}

const common = { invariant: 'U13', workload: 'deals', withinSeeds: 12 } as const

function ignoring(option: 'refuseOnline' | 'version', name: string): Mutant {
  return {
    name,
    invariant: 'U16',
    workload: 'cheats',
    withinSeeds: 2,
    apply: (run) =>
      run.override(Saves.prototype, 'open', (open) => {
        return function (this: Saves, scope, options) {
          return open.bind(this)(scope, { ...options, [option]: undefined })
        }
      }),
  }
}

export const dealMutants: readonly Mutant[] = [
  ignoring('version', 'a-save-lacks-the-version-of-its-game'),
  ignoring('refuseOnline', 'a-login-ends-a-session-that-it-should-spare'),
  {
    ...common,
    invariant: 'G6',
    name: 'a-deal-with-a-chunk-has-no-line',
    apply: (run) =>
      run.override(DealRecorder.prototype, 'record', (record) => {
        return function (this: DealRecorder, deals) {
          if (deals.partners.every((scope) => scope.startsWith('player:'))) record.call(this, deals)
        }
      }),
  },
  {
    ...common,
    invariant: 'G6',
    name: 'the-line-of-an-unstored-deal-stands',
    apply: (run) => run.override(DealRecorder.prototype, 'undoBetween', () => async () => {}),
  },
  {
    ...common,
    invariant: 'G6',
    name: 'a-restore-returns-what-was-used-up',
    apply: (run) =>
      run.override(Players.prototype, 'restore', (restore) => {
        return async function (this: Players, id, options) {
          const { excess } = await this.planRestore(id, options)
          return restore.call(this, id, { acceptItems: excess.map(({ item }) => item), ...options })
        }
      }),
  },
  {
    ...common,
    invariant: 'G6',
    name: 'a-restore-returns-what-was-banked',
    apply: (run) => run.override(PutAway.prototype, 'counts', () => () => []),
  },
  {
    ...common,
    invariant: 'G6',
    name: 'a-restore-takes-the-product-of-its-excess',
    apply: (run) =>
      run.override(Players.prototype, 'restore', (restore) => {
        return async function (this: Players, id, options) {
          const { changes, needsConsent } = await this.planRestore(id, options)
          if (!needsConsent || options.acceptDoubling) return restore.call(this, id, options)
          // It returns what a pattern would, and then takes away what the whole plan would.
          const result = await restore.call(this, id, { ...options, pattern: '*' })
          const { signal } = new AbortController()
          const session = await options.saves.open!({ player: id }, { ifOffline: true, signal })
          session.correct(
            changes.flatMap(({ amount, text }) => (amount < 0n ? { text, amount, by: 'bag' } : [])),
          )
          await session.close()
          return result
        }
      }),
  },
  {
    ...common,
    invariant: 'U14',
    name: 'an-equal-identity-passes-for-the-same-store',
    apply(run) {
      // The probe goes both ways, and either would expose the copy.
      run.override(StoreComparison.prototype as unknown as Probing, 'probeBack', () => async () => 'seen')
      run.override(TokenService.prototype, 'ask', (ask) => {
        return async function (this: TokenService, server, request) {
          const answer = await ask.call(this, server, request)
          return answer?.result === 'unseen' ? { ...answer, result: 'seen' } : answer
        }
      })
    },
  },
  {
    ...common,
    name: 'groups-that-share-a-session-stay-apart',
    apply: (run) =>
      run.override(Ties.prototype, 'tie', (tie) => {
        return function (this: Ties<unknown>, named, nowMs) {
          const first = named.map((member) => this.groupOf(member)).find(Boolean)
          const joining = named.filter((member) => (this.groupOf(member) ?? first) === first)
          tie.call(this, joining, nowMs)
        }
      }),
  },
  {
    ...common,
    name: 'a-cut-overtakes-an-earlier-one',
    withinSeeds: 2,
    apply: (run) => run.override(Ties.prototype, 'maySend', () => () => true),
  },
  {
    ...common,
    name: 'a-cut-in-doubt-is-not-repeated',
    apply: (run) =>
      run.override(CutWriter.prototype as unknown as Swapping, 'swap', (swap) => {
        return async function (this: Swapping) {
          const failure = await swap.call(this)
          return failure?.kind === 'conflict' ? failure : undefined
        }
      }),
  },
  {
    ...common,
    name: 'partners-outlive-a-member-of-their-group',
    apply: (run) =>
      run.override(SaveGroups.prototype as unknown as Aborting, 'abortTies', (abortTies) => {
        return function (this: Aborting, ...given) {
          const [origin] = given
          const members = membersOf(this.ties.connectedWith(origin))
          abortTies.apply(this, given)
          for (const member of members) if (member !== origin) member.abortError = undefined
          return () => origin.session.end(origin.abortError)
        }
      }),
  },
  {
    ...common,
    name: 'a-cut-has-the-clean-mark-of-a-logout',
    apply: (run) =>
      run.override(SaveCaptures.prototype, 'mark', (mark) => {
        return function (this: SaveCaptures, snapshot) {
          const { session } = this as unknown as { session: SessionDriver }
          return mark.call(this, session.machine.logout?.snapshot ?? snapshot)
        }
      }),
  },
  {
    ...common,
    name: 'a-logout-does-not-wait-for-its-cut',
    apply: (run) =>
      run.override(
        GroupMember.prototype,
        'waitUntilUntied',
        () => () => Promise.reject(new ScopeClosedError('it was closed')),
      ),
  },
  {
    ...common,
    name: 'a-hopper-banks-what-an-unstored-deal-has-brought',
    apply: (run) => run.override(MachineAllowance.prototype, 'of', () => () => Number.POSITIVE_INFINITY),
  },
]
