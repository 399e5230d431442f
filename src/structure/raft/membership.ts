import { type Configuration, changed, type MembershipChange } from './configuration.js'
import type { RaftCore } from './core.js'
import { quorumActive } from './quorum.js'
import type { Refusal } from './refusals.js'
import { synchroniseProgress } from './replication.js'

/** Appends the changed membership, which is in force from then on, or says why not. */
export function appendChange(core: RaftCore, change: MembershipChange): number | Refusal {
  const tooEarly = core.refusalOfChange()
  if (tooEarly !== undefined) return tooEarly
  const configuration = changed(core.membership.current, change, core.options.maxVoters)
  if (typeof configuration === 'string') return configuration
  const refusal = refusalForSafety(core, change, configuration)
  if (refusal !== undefined) return refusal
  const index = core.appendOwn([{ kind: 'configuration', configuration }])
  synchroniseProgress(core)
  // The successor starts its election as soon as it holds everything.
  if (change.kind === 'take-over') core.transfer = { target: change.node, sinceTick: core.ticks }
  return index
}

/** Refuses changes that are legal but would keep the group from committing. */
function refusalForSafety(
  core: RaftCore,
  change: MembershipChange,
  configuration: Configuration,
): Refusal | undefined {
  if (change.kind === 'take-over' && !core.keepsNothing) return 'last-voter'
  if (change.kind === 'promote' || change.kind === 'take-over') {
    const match = core.progress.get(change.node)?.match ?? 0
    if (!core.isActive(change.node) || core.progress.get(change.node)?.isConfirmed === false)
      return 'learner-behind'
    if (core.log.lastIndex - match > core.options.promotionLagEntries) return 'learner-behind'
  }
  if (change.kind === 'add-learner') return undefined
  return quorumActive(configuration.voters, (voter) => core.isActive(voter)) ? undefined : 'would-lose-quorum'
}
