import {
  ConflictError,
  InvalidArgumentError,
  OverloadedError,
  SiloMeshError,
} from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'
import { asksForPassingEvents, type EventFilter, passesFilter } from '../../base/model/subscriber.js'
import { LAST_EVENTS_MS } from '../../base/model/timings.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import {
  MAX_SUBSCRIBER_NAME_LENGTH,
  type SubscriberRecord,
} from '../../durable/subscribers/subscriber-log.js'
import type { Absences } from './absences.js'
import { Delivery, type DeliveryOptions } from './delivery.js'
import { HandledUpTo } from './published-events.js'

/** The most named subscribers per server. At the limit, a new name evicts the one that has been absent longest. */
export const MAX_SUBSCRIBER_NAMES = 64
/** A name that nobody has used for so long, in running time of the server, is forgotten. */
export const SUBSCRIBER_KEPT_MS = 7 * 24 * 60 * 60 * 1000
/**
 * The delay before a changed position is journalled. After a crash, events handled in this window are redelivered.
 */
const WRITE_DELAY_MS = 100

/** Matches names without control characters or lone surrogates. */
const NAME = /^[^\p{Cc}\p{Surrogate}]+$/u

export interface NamedSubscribersOptions extends Omit<DeliveryOptions, 'kept' | 'scheduler'> {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly durableState: Pick<DurableState, 'append' | 'partitions' | 'runningTime' | 'subscribers'>
  readonly absences: Pick<Absences, 'resume' | 'rows'>
  /** Until then, a replica that is unknown here need not be gone. */
  readonly hasLoaded: () => boolean
  /** How long published events are kept. */
  readonly retentionMs: number
  /** Whether folds may have ended without this server. A successor of version 0.6.0 keeps no events of the folded replicas. */
  readonly mayHaveMissedFolds: boolean
}

/** A durable subscription. Its events are queued while no listener is attached. */
export interface NamedSubscriber {
  readonly name: string
  filter: EventFilter
  readonly handled: HandledUpTo
  readonly delivery: Delivery
  /** Running time when it last listened. */
  usedMs: number
}

/**
 * Durable subscriptions, which also receive the events that they miss while absent. The journal records each one's
 * position. After a restart, the published events that are still retained are redelivered, and anything that cannot
 * be redelivered is signalled by STORAGE_SYNC_FULL.
 */
export class NamedSubscribers {
  /**
   * A name is removed when nobody has used it for a week. Beyond `MAX_SUBSCRIBER_NAMES`, the one that was away longest
   * goes.
   */
  private readonly byName = new Map<string, NamedSubscriber>()
  /** The subscribers whose position has yet to be journalled, until it is. */
  private readonly moved = new Set<NamedSubscriber>()
  private timer: Timer | undefined
  private isClosed = false

  constructor(private readonly options: NamedSubscribersOptions) {}

  /** Restores the subscribers recorded in the journal and queues the events that they missed. */
  revive(): NamedSubscriber[] {
    const { runningTime, subscribers } = this.options.durableState
    for (const stored of subscribers.all()) {
      const record = stored.isListening ? { ...stored, usedMs: runningTime.nowMs() } : stored
      if (this.isExpired(record)) this.journal(subscribers.delete(record.name))
      else this.reviveOne(record)
    }
    return [...this.byName.values()]
  }

  /** Continues with the records of an earlier node of this process that had no disk. */
  adopt(records: readonly SubscriberRecord[]): NamedSubscriber[] {
    const usedMs = this.options.durableState.runningTime.nowMs()
    for (const record of records) if (!this.byName.has(record.name)) this.reviveOne({ ...record, usedMs })
    return [...this.byName.values()]
  }

  private reviveOne(record: SubscriberRecord): void {
    const { clock } = this.options.environment
    const { filter, handled, isComplete, name, unnumbered, usedMs } = record
    const subscriber = this.create(
      name,
      filter,
      new HandledUpTo(this.partitions, handled, unnumbered),
      usedMs,
    )
    const downMs = clock.wallMs() - record.wallMs
    const isLate = downMs < 0 || downMs > this.options.retentionMs
    // A late subscriber learns of its gap now, and not again for each server that it meets.
    this.options.absences.resume(record.absent, isLate ? clock.wallMs() : record.wallMs)
    if (isLate || this.options.mayHaveMissedFolds || (!isComplete && asksForPassingEvents(filter)))
      subscriber.delivery.push(this.options.missed())
    subscriber.delivery.catchUp()
    // Mark the record as incomplete, because from now on a crash may lose events that are not retained.
    this.write(subscriber, false)
  }

  /**
   * Returns the subscriber with this name. A new one starts at the oldest retained event, and `outdated` lists the
   * subscribers that the caller must forget to make room for it.
   * @throws InvalidArgumentError; ConflictError if the name already has a listener; OverloadedError if all names are
   * in use
   */
  of(name: string, filter: EventFilter): { subscriber: NamedSubscriber; outdated: NamedSubscriber[] } {
    if (typeof name !== 'string' || name.length > MAX_SUBSCRIBER_NAME_LENGTH || !NAME.test(name))
      throw new InvalidArgumentError(
        `events.listen: name: 1 to ${MAX_SUBSCRIBER_NAME_LENGTH} characters without control characters, in a subscriber such as { name, onEvent }`,
      )
    const known = this.byName.get(name)
    if (known?.delivery.isAttached)
      throw new ConflictError(`somebody listens as ${JSON.stringify(name)} already`)
    const outdated = known ? [] : this.outdated()
    const { partitions, runningTime } = this.options.durableState
    const subscriber =
      known ?? this.create(name, filter, new HandledUpTo(partitions.byName, []), runningTime.nowMs())
    if (!known) subscriber.delivery.catchUp()
    if (JSON.stringify(subscriber.filter) !== JSON.stringify(filter)) {
      // Events that match only the new filter were never queued.
      subscriber.delivery.push(this.options.missed())
      subscriber.filter = filter
    }
    this.used(subscriber)
    return { subscriber, outdated }
  }

  /** Records that a listener has just attached or detached. */
  used(subscriber: NamedSubscriber): void {
    subscriber.usedMs = this.options.durableState.runningTime.nowMs()
    this.hasMoved(subscriber)
  }

  /** Journals that a server has gone or returned, so that a restart knows how long it has been away. */
  absencesChanged(): void {
    if (this.isClosed) return
    for (const subscriber of this.byName.values()) this.hasMoved(subscriber)
  }

  /** Returns the subscribers to evict for a new name: the expired ones and, at the limit, the one absent longest. */
  private outdated(): NamedSubscriber[] {
    const away = [...this.byName.values()].filter(({ delivery }) => !delivery.isAttached)
    away.sort((left, right) => left.usedMs - right.usedMs)
    const tooMany = Math.max(0, this.byName.size + 1 - MAX_SUBSCRIBER_NAMES)
    if (tooMany > away.length)
      throw new OverloadedError(`${MAX_SUBSCRIBER_NAMES} named subscribers are already listening`)
    return away.filter((subscriber, position) => position < tooMany || this.isExpired(subscriber))
  }

  forget(subscriber: NamedSubscriber): void {
    subscriber.delivery.end()
    this.byName.delete(subscriber.name)
    this.moved.delete(subscriber)
    this.journal(this.options.durableState.subscribers.delete(subscriber.name))
  }

  /** Gives subscribers a moment to drain their queues as the node stops, and then journals their positions. */
  async close(): Promise<void> {
    const { clock, scheduler } = this.options.environment
    const untilMs = clock.monotonicMs() + LAST_EVENTS_MS
    const isBusy = ({ delivery }: NamedSubscriber) => delivery.isAttached && !delivery.isIdle
    while ([...this.byName.values()].some(isBusy) && clock.monotonicMs() < untilMs) await pause(scheduler, 10)
    this.timer?.cancel()
    this.isClosed = true
    for (const subscriber of this.byName.values()) {
      // A published event may be left only in the queue too, once it has expired.
      const { isKept } = subscriber.delivery
      this.write(subscriber, isKept, !isKept)
    }
  }

  private get partitions() {
    return this.options.durableState.partitions.byName
  }

  private isExpired({ usedMs }: Pick<SubscriberRecord, 'usedMs'>): boolean {
    return this.options.durableState.runningTime.nowMs() - usedMs > SUBSCRIBER_KEPT_MS
  }

  private create(name: string, filter: EventFilter, handled: HandledUpTo, usedMs: number): NamedSubscriber {
    const { environment, ...options } = this.options
    const kept = {
      has: (event: SyncEvent) => handled.isKept(event),
      handled: (event: SyncEvent) => {
        handled.add(event)
        this.hasMoved(subscriber)
      },
      others: () => handled.others().filter((event) => passesFilter(subscriber.filter, event)),
    }
    const delivery = new Delivery(undefined, {
      ...options,
      scheduler: environment.scheduler,
      kept,
    })
    const subscriber: NamedSubscriber = { name, filter, handled, delivery, usedMs }
    this.byName.set(name, subscriber)
    return subscriber
  }

  private hasMoved(subscriber: NamedSubscriber): void {
    this.moved.add(subscriber)
    this.timer ??= this.options.environment.scheduler.after(WRITE_DELAY_MS, () => {
      this.timer = undefined
      const moved = [...this.moved]
      this.moved.clear()
      for (const each of moved) this.write(each, false)
    })
  }

  private write(
    { delivery, filter, handled, name, usedMs }: NamedSubscriber,
    isComplete: boolean,
    isMissing: boolean = delivery.isMissing,
  ): void {
    const { absences, durableState, environment } = this.options
    const neededFromMs = Math.min(environment.clock.wallMs(), delivery.oldestMs)
    // A time of 0 makes a restart signal the gap again, until the subscriber has received STORAGE_SYNC_FULL.
    const wallMs = isMissing ? 0 : Math.max(0, Math.floor(neededFromMs))
    const record = {
      name,
      filter,
      usedMs,
      wallMs,
      isComplete,
      handled: handled.rows(!this.options.hasLoaded()),
      isListening: delivery.isAttached,
      unnumbered: handled.unnumberedRows(),
      absent: absences.rows(),
    }
    this.journal(durableState.subscribers.put(record))
  }

  /** If the disk is full, the position is written with its next change. Until then a crash may redeliver events. */
  private journal(records: readonly Uint8Array[]): void {
    try {
      this.options.durableState.append(records)
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      this.options.logger.warn({ error }, 'the position of a subscriber was not journalled')
    }
  }
}
