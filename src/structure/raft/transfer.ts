import type { RaftCore } from './core.js'
import type { TransferRequest } from './messages.js'
import type { Refusal } from './refusals.js'
import type { NodeId } from './types.js'

/**
 * Transfers leadership to another voter (thesis 3.10). The leader stops accepting proposals, brings the target up to
 * date, and then tells it to start an election at once. The transfer is abandoned after an election timeout. Returns
 * undefined if it has started, or else the refusal.
 */
export function startTransfer(core: RaftCore, target: NodeId): Refusal | undefined {
  if (!core.isLeader) {
    if (core.leader === undefined) return 'no-leader'
    core.send({ type: 'transfer', to: core.leader, target })
    return undefined
  }
  if (!core.membership.current.voters.includes(target)) return 'not-a-member'
  if (target === core.id || core.transfer?.target === target) return undefined
  core.transfer = { target, sinceTick: core.ticks }
  handOverIfCaughtUp(core)
  return undefined
}

export function handleTransferRequest(core: RaftCore, message: TransferRequest): void {
  if (core.isLeader) startTransfer(core, message.target)
}

export function handOverIfCaughtUp(core: RaftCore): void {
  if (core.transfer === undefined) return
  const { target } = core.transfer
  if (core.progress.get(target)?.match === core.log.lastIndex) core.send({ type: 'timeout-now', to: target })
}
