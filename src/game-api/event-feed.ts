import * as v from 'valibot'
import { InvalidArgumentError } from '../base/model/errors.js'
import type { SyncEvent, SyncEventType } from '../base/model/event.js'
import {
  asksForPassingEvents,
  asksForStorageEvents,
  checkEventFilter,
  type EventFilter,
  passesFilter,
  type SyncSubscriber,
} from '../base/model/subscriber.js'
import { armLimit } from '../base/util/deadline.js'
import { uuidV7 } from '../base/util/uuid.js'
import { syncEventsOf } from '../consensus/registry/sync-events.js'
import type { HandledEvents } from '../durable/subscribers/subscriber-log.js'
import { HandledUpTo } from '../items/events/published-events.js'
import type { WithdrawalCase } from '../items/withdrawals/withdrawal.js'
import type { GameApiAccess } from '../node/access/game-api.js'
import type { MeshNode } from '../node/mesh-node.js'
import { COMPENSATED, CONTAINER, type FeedEvent } from './event-json.js'
import { check } from './fields.js'
import { Refusal } from './problem.js'

/** The most recent events that the game API keeps in memory for all of its clients together. */
export const MAX_FEED_EVENTS = 16_384
/** The limit on the total payload size of those events. */
export const MAX_FEED_BYTES = 16 * 1024 * 1024

/** A client's place in the feed. The node keeps nothing for a client, so the cursor has to say everything. */
interface Cursor {
  /** Identifies the window in memory to which `position` refers. It is empty while the client catches up. */
  readonly window: string
  readonly position: number
  /** When the client last had every event, in wall time. */
  readonly completeAtMs: number
  /** The version vector of the published events that the client has, which stays valid across restarts. */
  readonly published: readonly HandledEvents[]
  /** When the node had last heard all running servers, in wall time. Their later events may expire without arriving. */
  readonly allHeardAtMs: number
  /** The run of the node in which the client has begun without a cursor. It gets no event from before that run. */
  readonly begunIn?: string | undefined
}

/** In place of a cursor, this asks for all published events that are still retained. */
const OLDEST = 'oldest'

const cursorSchema = v.strictTuple([
  v.string(),
  v.pipe(v.number(), v.safeInteger()),
  v.number(),
  v.array(v.strictTuple([v.string(), v.string(), v.number()])),
  v.optional(v.number()),
  v.optional(v.string()),
])

export interface FeedQuery {
  readonly cursor?: string | undefined
  readonly filter: Omit<EventFilter, 'types'> & { readonly types?: readonly string[] }
  readonly limit: number
  readonly waitMs: number
}

export interface FeedPage {
  readonly events: readonly FeedEvent[]
  readonly cursor: string
}

interface Selection {
  readonly filter: EventFilter
  readonly passes: (event: FeedEvent) => boolean
}

/**
 * The events that games poll for. A client that keeps up reads them from a window of recent events in memory. After a
 * restart of the node, or when it has fallen out of the window, the client gets the published events that the mesh still
 * retains, all open compensations, and STORAGE_SYNC_FULL in place of the events that nothing retains.
 */
export class EventFeed {
  private readonly run: string
  private window: string
  /** Those of the recent events that were published before the node's start. */
  private readonly earlier = new WeakSet<FeedEvent>()
  /**
   * The newest `MAX_FEED_EVENTS` events, within `MAX_FEED_BYTES`. A client that is behind them catches up from the state.
   */
  private readonly recent = new Map<number, FeedEvent>()
  private recentBytes = 0
  /** The position of the next event. */
  private end = 0
  private readonly published: HandledUpTo
  /** The polls that wait for an event, each until it ends. */
  private readonly waiters = new Set<() => void>()
  private readonly subscribers: SyncSubscriber[] = []
  private readonly unlistenContainers: () => void
  private followsStorages = false

  constructor(
    private readonly node: MeshNode,
    private readonly core: GameApiAccess,
  ) {
    this.run = uuidV7(core.environment)
    this.window = this.run
    this.published = HandledUpTo.now(core.durableState.partitions.byName)
    this.listen({})
    core.on('earlierEvent', this.onEarlier)
    core.on('compensated', this.onCompensated)
    this.unlistenContainers = core.registry.containerFeed.listen((change) => {
      for (const event of syncEventsOf(change))
        this.add({ ...event, type: `${CONTAINER}${event.type}`, entityType: 'containerTransfer' })
    })
  }

  /**
   * Returns the events after a cursor, and waits up to `waitMs` for the first. Without a cursor it begins now, and with `OLDEST` at the
   * oldest retained event.
   * @throws InvalidArgumentError, Refusal
   */
  async read({ cursor, filter, limit, waitMs }: FeedQuery, signal: AbortSignal): Promise<FeedPage> {
    const { clock } = this.core.environment
    const selection = select(filter)
    // Storage events cost time on every write, so they are computed only once some client has asked for them.
    if (!this.followsStorages && asksForStorageEvents(selection.filter)) {
      this.followsStorages = true
      this.listen({ types: ['STORAGE_DEPOSIT', 'STORAGE_WITHDRAW'] })
    }
    if (cursor === undefined)
      return {
        events: this.compensations().filter(selection.passes),
        cursor: encodeCursor(this.head(this.run)),
      }
    const untilMs = clock.monotonicMs() + waitMs
    for (let place = cursor === OLDEST ? this.oldest() : decodeCursor(cursor); ; ) {
      const { events, next } = this.isInWindow(place)
        ? this.readRecent(place, selection, limit)
        : this.readRetained(place, selection, limit)
      const leftMs = untilMs - clock.monotonicMs()
      if (events.length > 0 || leftMs <= 0 || signal.aborted) return { events, cursor: encodeCursor(next) }
      place = next
      await this.nextEvent(leftMs, signal)
    }
  }

  stop(): void {
    for (const subscriber of this.subscribers) this.node.events.unlisten(subscriber)
    this.unlistenContainers()
    this.core.off('earlierEvent', this.onEarlier)
    this.core.off('compensated', this.onCompensated)
  }

  private isInWindow({ position, window }: Cursor): boolean {
    return window === this.window && (position === this.end || this.recent.has(position))
  }

  private readRecent(from: Cursor, { passes }: Selection, limit: number) {
    const events: FeedEvent[] = []
    let { position } = from
    for (; position < this.end && events.length < limit; position++) {
      const event = this.recent.get(position)!
      if (passes(event) && !(from.begunIn === this.run && this.earlier.has(event))) events.push(event)
    }
    if (position === this.end) return { events, next: this.head(from.begunIn) }
    return { events, next: { ...from, position, published: this.after(from, events) } }
  }

  private readRetained(from: Cursor, { filter, passes }: Selection, limit: number) {
    const { config, durableState, environment, events: parts } = this.core
    if (environment.clock.wallMs() - from.completeAtMs > config.retentionMs)
      throw new Refusal(
        'CURSOR_TOO_OLD',
        `events are kept for ${config.retentionMs} ms and this cursor is older; poll without one, then read the state again`,
      )
    const wasCutOff = environment.clock.wallMs() - from.allHeardAtMs > config.retentionMs
    const gap =
      from.window !== '' && (wasCutOff || asksForPassingEvents(filter)) ? [parts.server.missed()] : []
    const retained = new HandledUpTo(durableState.partitions.byName, from.published)
      .others()
      .filter((event) => passes(event) && !(from.begunIn === this.run && parts.startLine.isEarlier(event)))
    const page = retained.slice(0, limit)
    const published = this.after(from, page)
    // This server's own events have no place in a version vector until they are numbered, so they cannot be paged.
    const isProgress = JSON.stringify(published) !== JSON.stringify(this.after(from, []))
    if (retained.length > limit && isProgress)
      return { events: [...gap, ...page], next: { ...from, window: '', published } }
    return {
      events: [...gap, ...retained, ...this.compensations().filter(passes)],
      next: this.head(from.begunIn),
    }
  }

  private after({ published }: Cursor, events: readonly FeedEvent[]): HandledEvents[] {
    const handled = new HandledUpTo(this.core.durableState.partitions.byName, published)
    for (const event of events) handled.add(event)
    return handled.rows()
  }

  private oldest(): Cursor {
    return { ...this.head(undefined), window: '', published: [] }
  }

  private head(begunIn: string | undefined): Cursor {
    const completeAtMs = Math.floor(this.core.environment.clock.wallMs())
    return {
      window: this.window,
      position: this.end,
      completeAtMs,
      published: this.published.rows(),
      allHeardAtMs: this.core.events.absences.allHeardAtMs(),
      begunIn,
    }
  }

  private compensations(): FeedEvent[] {
    return this.node.withdrawals.compensations().map(compensationEvent)
  }

  private readonly onCompensated = (withdrawal: WithdrawalCase): void =>
    this.add(compensationEvent(withdrawal))

  private readonly onEarlier = (event: SyncEvent): void => {
    this.earlier.add(event)
    this.add(event)
  }

  private listen(filter: EventFilter): void {
    const subscriber: SyncSubscriber = {
      ...filter,
      onEvent: (event) => this.add(event),
      // The node has dropped events for this feed, so every client has to catch up from what is retained.
      onError: () => {
        this.window = uuidV7(this.core.environment)
      },
    }
    this.node.events.listen(subscriber)
    this.subscribers.push(subscriber)
  }

  private add(event: FeedEvent): void {
    this.recent.set(this.end++, event)
    this.recentBytes += event.payload.length
    this.published.add(event)
    while (this.recent.size > MAX_FEED_EVENTS || this.recentBytes > MAX_FEED_BYTES) {
      const oldest = this.end - this.recent.size
      this.recentBytes -= this.recent.get(oldest)!.payload.length
      this.recent.delete(oldest)
    }
    // Waking in the next turn lets one answer carry all events of this one.
    for (const wake of this.waiters) this.core.environment.scheduler.soon(wake)
    this.waiters.clear()
  }

  private nextEvent(timeoutMs: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        disarm()
        this.waiters.delete(wake)
        resolve()
      }
      const disarm = armLimit(this.core.environment.scheduler, { timeoutMs, signal }, wake)
      this.waiters.add(wake)
    })
  }
}

/** @throws InvalidArgumentError */
function select({ types, ...entity }: FeedQuery['filter']): Selection {
  const named = types?.map(libraryType)
  const filter = checkEventFilter('events', { ...entity, ...(named && { types: named }) })
  const wide = { ...filter, ...(types && { types: types as SyncEventType[] }) }
  return {
    filter,
    passes: (event) => event.type === 'STORAGE_SYNC_FULL' || passesFilter(wide, event as SyncEvent),
  }
}

/** The type that stands for one of the game API in the library's checks of a filter. */
function libraryType(type: string): SyncEventType {
  // STORAGE_SYNC_FULL passes every filter, so naming it changes nothing and keeps the list from being empty.
  if (type === COMPENSATED) return 'STORAGE_SYNC_FULL'
  return (type.startsWith(`${CONTAINER}TRANSFER_`) ? type.slice(CONTAINER.length) : type) as SyncEventType
}

function compensationEvent(withdrawal: WithdrawalCase): FeedEvent {
  return {
    eventId: withdrawal.id,
    type: COMPENSATED,
    entityType: 'storage',
    entityId: withdrawal.storage,
    origin: withdrawal.serverId,
    timestampMs: withdrawal.madeAtMs,
    vectorClock: {},
    payload: new Uint8Array(),
    world: undefined,
    withdrawal,
  }
}

function encodeCursor({ allHeardAtMs, begunIn, completeAtMs, position, published, window }: Cursor): string {
  const fields = [window, position, completeAtMs, published, allHeardAtMs, begunIn ?? '']
  return Buffer.from(JSON.stringify(fields)).toString('base64url')
}

/** @throws InvalidArgumentError */
function decodeCursor(text: string): Cursor {
  try {
    const parsed = JSON.parse(Buffer.from(text, 'base64url').toString())
    const [window, position, completeAtMs, published, allHeardAtMs = completeAtMs, begunIn] = check(
      cursorSchema,
      parsed,
    )
    return {
      window,
      position,
      completeAtMs,
      published: published as unknown as HandledEvents[],
      allHeardAtMs,
      begunIn,
    }
  } catch (error) {
    throw new InvalidArgumentError('cursor: pass on the cursor of the last answer, unchanged', {
      cause: error,
    })
  }
}
