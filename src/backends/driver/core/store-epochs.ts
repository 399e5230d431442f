import type { KeyValue } from '../../../consensus/kv/key-value-store.js'
import { nextRecord, readRecord, UNNAMED } from './epoch-record.js'

/**
 * The time that servers get to reconnect to a rolled-back store and restore what it lost, before a new epoch begins.
 */
export const BEGIN_AFTER_MS = 2_500

/** A reason to think that the store has lost strong keys which another server still has. */
interface Doubt {
  /** The doubt arose from the store's identity, so an epoch that began under this identity settles it. */
  readonly isAboutIdentity: boolean
  /** When the wait began. */
  sinceMs?: number
  /** The revision of the epoch record in doubt; 0 if the store has none. */
  epoch?: number
}

/**
 * Decides when a server holds back its strong operations, so that others can first restore what the store has lost. It
 * does so when the store was unreachable, has gone back, or has an identity that its epoch record does not name. The
 * wait ends with a new epoch, whoever begins it.
 *
 * The identity is only a hint. Servers may see different ones, so a server compares its own with the record once, and
 * accepts all later epochs. The store may also keep it through a loss, so fencing tokens rely on `RevisionFloor`
 * instead. Pure.
 */
export class StoreEpochs {
  private identity: string | undefined
  private doubt: Doubt | undefined = { isAboutIdentity: true }

  /**
   * Called when a session begins. A store that reports no identity counts as always the same.
   * @param wasAway an attempt to connect has failed since the last session
   */
  connected(identity = UNNAMED, wasAway = false): void {
    if (this.identity === undefined) this.doubt = { isAboutIdentity: !wasAway }
    else if (this.identity !== identity) this.doubt = { isAboutIdentity: true }
    else if (wasAway) this.doubt = { isAboutIdentity: false }
    this.identity = identity
  }

  /**
   * Called when the store's strong keys are older than this server's, or diverge from them. `record` is the local
   * value of `STORE_KEY`, here and below.
   */
  wentBack(record: KeyValue | undefined): void {
    const isAboutIdentity = this.doubt?.isAboutIdentity === true && !this.isNamedBy(record)
    this.doubt = { ...this.doubt, isAboutIdentity, epoch: record?.modRevision ?? 0 }
  }

  /** Strong operations may go on. */
  isOpen(record: KeyValue | undefined): boolean {
    if (!record) return false
    return !this.doubt || (this.doubt.isAboutIdentity && this.isNamedBy(record))
  }

  /** Called when this server has applied the whole log. Returns whether it must begin the next epoch. */
  review(record: KeyValue | undefined, nowMs: number): boolean {
    if (this.isOpen(record)) {
      this.doubt = undefined
      return false
    }
    this.doubt ??= { isAboutIdentity: true }
    this.doubt.sinceMs ??= nowMs
    this.doubt.epoch ??= record?.modRevision ?? 0
    // A newer record does not shorten the wait, because it may be one that another server has just restored.
    if (nowMs - this.doubt.sinceMs < BEGIN_AFTER_MS) return false
    if (!record || record.modRevision === this.doubt.epoch) return true
    this.doubt = undefined
    return false
  }

  /** What to write for the next epoch. */
  record(previous: KeyValue | undefined, wallMs: number): Uint8Array {
    return nextRecord(previous, wallMs, this.identity ?? UNNAMED)
  }

  private isNamedBy(record: KeyValue | undefined): boolean {
    return record !== undefined && readRecord(record).identity === this.identity
  }
}
