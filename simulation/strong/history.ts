import type { HistoryEntry, RegisterOperation } from '../checkers/linearizability.js'

/** An operation under way. The caller reports its outcome once. */
export interface OpenOperation {
  /** It returned now. `operation` is given when only the answer determines it. */
  returned(operation?: RegisterOperation): void
  /** The operation certainly had no effect. */
  refused(): void
}

/** A write of a value to a key of its own, or the creation of an anchor. */
export interface AcknowledgedWrite {
  readonly key: string
  readonly value: string
  readonly server: number
  readonly atUs: number
}

/** The revision of an acknowledged write. */
export interface IssuedRevision {
  readonly revision: number
  readonly value: string
  readonly requestedUs: number
  readonly atUs: number
}

/** An anchor or a transfer that the harness requested. */
export interface CreatedEntity {
  readonly id: string
  readonly server: number
  readonly calledUs: number
  acknowledged: boolean
  /** The harness has requested its deletion. */
  mayBeDeleted: boolean
}

export interface CreatedTransfer extends CreatedEntity {
  readonly from: string
  readonly to: string
}

/** What a holder of a lock did, seen from the resource that the lock guards. */
export interface LockStep {
  readonly kind: 'granted' | 'step' | 'ended'
  readonly key: string
  /** Number of the attempt. */
  readonly holder: number
  readonly server: number
  readonly token: bigint
  readonly requestedUs: number
  readonly atUs: number
  /** The node has reported to the holder that it lost the lock. */
  readonly aborted: boolean
}

/** Requests of the harness to the strong group, with the answers. The harness keeps them, never the nodes. */
export class StrongHistory {
  readonly #entries = new Map<string, HistoryEntry[]>()
  readonly acknowledged: AcknowledgedWrite[] = []
  /** Of each write that was answered. */
  readonly revisions: IssuedRevision[] = []
  readonly anchors = new Map<string, CreatedEntity>()
  readonly transfers = new Map<string, CreatedTransfer>()
  readonly lockSteps: LockStep[] = []
  /** The writes under locks whose holders had not noticed any loss of the lock. */
  readonly heldWrites: {
    readonly key: string
    readonly holder: number
    readonly server: number
    readonly group: string
    readonly token: bigint
  }[] = []
  /** The writes under locks, until their calls reject. */
  readonly promisedWrites = new Set<{
    readonly key: string
    readonly holder: number
    readonly group: string
    readonly token: bigint
    isResolved: boolean
    /** A later holder that has run without the write. */
    missedBy?: string
  }>()
  /** By lock, the last holder that wrote shared state under it. */
  readonly lockWrites = new Map<
    string,
    { readonly holder: number; readonly group: string; readonly token: bigint }
  >()
  /** True once something was acknowledged: from then on the mesh is founded for certain. */
  founded = false
  /** Operations that were acknowledged. */
  operations = 0
  attempts = 0

  constructor(private readonly nowUs: () => number) {}

  get keys(): Iterable<string> {
    return this.#entries.keys()
  }

  of(key: string): readonly HistoryEntry[] {
    return this.#entries.get(key) ?? []
  }

  begin(key: string, server: number, operation: RegisterOperation): OpenOperation {
    const entries = this.#entries.get(key) ?? []
    this.#entries.set(key, entries)
    const calledUs = this.nowUs()
    let entry: HistoryEntry = { operation, calledUs, returnedUs: undefined, server }
    entries.push(entry)
    const replace = (...by: HistoryEntry[]) => {
      entries.splice(entries.indexOf(entry), 1, ...by)
    }
    return {
      returned: (answered = operation) => {
        const closed = { operation: answered, calledUs, returnedUs: this.nowUs(), server }
        replace(closed)
        entry = closed
      },
      refused: () => replace(),
    }
  }

  /** The group has answered. */
  answered(): void {
    this.founded = true
    this.operations += 1
  }
}
