import type { Operation } from '../kv/commands.js'
import { gateKey } from './lock-keys.js'
import type { HeldLease } from './node-lease.js'
import type { StrongKeys } from './strong-keys.js'

/**
 * Keeps writes of unknown outcome from taking effect late. A waiter's key is put only if the gate of its lease has the
 * revision that the writer knew. When it is not known whether a waiter was put, one transaction puts the gate again and
 * deletes the waiter. An existing waiter is then gone. A waiter whose write is still on its way finds another gate
 * revision, and the write does nothing. Without that, a waiter could arrive after its removal. It would stay at the
 * head of the queue for as long as this server renews its lease.
 */
export class LockGates {
  /** At most one for each lease of this server, removed with the lease. */
  private readonly revisions = new Map<number, Promise<number>>()

  constructor(private readonly store: StrongKeys) {}

  /** Revision of the lease's gate, put now if this server does not know it. @throws as StrongKeys.transact */
  revision(lease: HeldLease): Promise<number> {
    const { id } = lease
    let revision = this.revisions.get(id)
    if (revision === undefined) {
      revision = this.store.transact({ success: [this.put(id)] }).then((result) => result.revision)
      this.revisions.set(id, revision)
      revision.catch(() => this.forget(id, revision!))
      lease.onLost(() => this.revisions.delete(id))
    }
    return revision
  }

  put(lease: number): Operation {
    return { kind: 'put', key: gateKey(lease), value: new Uint8Array(0), lease }
  }

  /** Records that the gate was rewritten at `revision`. */
  moved(lease: number, revision: number): void {
    if (this.revisions.has(lease)) this.revisions.set(lease, Promise.resolve(revision))
  }

  /** Discards a cached revision that proved stale, unless a newer one has replaced it already. */
  forget(lease: number, revision: Promise<number>): void {
    if (this.revisions.get(lease) === revision) this.revisions.delete(lease)
  }
}
