/**
 * A save that was taken over from an absent server, its *owner*, *carries* that server's *mark*, a position in its undo
 * log. This file has the owner undo the moves after that mark once it is back, while the player is already playing.
 */

import { pause } from '../../base/util/deadline.js'
import {
  beginHandover,
  type FinishedHandover,
  type Handover,
  isPending,
  judgeWait,
} from '../core/handover.js'
import { isAcceptedBy, type SaveMark } from '../core/save-mark.js'
import type { SaveParts } from '../save-parts.js'
import type { HandoverChannel } from './handover-channel.js'

/** The pause before a request is repeated doubles from the first value to the second. */
const FIRST_PAUSE_MS = 10
const MAX_PAUSE_MS = 1_000

/** Asks the owner of a carried mark until there is an outcome. Resolves with undefined if the signal fires first. */
export async function handOverCarried(
  { acceptances, host }: SaveParts,
  channel: HandoverChannel,
  mark: SaveMark,
  { accept, signal }: { readonly accept?: string | undefined; readonly signal: AbortSignal },
): Promise<FinishedHandover | undefined> {
  let handover: Handover = beginHandover(mark)
  let pauseMs = FIRST_PAUSE_MS
  while (isPending(handover)) {
    const before: string | undefined = handover.obstacle?.reason
    handover = await channel.advance(handover, { signal })
    if (isPending(handover) && handover.obstacle) {
      const { obstacle } = handover
      const isAccepted = isAcceptedBy(accept, mark) || acceptances.covers(mark.checkpoint)
      // The player is playing already, so there is neither a deadline to wait for nor a save to take over.
      if (
        judgeWait(obstacle, { isLate: true, untilTakeOverMs: Number.POSITIVE_INFINITY, isAccepted }) ===
        'accept'
      ) {
        acceptances.use(mark.checkpoint)
        handover = { state: 'unverifiable', mark, detail: obstacle.detail }
      } else {
        pauseMs = obstacle.reason === before ? Math.min(2 * pauseMs, MAX_PAUSE_MS) : FIRST_PAUSE_MS
        await pause(host.environment.scheduler, pauseMs, signal)
      }
    }
    if (signal.aborted) return undefined
  }
  return handover
}

/** Tells the operator that a stored save has dropped a mark which nobody could reconcile. */
export function alertOfDropped({ alert }: SaveParts, { checkpoint, owner }: SaveMark, detail: string): void {
  alert(
    { scope: checkpoint.scope, serverId: owner },
    `server ${owner} cannot reconcile the save of ${checkpoint.scope} (${detail}). The save stays as it is, so moves that followed it on that server may be doubled or lost: what went from it into storages counts twice, and what it took from them is gone`,
  )
}
