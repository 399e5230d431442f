import type { CreateChecker } from './checker.js'

/**
 * The known limit of RAFT-9: a member restored from a backup goes on as the same member. This happens if the group had
 * fewer than three voters at the time of the backup. The group may break its promises from here on, so the run ends
 * without a verdict.
 */
export const restoredMembers: CreateChecker = (run) => {
  // Without a group there are no such promises, and the rest of the run can have a verdict.
  if (run.options.founder === undefined) return { invariants: [] }
  const memberOf = new Map<string, string>()
  const restored = new Map<string, string>()
  run.onRestored((server) => {
    const name = run.options.names[server]!
    const member = memberOf.get(name)
    if (member !== undefined) restored.set(name, member)
  })
  run.probes.on('memberStarted', ({ decidesAlone, member, server }) => {
    if (restored.get(server) === member && decidesAlone)
      run.endWithout(`${server} takes part as before its backup`)
    restored.delete(server)
    memberOf.set(server, member)
  })
  return { invariants: [] }
}
