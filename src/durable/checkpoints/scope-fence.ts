import type { CheckpointScope } from './scope.js'
import type { ScopedOperation } from './scoped-operation.js'

/** What a session may object to in an operation. */
export interface OperationTraits {
  readonly operationId?: string | undefined
  readonly mayBeProvisional?: boolean | undefined
}

/** Lets a session see every operation in its scope, through whichever handle it is made. */
export interface ScopeGuard {
  /** Refuses an operation by throwing, before anything has changed. */
  admit(traits: OperationTraits): void
  /** An operation has entered the undo log, and is about to be written. */
  logged(operation: ScopedOperation): void
}

/**
 * The scopes that have an open save session in this process. A scope that `node.saves` manages accepts operations only
 * while it is listed here. The journal records that a scope is managed and never that it is open, so a restart leaves
 * every managed scope fenced.
 */
export class ScopeFence {
  /** The scopes with an open session, at most `MAX_SESSIONS`. Each is removed when its session ends. */
  private readonly open = new Map<string, ScopeGuard | undefined>()
  /** The `scope` objects of ended sessions, which stay refused when a later session opens the same scope. */
  private readonly revoked = new WeakSet<CheckpointScope>()
  /** The session's own object, for each copy of it. */
  private readonly originals = new WeakMap<CheckpointScope, CheckpointScope>()

  isOpen(key: string): boolean {
    return this.open.has(key)
  }

  isRevoked(scope: CheckpointScope): boolean {
    return this.revoked.has(this.originals.get(scope) ?? scope)
  }

  /** Returns another object for the scope of a session, which is revoked together with it. */
  copyOf(scope: CheckpointScope): CheckpointScope {
    const copy = Object.freeze({ ...scope })
    this.originals.set(copy, scope)
    return copy
  }

  guardOf(key: string): ScopeGuard | undefined {
    return this.open.get(key)
  }

  lift(key: string, guard?: ScopeGuard): void {
    this.open.set(key, guard)
  }

  /** Admits the operations of one synchronous step, for a session that is open in another process. */
  liftedFor<Result>(key: string, step: () => Result): Result {
    this.lift(key)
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
