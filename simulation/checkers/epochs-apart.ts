import { LANES, laneOf } from '../../src/backends/driver/core/revision-floor.js'
import { hasRightClocks, losesStrongKeys, SHORTEST_OUTAGE_MS } from '../run/for-backends.js'
import type { Run } from '../run/run.js'
import type { IssuedRevision } from '../strong/history.js'
import type { Checker } from './checker.js'

/**
 * Revisions grow, and none is given out twice, whatever the store forgot (B2). Fencing tokens and versions are
 * revisions. If no server at hand remembers what was lost, this holds only while the clocks are right. Known limit:
 * two masters whose epochs share a lane may issue the same revision at about the same time.
 */
export function epochsApart(run: Run): Checker {
  const lanes: number[] = []
  run.probes.on('epochBegun', ({ epoch }) => lanes.push(epoch % LANES))
  return {
    invariants: ['B2'],
    atEnd() {
      const { options, strong } = run
      if (losesStrongKeys(options) && !hasRightClocks(options)) return
      const locks = strong.lockSteps
        .filter(({ kind }) => kind === 'granted')
        .map((step) => ({ ...step, revision: Number(step.token), value: `holder ${step.holder}` }))
      const issued = [...strong.revisions, ...locks].sort((left, right) => left.revision - right.revision)
      // Two masters know nothing of each other's revisions, which only their clocks order.
      const hasTwoMasters = options.faults.some(({ kind }) => kind === 'store-split')
      const toleranceUs = hasTwoMasters ? SHORTEST_OUTAGE_MS * 1_000 : 0
      const mayShareLane = (revision: number) =>
        hasTwoMasters &&
        (options.store?.identity === 'stays' || lanes.filter((lane) => lane === laneOf(revision)).length > 1)
      let previous: IssuedRevision | undefined
      /** Of the lower revisions, the one that was requested last. */
      let latest: IssuedRevision | undefined
      for (const each of issued) {
        const { atUs, requestedUs, revision, value } = each
        run.checked('B2')
        if (previous?.revision === revision && !mayShareLane(revision))
          run.fail('B2', `${previous.value} and ${value} have revision ${revision}`, undefined)
        if (options.store && latest && atUs + toleranceUs < latest.requestedUs)
          run.fail(
            'B2',
            `${latest.value} has revision ${latest.revision}, below ${revision} before it`,
            undefined,
          )
        previous = each
        if (!latest || requestedUs > latest.requestedUs) latest = each
      }
    },
  }
}

/**
 * Servers agree on an epoch, whatever identity each of them sees (B5): a server begins at most one for each of its
 * sessions, and for each loss.
 */
export function epochsEnd(run: Run): Checker {
  let epochs = 0
  run.probes.on('epochBegun', () => {
    epochs += 1
  })
  return {
    invariants: ['B5'],
    atEnd() {
      // Each move to the backend begins an epoch too.
      if (!run.store || !['backends', 'distant'].includes(run.options.workload)) return
      run.checked('B5')
      const { lostUs, sessions } = run.store
      const losses = lostUs.length
      if (epochs > sessions + losses * run.options.names.length)
        run.fail('B5', `${epochs} epochs began in ${sessions} sessions, with ${losses} losses`, undefined)
    },
  }
}
