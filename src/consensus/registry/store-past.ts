import type { KeyEvent, KeyValue } from '../kv/key-value-store.js'
import type { StateMachine } from '../kv/state-machine.js'
import { ENTITY_TYPES, pathOfKey } from './entity-types.js'

/**
 * A stretch of the log of the strong keys in which no acknowledged write was lost. A restore, a recovery, a move and a backend that may
 * have gone back each begin a new one.
 */
export interface StoreHistory {
  readonly id: string
  /** Revisions below this one may have been issued for writes that the strong keys no longer have. */
  readonly firstRevision: number
}

/**
 * The entities that this server's own copy has had. Versions before 0.9.0 leave no tombstones, so this is the only evidence
 * of their deletions. It also shows where an entity stood before it was moved.
 */
export class StorePast {
  /** A server that catches up from a snapshot sees no deletion, so it needs the entries with which it started. */
  private readonly atStart: { readonly historyId: string; readonly entries: readonly KeyValue[] }

  constructor(
    private readonly machine: () => StateMachine,
    readonly history: () => StoreHistory,
  ) {
    const present = ENTITY_TYPES.flatMap(({ prefix }) =>
      machine().list({ prefix, limit: Number.POSITIVE_INFINITY }),
    )
    this.atStart = { historyId: history().id, entries: [...this.deletedInLog(), ...present] }
  }

  /** Earlier versions of entities, by their paths. Any of them that the current strong keys lack has been deleted. */
  entries(): Map<string, KeyValue> {
    const { entries, historyId } = this.atStart
    const earlier = [...this.deletedInLog(), ...(historyId === this.history().id ? entries : [])]
    return new Map(earlier.map((entry) => [pathOfKey(entry.key)!, entry]))
  }

  /** The known versions under a prefix that a table which had all changes up to `revision` may still hold. */
  versionsSince(prefix: string, revision: number): KeyValue[] {
    const replaced = this.eventsAfter(revision, prefix).flatMap(({ previous }) => previous ?? [])
    return [...replaced, ...this.atStart.entries.filter(({ key }) => key.startsWith(prefix))]
  }

  private deletedInLog(): KeyValue[] {
    const events = this.eventsAfter(0, '')
    return events.flatMap((event) => (event.kind === 'delete' && pathOfKey(event.key) ? event.previous : []))
  }

  private eventsAfter(revision: number, prefix: string): readonly KeyEvent[] {
    const machine = this.machine()
    const first = Math.max(revision, machine.compactedRevision) + 1
    return machine.eventsSince(first, prefix, Number.POSITIVE_INFINITY).events
  }
}
