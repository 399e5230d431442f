import type { CheckpointScope } from './scope.js'

/**
 * The scopes that have an open save session in this process. A scope that `node.saves` manages accepts operations only
 * while it is listed here. The journal records that a scope is managed and never that it is open, so a restart leaves
 * every managed scope fenced.
 */
export class ScopeFence {
  /** The scopes with an open session, at most `MAX_SESSIONS`. Each is removed when its session ends. */
  private readonly open = new Set<string>()
  /** The `scope` objects of ended sessions, which stay refused when a later session opens the same scope. */
  private readonly revoked = new WeakSet<CheckpointScope>()

  isOpen(key: string): boolean {
    return this.open.has(key)
  }

  isRevoked(scope: CheckpointScope): boolean {
    return this.revoked.has(scope)
  }

  lift(key: string): void {
    this.open.add(key)
  }

  /** Admits the operations of one synchronous step, for a session that is open in another process. */
  liftedFor<Result>(key: string, step: () => Result): Result {
    this.open.add(key)
    try {
      return step()
    } finally {
      this.open.delete(key)
    }
  }

  close(key: string, scope: CheckpointScope): void {
    this.open.delete(key)
    this.revoked.add(scope)
  }
}
