import { OverloadedError } from '../../base/model/errors.js'
import { eitherSignal } from '../../base/util/abort.js'
import { pause } from '../../base/util/deadline.js'
import { type FinishedHandover, isOfOutdatedSave } from '../core/handover.js'
import type { SaveMark } from '../core/save-mark.js'
import { alertOfDropped, handOverCarried } from '../handover/carried-handover.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import type { SaveParts } from '../save-parts.js'

const MAX_HANDOVERS = 65_536
/** A handover is abandoned when the game has not asked about it for this long. */
const UNWANTED_MS = 30_000

interface Polled {
  isWanted: boolean
  outcome?: FinishedHandover | undefined
}

/**
 * Reconciles the carried marks of games in other processes. A save that was taken over from an absent server, its
 * *owner*, *carries* that server's *mark* until the owner has undone the moves after it. The game keeps the list in its
 * save and polls, and an owner always gives the same answer, so nothing here has to outlive a restart.
 */
export class RemoteCarriedMarks {
  /** By the text of the mark. At most `MAX_HANDOVERS`, each until `UNWANTED_MS` have passed without a poll. */
  private readonly handovers = new Map<string, Polled>()

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
    private readonly stopped: AbortSignal,
  ) {}

  /** Returns the outcome once there is one. @throws OverloadedError */
  poll(mark: SaveMark): FinishedHandover | undefined {
    const known = this.handovers.get(mark.text)
    if (known) known.isWanted = true
    else if (this.handovers.size < MAX_HANDOVERS) void this.run(mark)
    else throw new OverloadedError(`${MAX_HANDOVERS} carried marks are being reconciled; try again`)
    return known?.outcome
  }

  /** Lets the owner forget the mark, now that a stored save has the outcome in its place. */
  stored(mark: SaveMark, outcome: FinishedHandover['state']): void {
    void this.channel.ask({ step: 'release', mark, offset: 0 })
    const known = this.handovers.get(mark.text)?.outcome
    if (known && isOfOutdatedSave(known)) this.parts.outdated.loaded(mark)
    else if (outcome !== 'reconciled')
      alertOfDropped(
        this.parts,
        mark,
        outcome === 'owner-retired' ? 'it is retired' : 'it does not know what followed',
      )
  }

  private async run(mark: SaveMark): Promise<void> {
    const polled: Polled = { isWanted: true }
    const unwanted = new AbortController()
    const { release, signal } = eitherSignal(this.stopped, unwanted.signal)
    this.handovers.set(mark.text, polled)
    void handOverCarried(this.parts, this.channel, mark, { signal }).then((outcome) => {
      polled.outcome = outcome
    })
    while (polled.isWanted && !signal.aborted) {
      polled.isWanted = false
      await pause(this.parts.host.environment.scheduler, UNWANTED_MS, signal)
    }
    this.handovers.delete(mark.text)
    unwanted.abort()
    release()
  }
}
