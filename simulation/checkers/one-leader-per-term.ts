import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** At most one member leads in a term (RAFT-10, election safety). */
export function oneLeaderPerTerm(run: Run): Checker {
  const leaders = new Map<string, string>()
  run.probes.on('leaderElected', ({ group, leader, term }) => {
    const place = `${group} term ${term}`
    run.checked('RAFT-10')
    const first = leaders.get(place) ?? leader
    leaders.set(place, first)
    if (first !== leader) run.fail('RAFT-10', `${first} and ${leader} both lead in ${place}`, undefined)
  })
  return { invariants: ['RAFT-10'] }
}
