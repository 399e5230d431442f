/**
 * A save that was taken over from an absent server, its *owner*, *carries* that server's *mark*, a position in its undo
 * log. This file has the owner undo the moves after that mark once it is back, while the player is already playing.
 */

import type { Scheduler } from '../../base/ports/environment.js'
import { eitherSignal } from '../../base/util/abort.js'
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

/** The pauses between the requests of one handover, which a caller can cut short. */
export class HandoverPauses {
  /** The callers that wait for the next request, and those that wait for the answer to the present one. */
  private readonly early: (() => void)[] = []
  private readonly asking: (() => void)[] = []
  private waking: AbortController | undefined

  /** Resolves once a request that begins after this call has met an obstacle, or at the `end`. */
  askNow(): Promise<void> {
    this.waking?.abort()
    return new Promise((resolve) => this.early.push(resolve))
  }

  /** Is called after each obstacle. */
  async pause(scheduler: Scheduler, pauseMs: number, ending: AbortSignal): Promise<void> {
    for (const resolve of this.asking.splice(0)) resolve()
    if (this.early.length === 0) {
      this.waking = new AbortController()
      const { release, signal } = eitherSignal(ending, this.waking.signal)
      await pause(scheduler, pauseMs, signal).finally(release)
    }
    this.asking.push(...this.early.splice(0))
  }

  end(): void {
    for (const resolve of [...this.asking.splice(0), ...this.early.splice(0)]) resolve()
  }
}

interface CarriedOptions {
  readonly accept?: string | undefined
  readonly signal: AbortSignal
  readonly pauses?: HandoverPauses
}

/** Asks the owner of a carried mark until there is an outcome. Resolves with undefined if the signal fires first. */
export async function handOverCarried(
  { acceptances, host }: SaveParts,
  channel: HandoverChannel,
  mark: SaveMark,
  { accept, pauses = new HandoverPauses(), signal }: CarriedOptions,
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
        await pauses.pause(host.environment.scheduler, pauseMs, signal)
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
