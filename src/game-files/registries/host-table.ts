import type { Logger } from '../../base/model/logger.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { Entity } from '../../consensus/registry/entity.js'
import type { Alert } from '../../node/alert.js'
import { placeOf } from './place-order.js'
import type { RegistryChange, RegistryDelegate } from './registry-delegate.js'

const FIRST_RETRY_MS = 100
/** A table that still fails after about three seconds is reported even without a logger. */
const ALERT_AT_RETRY_MS = 32 * FIRST_RETRY_MS
const MAX_RETRY_MS = 10_000

export interface HostTableParts<Stored> {
  readonly delegate: RegistryDelegate<Stored>
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly alert: Alert
  /** Called once the delegate has applied a change. It must not throw. */
  readonly onChange: (change: RegistryChange<Stored>) => void
}

/** Calls a game's delegate until it succeeds, and knows what it holds. Every call throws the reason of `ended` once that has fired. */
export class HostTable<Stored extends Entity> {
  /** The ids of the delegate's rows, each until it is unregistered. */
  readonly ids = new Set<string>()
  /** The versions of those rows that are known to mirror an entity. */
  readonly versions = new Map<string, number>()
  /** Where those of these rows stand that have a position. */
  readonly places = new Map<string, string>()
  /** What the delegate's `revision()` said at the start. */
  storedRevision = 0
  /** The highest revision that the delegate has got. */
  revision = 0

  constructor(
    private readonly parts: HostTableParts<Stored>,
    private readonly ended: AbortSignal,
  ) {}

  async open(): Promise<void> {
    const { delegate } = this.parts
    for (const id of await this.insist(async () => [...(await delegate.ids())])) this.ids.add(id)
    this.storedRevision = Number((await this.insist(() => delegate.revision?.())) ?? 0)
    this.revision = this.storedRevision
  }

  get storesRevision(): boolean {
    return this.parts.delegate.revision !== undefined
  }

  /** Notes that the delegate has this version. */
  holds(entity: Stored): void {
    const place = placeOf(entity)
    this.versions.set(entity.id, entity.version)
    if (place !== undefined) this.places.set(entity.id, place)
  }

  async register(entity: Stored, atLeast = entity.version): Promise<void> {
    const revision = Math.max(this.revision, atLeast)
    await this.insist(() => this.parts.delegate.register(entity, revision))
    this.ids.add(entity.id)
    this.holds(entity)
    this.revision = revision
    this.parts.onChange({ kind: 'registered', entity, revision })
  }

  async unregister(id: string, atLeast = 0): Promise<void> {
    const revision = Math.max(this.revision, atLeast)
    await this.insist(() => this.parts.delegate.unregister(id, revision))
    this.ids.delete(id)
    this.versions.delete(id)
    this.places.delete(id)
    this.revision = revision
    this.parts.onChange({ kind: 'unregistered', id, revision })
  }

  async insist<Result>(call: () => Promise<Result> | Result): Promise<Result> {
    const { alert, scheduler, logger } = this.parts
    for (let delayMs = FIRST_RETRY_MS; ; delayMs = Math.min(2 * delayMs, MAX_RETRY_MS)) {
      this.ended.throwIfAborted()
      try {
        return await call()
      } catch (error) {
        logger.warn({ error, retry_ms: delayMs }, 'the registry of the host failed, and is called again')
        if (delayMs === ALERT_AT_RETRY_MS)
          alert(
            { error },
            `a registry stands still, because the game's table keeps throwing ${String(error)}`,
          )
        await pause(scheduler, delayMs, this.ended)
      }
    }
  }
}
