import { StoppedMembers } from '../../src/mesh/membership/stopped-members.js'
import { WorldHosts } from '../../src/mesh/membership/world-hosts.js'
import { coreOf } from '../../src/node/internals.js'
import { ReturnedServer } from '../../src/node/lifecycle/returned-server.js'
import { StandingReport } from '../../src/node/lifecycle/standing-report.js'
import type { Openings } from '../../src/saves/core/openings.js'
import type { Finding } from '../../src/saves/hold/core/hold-messages.js'
import { ServerHold } from '../../src/saves/hold/server-hold.js'
import { SupportNotes } from '../../src/saves/session/support-notes.js'
import { deskOptions, VOTERS } from '../run/for-ageing.js'
import type { RunOptions } from '../run/options.js'
import type { Run } from '../run/run.js'
import { BackupDesk } from '../workloads/ageing/backup-desk.js'
import { RestoreDesk } from '../workloads/ageing/restore-desk.js'
import { RollbackDesk } from '../workloads/ageing/rollback-desk.js'
import type { Mutant } from './mutant.js'

const common = {
  workload: 'ageing',
  invariant: 'F14',
  withinSeeds: 60,
  // The workload demands progress only where no fault has met a stop, and keepers have the lines.
  replaceOptions: (drawn: RunOptions) => ({
    ...deskOptions(drawn),
    standingReports: drawn.core.slice(VOTERS),
    keepers: drawn.core.slice(0, VOTERS),
    faults: [],
  }),
} as const

/** All tools read the reports in one place, so this hides them only while the operator uses one tool. */
function hideReportsFrom(run: Run, desk: { inCalm(): Promise<void> }): void {
  let isInUse = false
  run.override(desk, 'inCalm', (inCalm) => {
    return async function (this: unknown) {
      isInUse = true
      await inCalm.call(this)
      isInUse = false
    }
  })
  run.override(StoppedMembers.prototype, 'read', (read) => {
    return function (this: StoppedMembers, members, limit) {
      return read.call(this, isInUse ? [] : members, limit)
    }
  })
}

/** Tools that take a stopped member for crashed, reports that excuse too much, and a world that goes with its stopped host. */
export const stoppedMemberMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-stopped-member-spoils-a-backup',
    apply: (run) => hideReportsFrom(run, BackupDesk.prototype),
  },
  {
    ...common,
    name: 'a-stopped-member-holds-up-a-rollback',
    apply: (run) => hideReportsFrom(run, RollbackDesk.prototype),
  },
  {
    ...common,
    name: 'a-stopped-member-makes-a-restore-need-consent',
    apply: (run) => hideReportsFrom(run, RestoreDesk.prototype),
  },
  {
    ...common,
    name: 'a-departure-ignores-a-stopped-host',
    apply: (run) => run.override(WorldHosts.prototype, 'stoppedHeir', () => () => undefined),
  },
  {
    ...common,
    name: 'a-rollback-waits-for-a-settled-retirement',
    apply(run) {
      run.onRunning((_, node) => {
        const { durableState, retirements } = coreOf(node)
        retirements.isSettled = (replica) => durableState.partitions.gone.isRetired(replica)
      })
    },
  },
  {
    ...common,
    name: 'a-standing-report-omits-unreconciled-saves',
    invariant: 'U11',
    apply(run) {
      const target = StandingReport.prototype as unknown as { countUnsettled(): number }
      run.override(target, 'countUnsettled', () => () => 0)
    },
  },
  {
    ...common,
    name: 'a-standing-report-hides-the-lines-of-its-member',
    invariant: 'G6',
    alsoInvariants: ['G5'],
    // A keeper's copy would supply the lines all the same.
    replaceOptions: (drawn) => ({ ...common.replaceOptions(drawn), keepers: [] }),
    apply(run) {
      run.override(StoppedMembers.prototype, 'get', (get) => {
        return function (this: StoppedMembers, member) {
          const stopped = get.call(this, member)
          return stopped && { ...stopped, atMs: 0 }
        }
      })
    },
  },
  {
    ...common,
    name: 'a-save-lists-only-its-last-opening',
    invariant: 'G6',
    replaceOptions: (drawn) => ({ ...common.replaceOptions(drawn), keepers: [] }),
    apply(run) {
      const target = SupportNotes.prototype as unknown as { note(openings: Openings): void }
      run.override(target, 'note', (note) => {
        return function (this: unknown, { entries, id }) {
          note.call(this, { id, entries: entries.slice(-1) })
        }
      })
    },
  },
  {
    workload: 'ageing',
    invariant: 'F15',
    withinSeeds: 20,
    name: 'a-retired-server-keeps-no-world',
    apply: (run) => run.override(ReturnedServer.prototype, 'taken', () => () => undefined),
  },
  {
    ...common,
    name: 'a-hold-overlooks-a-carried-mark',
    invariant: 'U11',
    apply(run) {
      const target = ServerHold.prototype as unknown as { describe(found: object): Finding[] }
      run.override(target, 'describe', (describe) => {
        return function (this: unknown, found) {
          return describe.call(this, { ...found, carrying: [] })
        }
      })
    },
  },
]
