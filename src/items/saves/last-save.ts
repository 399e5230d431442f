import { DiskError, SaveCallbackError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { givesUpLastSave } from './core/last-save-rules.js'
import type { CheckedSaveOptions } from './save-options.js'
import type { SaveParts } from './save-parts.js'
import { RETRY_MS } from './save-schedule.js'
import type { CapturedSave, SaveWriter } from './save-writer.js'

/** The most logouts that a node keeps for a store that is away, and the most characters of JSON that they may have together. */
export const MAX_HELD_LOGOUTS = 16_384
export const MAX_HELD_CHARACTERS = 128 * 1024 * 1024

/** Requests belong to one series unless so many times `callbackTimeoutMs` pass between two of them. */
const MAX_GAP_OF_SERIES = 10

/** Bounds the memory of the last saves that outlast `callbackTimeoutMs`. */
export class HeldLogouts {
  private count = 0
  private characters = 0

  /** Returns the function that frees the place again, or undefined if there is none. */
  hold(characters: number): (() => void) | undefined {
    if (this.count >= MAX_HELD_LOGOUTS || this.characters + characters > MAX_HELD_CHARACTERS) return undefined
    this.count += 1
    this.characters += characters
    return () => {
      this.count -= 1
      this.characters -= characters
    }
  }
}

export interface ClosingSession {
  readonly key: string
  /** Fires when the node has stopped. */
  readonly stopped: AbortSignal
  /** Releases the caller of `close`, while the attempts go on. */
  delayed(error: unknown): void
  /** @throws the reason why the session has ended */
  requireNotEnded(): void
}

/** Writes the last save of a session. No later save would make up for it, so it outlasts an outage and any stalled write. */
export class LastSave {
  /** Why the latest attempt has failed, if the store was unavailable. */
  failure: Error | undefined
  /** Whether it was given up while a write had stalled. */
  hasLeftStall = false
  private askedHereMs = Number.NEGATIVE_INFINITY
  private askedElsewhereMs = Number.NEGATIVE_INFINITY
  /** When the present series of requests from other servers began. */
  private askedElsewhereSinceMs = 0
  private freePlace: (() => void) | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly writer: SaveWriter,
    private readonly options: Pick<
      CheckedSaveOptions,
      'callbackTimeoutMs' | 'comparesAndSwaps' | 'takeOverAfterMs'
    >,
  ) {}

  /** A login on that server is waiting for the save. */
  wantedBy(server: string): void {
    const nowMs = this.nowMs()
    if (server === this.parts.serverId) this.askedHereMs = nowMs
    else {
      if (nowMs - this.askedElsewhereMs > MAX_GAP_OF_SERIES * this.options.callbackTimeoutMs)
        this.askedElsewhereSinceMs = nowMs
      this.askedElsewhereMs = nowMs
    }
  }

  /** `characters` gives the length of the save as JSON. @throws as `SaveWriter.write`, once the save is given up */
  async write(save: CapturedSave, characters: () => number, session: ClosingSession): Promise<void> {
    try {
      await this.repeat(save, characters, session)
      if (this.freePlace) this.parts.logger.info({ scope: session.key }, 'a delayed last save is stored')
    } finally {
      this.freePlace?.()
    }
  }

  private async repeat(save: CapturedSave, characters: () => number, session: ClosingSession): Promise<void> {
    const { options, parts, writer } = this
    let patienceEndsMs = Number.POSITIVE_INFINITY
    let previousMs = this.nowMs()
    let outageMs = Number.NEGATIVE_INFINITY
    for (;;) {
      const wasStalled = writer.isStalled
      const beganMs = this.nowMs()
      try {
        return await writer.write(save)
      } catch (error) {
        const isStall = wasStalled || writer.isStalled
        const maySwapAgain = options.comparesAndSwaps && writer.isInDoubt
        if (isStall) session.delayed(writer.isStalled ? writer.stalledError() : error)
        else if (!maySwapAgain && !(error instanceof SaveCallbackError)) throw error
        this.failure = error instanceof SaveCallbackError ? error : undefined
        if (isStall || isUnavailable(error)) outageMs = beganMs
        // Nothing can fence a stalled write of a store that does not swap, so its session holds on whatever it costs.
        const mayGiveUp = !isStall || maySwapAgain
        if (mayGiveUp) patienceEndsMs = Math.min(patienceEndsMs, beganMs + options.callbackTimeoutMs)
        if (mayGiveUp && beganMs >= patienceEndsMs) {
          this.freePlace ??= parts.heldLogouts.hold(characters())
          // A store that is coming back may fail a write in any way, so only a lasting rejection counts as one.
          if (!this.freePlace || this.isGivenUp(beganMs - outageMs < options.callbackTimeoutMs, previousMs)) {
            this.hasLeftStall = writer.isStalled
            writer.abandon()
            throw error
          }
          session.delayed(error)
        }
      }
      previousMs = beganMs
      session.requireNotEnded()
      await pause(parts.host.environment.scheduler, RETRY_MS, session.stopped)
    }
  }

  private isGivenUp(isOutage: boolean, previousAttemptMs: number): boolean {
    const { callbackTimeoutMs, takeOverAfterMs } = this.options
    return givesUpLastSave({
      isOutage,
      mayBeTakenOver: takeOverAfterMs !== undefined,
      isWantedHere: this.askedHereMs >= previousAttemptMs,
      isWantedElsewhere: this.askedElsewhereMs >= previousAttemptMs,
      isLongWantedElsewhere: this.askedElsewhereMs - this.askedElsewhereSinceMs >= callbackTimeoutMs,
    })
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}

/** The package's stores report an outage as a SaveCallbackError, or as a DiskError if they keep files. */
function isUnavailable(error: unknown): boolean {
  return error instanceof SaveCallbackError || error instanceof DiskError
}

/** The state of a session without an inventory need not be JSON. What cannot be measured is bounded only by number. */
export function charactersOf(state: unknown): number {
  try {
    return JSON.stringify(state, (_, value) => (typeof value === 'bigint' ? String(value) : value)).length
  } catch {
    return 0
  }
}
