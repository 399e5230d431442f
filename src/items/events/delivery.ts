import { OverloadedError } from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'
import type { Logger } from '../../base/model/logger.js'
import type { SyncSubscriber } from '../../base/model/subscriber.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { callHost } from '../../base/util/host-callback.js'
import { nextTurn } from '../../base/util/next-turn.js'

/** Events that may wait for one subscriber. Beyond that they are dropped, and STORAGE_SYNC_FULL follows. */
export const MAX_EVENTS_WAITING = 10_000
/** The limit on the total payload size of the waiting events. */
export const MAX_EVENT_BYTES_WAITING = 16 * 1024 * 1024
/** Events delivered to one subscriber before yielding to the event loop. */
const EVENTS_PER_TURN = 100
/** The exponential backoff for redelivery to a named subscriber whose handler failed. */
const FIRST_RETRY_MS = 500
const LAST_RETRY_MS = 60_000

export interface DeliveryOptions {
  readonly scheduler: Scheduler
  readonly logger: Logger
  /** Creates the STORAGE_SYNC_FULL event, which signals that events were dropped. */
  readonly missed: () => SyncEvent
  /** Set for at-least-once delivery, where an event is redelivered until the subscriber handles it. */
  readonly kept?: KeptEvents
}

/** The events that the replicated state still holds, and that therefore need not be queued in memory. */
export interface KeptEvents {
  has(event: SyncEvent): boolean
  /** The subscriber has handled this one. */
  handled(event: SyncEvent): void
  /** Returns all retained events that the subscriber has not handled, in order. */
  others(): readonly SyncEvent[]
}

/** Delivers events to one subscriber, one at a time. A slow or failing subscriber does not affect any other. */
export class Delivery {
  private waiting: SyncEvent[] = []
  private bytes = 0
  private isRunning = false
  /** The queue overflowed, so retained events must be read back from the state when there is room. */
  private isBehind = false
  /** The queue overflowed and dropped events that the state does not retain. */
  private hasLost = false

  constructor(
    /** Undefined while no subscriber is attached, in which case events are queued. */
    private subscriber: SyncSubscriber | undefined,
    private readonly options: DeliveryOptions,
  ) {}

  get isAttached(): boolean {
    return this.subscriber !== undefined
  }

  get isIdle(): boolean {
    return this.waiting.length === 0 && !this.isBehind
  }

  /** Whether every unhandled event can be read back from the state. */
  get isKept(): boolean {
    const { kept } = this.options
    return !this.hasLost && this.waiting.every((event) => kept?.has(event))
  }

  /** Whether the subscriber has yet to learn that events are missing. */
  get isMissing(): boolean {
    const { kept } = this.options
    return (
      this.hasLost || this.waiting.some((event) => event.type === 'STORAGE_SYNC_FULL' && !kept?.has(event))
    )
  }

  /** The earliest timestamp of the waiting events, or Infinity. */
  get oldestMs(): number {
    return this.waiting.reduce(
      (oldest, { timestampMs }) => Math.min(oldest, timestampMs),
      Number.POSITIVE_INFINITY,
    )
  }

  push(event: SyncEvent): void {
    const { kept, missed } = this.options
    if (kept && (this.isBehind || this.isFull)) {
      this.isBehind = true
      if (!kept.has(event)) this.lose()
      return
    }
    if (this.isFull) {
      this.clear()
      this.lose()
      this.add(missed())
    }
    this.add(event)
    this.start()
  }

  /** Refills the queue from the retained events, up to its limit. */
  catchUp(): void {
    const { kept, missed } = this.options
    this.isBehind = false
    if (this.hasLost) this.add(missed())
    this.hasLost = false
    for (const event of kept?.others() ?? []) {
      if (this.isFull) {
        this.isBehind = true
        break
      }
      this.add(event)
    }
    this.start()
  }

  attach(subscriber: SyncSubscriber): void {
    this.subscriber = subscriber
    this.start()
  }

  /** Detaches the subscriber and keeps the queue. */
  detach(): void {
    this.subscriber = undefined
  }

  end(): void {
    this.detach()
    this.clear()
  }

  private get isFull(): boolean {
    return this.waiting.length >= MAX_EVENTS_WAITING || this.bytes >= MAX_EVENT_BYTES_WAITING
  }

  private add(event: SyncEvent): void {
    this.waiting.push(event)
    this.bytes += event.payload.length
  }

  private lose(): void {
    if (this.hasLost) return
    this.hasLost = this.options.kept !== undefined
    this.failed(new OverloadedError('a subscriber fell too far behind, and some events were dropped'))
  }

  private clear(): void {
    this.waiting = []
    this.bytes = 0
  }

  private start(): void {
    if (this.isRunning || !this.subscriber || this.isIdle) return
    this.isRunning = true
    // Never deliver synchronously, because a merge may be in progress and the subscriber may write.
    this.options.scheduler.soon(() => void this.run())
  }

  private async run(): Promise<void> {
    const { kept, scheduler } = this.options
    let retryMs = FIRST_RETRY_MS
    for (let given = 1; this.subscriber && !this.isIdle; given++) {
      if (this.waiting.length === 0) this.catchUp()
      const event = this.waiting[0]
      if (event === undefined) continue
      const isHandled = await this.give(this.subscriber, event)
      if (!isHandled && kept) {
        await pause(scheduler, retryMs)
        retryMs = Math.min(2 * retryMs, LAST_RETRY_MS)
        continue
      }
      retryMs = FIRST_RETRY_MS
      // An overflow may have cleared the queue while the handler ran.
      if (this.waiting[0] === event) {
        this.waiting.shift()
        this.bytes -= event.payload.length
      }
      kept?.handled(event)
      if (given % EVENTS_PER_TURN === 0) await nextTurn(scheduler)
    }
    this.isRunning = false
  }

  private async give(subscriber: SyncSubscriber, event: SyncEvent): Promise<boolean> {
    try {
      await subscriber.onEvent(event)
      return true
    } catch (error) {
      this.failed(error)
      return false
    }
  }

  private failed(error: unknown): void {
    const { logger } = this.options
    logger.error({ error }, 'a subscriber of events failed')
    callHost(
      (failure: unknown) => this.subscriber?.onError?.(failure),
      [error],
      (another) => logger.error({ error: another }, 'onError of a subscriber failed'),
    )
  }
}
