import { LockLostError } from '../base/model/errors.js'
import type { Lock } from '../base/model/lock.js'
import type { Scheduler, Timer } from '../base/ports/environment.js'
import { whenAborted } from '../base/util/abort.js'
import type { MeshNode } from '../node/mesh-node.js'

interface Holding {
  readonly key: string
  readonly holder: string
}

interface RemoteLock {
  readonly acquired: Promise<Lock>
  /** Resolves after the release, to whether the lock was held until then. */
  readonly ended: Promise<boolean>
  /** Ends the wait for the lock, or releases it. */
  readonly ending: AbortController
  /** Runs while the lock is held. */
  lease: Timer | undefined
}

/**
 * The locks that the node holds on behalf of games. A game's lease is nested in the node's own, so the lock is released
 * when either process dies. The node limits the number of its locks, and with it the size of this table.
 */
export class RemoteLocks {
  /** A lock is removed by its release, its timeout or the end of its lease. `MAX_LOCAL_LOCKS` bounds them. */
  private readonly locks = new Map<string, RemoteLock>()

  constructor(
    private readonly node: MeshNode,
    private readonly scheduler: Scheduler,
  ) {}

  /** @throws as `executeAtomic` */
  async acquire(request: Holding & { readonly leaseMs: number; readonly timeoutMs: number }): Promise<Lock> {
    const lock = this.locks.get(nameOf(request)) ?? this.begin(request, request.timeoutMs)
    const held = await lock.acquired
    if (lock.ending.signal.aborted) throw lost(request)
    this.extend(request, lock, request.leaseMs)
    return held
  }

  /** @throws LockLostError */
  renew(request: Holding & { readonly leaseMs: number }): void {
    const lock = this.locks.get(nameOf(request))
    if (!lock?.lease) throw lost(request)
    this.extend(request, lock, request.leaseMs)
  }

  async release(holding: Holding): Promise<boolean> {
    const lock = this.locks.get(nameOf(holding))
    if (!lock) return false
    this.end(nameOf(holding), lock)
    return lock.ended
  }

  releaseAll(): void {
    for (const [name, lock] of this.locks) this.end(name, lock)
  }

  private begin(holding: Holding, timeoutMs: number): RemoteLock {
    const name = nameOf(holding)
    const ending = new AbortController()
    const { signal } = ending
    let ended!: Promise<boolean>
    const acquired = new Promise<Lock>((resolve, reject) => {
      const hold = (held: Lock) => {
        held.signal.addEventListener('abort', () => this.end(name, lock))
        resolve(held)
        return whenAborted(signal)
      }
      const options = { timeoutMs: Math.max(1, timeoutMs), signal }
      ended = this.node.locks.executeAtomic(holding.key, hold, options).then(
        () => true,
        (error: unknown) => {
          this.end(name, lock)
          reject(error)
          return false
        },
      )
    })
    const lock: RemoteLock = { acquired, ended, ending, lease: undefined }
    this.locks.set(name, lock)
    return lock
  }

  private extend(holding: Holding, lock: RemoteLock, leaseMs: number): void {
    lock.lease?.cancel()
    lock.lease = this.scheduler.after(leaseMs, () => this.end(nameOf(holding), lock))
  }

  private end(name: string, lock: RemoteLock): void {
    if (this.locks.get(name) === lock) this.locks.delete(name)
    lock.lease?.cancel()
    lock.ending.abort()
  }
}

function nameOf({ holder, key }: Holding): string {
  return JSON.stringify([key, holder])
}

function lost({ key }: Holding): LockLostError {
  return new LockLostError(`lock ${JSON.stringify(key)} is not held: its lease ran out, or the node lost it`)
}
