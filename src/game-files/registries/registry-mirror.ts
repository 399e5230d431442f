import { FrameError, NotRunningError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { StrongChange, StrongStore } from '../../consensus/group/strong-store.js'
import type { KeyEvent, KeyValue } from '../../consensus/kv/key-value-store.js'
import type { RegistryChange, RegistryDelegate } from './registry-delegate.js'

/**
 * The most changes queued for a slow delegate. Beyond this the queue is dropped, and the delegate gets a fresh diff.
 */
export const MAX_DELEGATE_BACKLOG = 10_000
const FIRST_RETRY_MS = 100
const MAX_RETRY_MS = 10_000

export interface RegistryMirrorOptions<Entity> {
  readonly store: StrongStore
  /** The prefix of the entities' keys. Each transaction puts at most one of them. */
  readonly prefix: string
  /** @throws FrameError when a later version wrote it */
  readonly decode: (entry: KeyValue) => Entity
  readonly delegate: RegistryDelegate<Entity>
  readonly scheduler: Scheduler
  readonly logger: Logger
  /** Called once the delegate has applied a change. It must not throw. */
  readonly onChange: (change: RegistryChange<Entity>) => void
}

/**
 * Mirrors the entities under one prefix of the strong store into a host's registry: first the difference between the
 * two, then each change in order. Missed changes are covered by the next diff.
 */
export class RegistryMirror<Entity extends { readonly id: string; readonly version: number }> {
  /**
   * The delegate's entities with their versions. The version is 0 for those that it had at start-up. Each is removed when
   * its entity is deleted.
   */
  private readonly held = new Map<string, number>()
  /** The id of each key, which a deletion needs and then removes. */
  private readonly idOf = new Map<string, string>()
  private pending: KeyEvent[] = []
  private isBehind = true
  /** Nothing is left to do. */
  private isIdle = false
  /** The revision up to which the last diff covered all changes. */
  private comparedAt = 0
  private revision = 0
  private wake: (() => void) | undefined
  private unwatch: (() => void) | undefined
  private readonly ended = new AbortController()
  private running: Promise<void> | undefined
  /** The callers that wait for the delegate, each until it has answered. */
  private readonly waiting = new Set<{ isDone(): boolean; settle(error?: Error): void }>()

  constructor(private readonly options: RegistryMirrorOptions<Entity>) {}

  start(): void {
    this.unwatch = this.options.store.watch(this.options.prefix, (change) => this.changed(change))
    this.running = this.run()
  }

  /** Ends after the call that is under way. */
  async stop(): Promise<void> {
    this.unwatch?.()
    this.ended.abort()
    this.wake?.()
    for (const waiter of [...this.waiting]) waiter.settle(new NotRunningError('the registry was closed'))
    await this.running
  }

  /** Resolves when the delegate has all of the present state. */
  caughtUp(): Promise<void> {
    return this.until(() => this.isIdle)
  }

  /** Resolves when the delegate has this version of an entity, or a later one, or has seen it go. */
  registered(id: string, version: number): Promise<void> {
    return this.until(() => this.revision >= version || (this.held.get(id) ?? 0) >= version)
  }

  unregistered(id: string): Promise<void> {
    return this.until(() => !this.held.has(id))
  }

  private until(isDone: () => boolean): Promise<void> {
    if (this.ended.signal.aborted) return Promise.reject(new NotRunningError('the registry was closed'))
    if (isDone()) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const waiter = {
        isDone,
        settle: (error?: Error) => {
          this.waiting.delete(waiter)
          if (error) reject(error)
          else resolve()
        },
      }
      this.waiting.add(waiter)
    })
  }

  private changed(change: StrongChange): void {
    if (change.kind === 'reset' || this.pending.length + change.events.length > MAX_DELEGATE_BACKLOG) {
      this.isBehind = true
      this.pending = []
    } else if (!this.isBehind) this.pending.push(...change.events)
    this.wake?.()
  }

  private async run(): Promise<void> {
    const { delegate } = this.options
    for (const id of (await this.insist(() => delegate.ids())) ?? []) this.held.set(id, 0)
    this.revision = (await this.insist(() => delegate.revision?.())) ?? 0
    while (!this.ended.signal.aborted) {
      if (this.isBehind) await this.compare()
      for (let event = this.pending.shift(); event !== undefined; event = this.pending.shift()) {
        if (event.revision <= this.comparedAt) continue
        if (event.kind === 'put') await this.put(event.current)
        else {
          const id = this.idOf.get(event.key)
          // An entity that the same transaction has put under another key has only moved.
          if (id !== undefined && this.held.get(id) !== event.revision) await this.remove(id, event.revision)
          this.idOf.delete(event.key)
        }
        if (this.isBehind || this.ended.signal.aborted) break
      }
      if (this.isBehind || this.ended.signal.aborted) continue
      this.isIdle = true
      this.settleWaiters()
      await new Promise<void>((resolve) => {
        this.wake = resolve
      })
      this.isIdle = false
    }
  }

  /** Deletions first, since new entities may have taken their place. */
  private async compare(): Promise<void> {
    const { store, prefix } = this.options
    // Take the revision and the listing in the same turn, so that every later change lands in `pending`.
    this.isBehind = false
    this.comparedAt = store.revision
    const entries = store.list(prefix)
    const known = this.revision
    const present = new Set<string>()
    this.idOf.clear()
    for (const entry of entries) {
      const entity = this.read(entry)
      if (entity === undefined) continue
      present.add(entity.id)
      this.idOf.set(entry.key, entity.id)
    }
    for (const id of [...this.held.keys()]) if (!present.has(id)) await this.remove(id, known)
    entries.sort((first, second) => first.modRevision - second.modRevision)
    for (const entry of entries) {
      if (this.isBehind || this.ended.signal.aborted) return
      if (entry.modRevision > known) await this.put(entry)
    }
  }

  private async put(entry: KeyValue): Promise<void> {
    const entity = this.read(entry)
    if (entity === undefined) return
    const { delegate, onChange } = this.options
    const { id, version } = entity
    await this.insist(() => delegate.register(entity, version))
    if (this.ended.signal.aborted) return
    this.idOf.set(entry.key, id)
    this.held.set(id, version)
    this.reached(version)
    onChange({ kind: 'registered', entity, revision: version })
  }

  private async remove(id: string, revision: number): Promise<void> {
    if (!this.held.has(id)) return
    const { delegate, onChange } = this.options
    await this.insist(() => delegate.unregister(id, revision))
    if (this.ended.signal.aborted) return
    this.held.delete(id)
    this.reached(revision)
    onChange({ kind: 'unregistered', id, revision })
  }

  private reached(revision: number): void {
    this.revision = Math.max(this.revision, revision)
    this.settleWaiters()
  }

  private settleWaiters(): void {
    for (const waiter of [...this.waiting]) if (waiter.isDone()) waiter.settle()
  }

  private read(entry: KeyValue): Entity | undefined {
    try {
      return this.options.decode(entry)
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.options.logger.warn({ key: entry.key, error }, 'an entity cannot be read by this version')
      return undefined
    }
  }

  /** Calls the host until it succeeds; undefined when the mirror has ended. */
  private async insist<Result>(call: () => Promise<Result> | Result): Promise<Result | undefined> {
    const { scheduler, logger } = this.options
    for (let delayMs = FIRST_RETRY_MS; ; delayMs = Math.min(2 * delayMs, MAX_RETRY_MS)) {
      if (this.ended.signal.aborted) return undefined
      try {
        return await call()
      } catch (error) {
        logger.warn({ error, retry_ms: delayMs }, 'the registry of the host failed, and is called again')
        await pause(scheduler, delayMs, this.ended.signal)
      }
    }
  }
}
