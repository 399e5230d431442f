import { OverloadedError, SiloMeshError } from '../base/model/errors.js'
import { MAX_REQUEST_OPERATIONS } from '../durable/requests/request-part.js'
import type { Changes, Services } from './operation.js'

/** The result of an operation that has had no effect, and that the client sends again. */
export const DEFERRED = '{"deferred":true}'

/** The waits of all clients. Each belongs to another caller, so this allows for a few requests full of them. */
const MAX_DEFERRED_WAITS = 4 * MAX_REQUEST_OPERATIONS
/** How long a finished wait is kept for a client that has stopped asking. */
const FINISHED_KEPT_MS = 5_000

interface Wait {
  readonly untilMs: number
  /** Set when the wait is over, with how many of each write's item could be taken at that moment. */
  end?: { readonly atMs: number; readonly atHand: readonly bigint[] }
}

interface WaitLimits {
  readonly timeoutMs: number
  /** How long the request may be held up. */
  readonly holdUpMs: number
}

/**
 * The waits for rights that go on after their requests were answered, so that one player's take holds up nobody else. Such
 * a wait writes nothing. The client sends the operation again until it is over, and the write then belongs to that request.
 */
export class DeferredWaits {
  /** By the client and the text of the operation. Each is removed by its write, or once it is stale and room is needed. */
  private readonly waits = new Map<string, Wait>()

  constructor(private readonly services: Services) {}

  /** Whether an earlier request has begun this wait, and it is not over. */
  isWaiting(key: string): boolean {
    const wait = this.waits.get(key)
    return wait !== undefined && wait.end === undefined
  }

  /**
   * Calls `write` as `withRights` does, unless that takes longer than the request may be held up.
   * @returns 'timed-out' if it has written after its time was up
   * @throws OverloadedError, and as `withRights`
   */
  borrow(
    key: string,
    changes: Changes,
    limits: WaitLimits,
    write: () => void,
  ): Promise<'written' | 'timed-out' | 'deferred'> {
    const { clock, scheduler } = this.services.core.environment
    const { acceptsFewer = false, storage, taker, writes } = changes
    const found = this.waits.get(key)
    const earlier = found && !this.isStale(found) ? found : undefined
    const wait: Wait = { untilMs: earlier?.untilMs ?? clock.monotonicMs() + limits.timeoutMs }
    this.waits.delete(key)
    // Somebody else may have got the rights since they came, and the operation then waits for the rest of its time.
    const isServed = earlier?.end && this.atHand(changes).every((now, at) => now >= earlier.end!.atHand[at]!)
    const timeoutMs = isServed ? 0 : Math.max(0, Math.round(wait.untilMs - clock.monotonicMs()))
    return new Promise((resolve, reject) => {
      let stage: 'attended' | 'deferred' | 'over' = 'attended'
      const ended = () => {
        if (stage === 'deferred') {
          wait.end = { atMs: clock.monotonicMs(), atHand: this.atHand(changes) }
          return
        }
        stage = 'over'
        write()
        resolve(limits.timeoutMs > 0 && clock.monotonicMs() >= wait.untilMs ? 'timed-out' : 'written')
      }
      const failed = (error: unknown) => {
        if (stage === 'deferred') return this.failed(key, wait, error)
        stage = 'over'
        reject(error)
      }
      const waiting = storage
        .withRights({ writes, acceptsFewer, ...taker }, { timeoutMs }, ended)
        .catch(failed)
      if (stage !== 'attended') return
      const timer = scheduler.after(limits.holdUpMs, () => {
        if (stage !== 'attended') return
        stage = 'deferred'
        if (!this.makeRoom())
          return reject(
            new OverloadedError(`${MAX_DEFERRED_WAITS} operations wait for rights; try again shortly`),
          )
        this.waits.set(key, wait)
        resolve('deferred')
      })
      void waiting.then(() => timer.cancel())
    })
  }

  private isStale({ end }: Wait): boolean {
    return (
      end !== undefined && this.services.core.environment.clock.monotonicMs() - end.atMs > FINISHED_KEPT_MS
    )
  }

  private makeRoom(): boolean {
    const { waits } = this
    if (waits.size >= MAX_DEFERRED_WAITS)
      for (const [key, wait] of waits) if (this.isStale(wait)) waits.delete(key)
    return waits.size < MAX_DEFERRED_WAITS
  }

  /** The operation meets the same refusal when it is sent again, and reports it. */
  private failed(key: string, wait: Wait, error: unknown): void {
    if (this.waits.get(key) === wait) this.waits.delete(key)
    if (!(error instanceof SiloMeshError))
      this.services.core.config.logger.error({ error }, 'borrowing for a request of the game API failed')
  }

  private atHand({ storage: home, taker, writes }: Changes): bigint[] {
    const world = home.world === undefined ? {} : { world: home.world }
    return writes.map(({ item, storage: other, withdraw }) => {
      if (withdraw === undefined) return 0n
      const storage = other === undefined ? home : this.services.storage({ storage: other, ...world })
      const here = storage.takeable(item, taker?.scope === undefined ? {} : { scope: taker.scope })
      return here < BigInt(withdraw as number | bigint) ? here : BigInt(withdraw as number | bigint)
    })
  }
}

/**
 * Names whoever an operation is for. Those of one caller keep their order, so they are deferred behind its waiting one. An
 * operation without a session, an actor or a storage is never deferred.
 */
export function callerOf(entry: unknown): string | undefined {
  const fields = (entry ?? {}) as Readonly<Record<string, unknown>>
  const name = ['session', 'by', 'storage'].find((each) => typeof fields[each] === 'string')
  return name && `${name} ${fields[name]}`
}
