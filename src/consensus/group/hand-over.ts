import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { NodeId } from '../raft/types.js'
import type { ServerView } from './membership-manager.js'
import type { RaftDriver } from './raft-driver.js'

export interface HandOverOptions {
  readonly environment: Environment
  readonly electionMs: number
  readonly keepsNothing: boolean
  readonly servers: () => readonly ServerView[]
}

const LOOK_EVERY_MS = 10
/** Long enough for two membership changes, which the leader considers four times a second. */
const REPLACED_WITHIN_MS = 500

/**
 * Prepares a member to stop: it transfers the leadership, and a memory-only voter waits until no majority needs its
 * vote.
 */
export async function handOver(driver: RaftDriver, node: NodeId, options: HandOverOptions): Promise<void> {
  const { electionMs, keepsNothing } = options
  const { configuration, members } = driver.status()
  const [heir] = members
    .filter((member) => member.active && member.node !== node && configuration.voters.includes(member.node))
    .sort((left, right) => right.match - left.match)
  if (heir && driver.transferLeadership(heir.node) === undefined)
    await waitWhile(() => driver.isLeader, electionMs, options)
  if (keepsNothing)
    await waitWhile(() => isBeingReplaced(driver, node, options), electionMs + REPLACED_WITHIN_MS, options)
}

/** Members with disks take the place of voters without, one after the other. */
function isBeingReplaced(driver: RaftDriver, node: NodeId, { servers }: HandOverOptions): boolean {
  const { voters } = driver.status().configuration
  return voters.includes(node) && servers().some((one) => !one.memoryOnly && voters.includes(one.replica))
}

async function waitWhile(
  condition: () => boolean,
  limitMs: number,
  { environment: { clock, scheduler } }: HandOverOptions,
): Promise<void> {
  const untilMs = clock.monotonicMs() + limitMs
  while (condition() && clock.monotonicMs() < untilMs) await pause(scheduler, LOOK_EVERY_MS)
}
