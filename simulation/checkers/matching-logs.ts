import { hashBytes, hashText } from '../../src/base/util/hash.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/**
 * Raft's log matching property, on every entry that a member writes, committed or not (RAFT-22). Entries with the same
 * index and term are equal and follow an entry of the same term. By induction the logs are then equal up to there.
 */
export function matchingLogs(run: Run): Checker {
  const written = new Map<string, number>()
  run.probes.on('logAppended', ({ entries, group, previousTerm }, server) => {
    let before = previousTerm
    for (const { data, index, kind, term } of entries) {
      const place = `${group} index ${index} of term ${term}`
      const hash = hashText(`${before} ${kind}`, data ? hashBytes(data) : 0)
      if (written.has(place)) run.checked('RAFT-22')
      if ((written.get(place) ?? hash) !== hash)
        run.fail('RAFT-22', `s${server} writes another entry, or after another one, at ${place}`, server)
      written.set(place, hash)
      before = term
    }
  })
  return { invariants: ['RAFT-22'] }
}
