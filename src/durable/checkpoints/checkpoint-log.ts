import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { CheckpointTooOldError, CheckpointUnknownError } from '../../base/model/errors.js'
import type { Quantity } from '../../state/model/rights.js'
import type { JournalNote } from '../../state/partition/journal-notes.js'
import type { MarkFacts } from './mark.js'
import { encodeMarks, MAX_MARKS, type Mark, marksFromTuple, type ScopeMarks } from './scope-marks.js'
import { encodeOperation, operationFromTuple, type ScopedOperation } from './scoped-operation.js'

/** Changes of items since the oldest mark of one scope. With more, that mark is too old to undo. */
export const MAX_CHANGES_OF_SCOPE = 65_536
/** The same for all scopes of a server together. The scope with the most gives way. */
export const MAX_SCOPED_CHANGES = 262_144
/** Scopes with marks: a player may return after months. Those touched longest ago go first. */
export const MAX_SCOPES = 65_536
/** Operations can be undone for so much running time: less than the outcomes of provisional withdrawals are kept. */
export const MARK_KEPT_MS = 7 * 24 * 60 * 60 * 1000

interface Followed {
  readonly marks: readonly Mark[]
  /** Those since the oldest mark that is kept, by number. */
  readonly operations: Map<number, Kept>
  changes: number
}

interface Kept {
  readonly operation: ScopedOperation
  /** How much was undone as far as the journal has it. Undefined: it does not have the operation yet. */
  journalled: Quantity | undefined
}

/**
 * The marks of this server's scopes, and the operations since the oldest mark of each. Pure: the caller journals each
 * `ScopeMarks` before it gives it to `apply`. An operation goes into the journal with its own writes, as their note.
 *
 * The journal's order is not that of the calls, since each partition has its own queue. So operations are numbered in the
 * order of the calls, and a mark holds the next number.
 */
export class CheckpointLog {
  /** Those touched longest ago first. */
  private readonly scopes = new Map<string, Followed>()
  private next = 1
  private changes = 0

  /** Whether a save may go back to before an operation with these scopes. */
  isFollowed(scopes: readonly string[]): boolean {
    return scopes.some((scope) => this.scopes.has(scope))
  }

  /** Of the next operation. */
  get nextNumber(): number {
    return this.next
  }

  /** Takes up an operation that is being written, under the next number. The note goes with the write. */
  add(operation: ScopedOperation): JournalNote {
    const kept: Kept = { operation, journalled: undefined }
    this.keep(kept)
    return noteOf(kept)
  }

  /** An operation is being undone, or a part of it: `undone` in all. The note goes with the write. */
  undo(operation: ScopedOperation, undone: Quantity): JournalNote {
    operation.undone = undone
    return noteOf(this.find(operation) ?? { operation, journalled: undefined })
  }

  /** When a mark of this scope is made: by its text it is later than those before it. */
  madeMs(scope: string, nowMs: number): number {
    return Math.max(nowMs, (this.scopes.get(scope)?.marks.at(-1)?.madeMs ?? -1) + 1)
  }

  /** What makes a mark: the marks of its scope, and of scopes that are followed no more. */
  beginning({ madeMs, scope, text }: MarkFacts): ScopeMarks[] {
    const changed: ScopeMarks[] = []
    const room = MAX_SCOPES - (this.scopes.has(scope) ? 0 : 1)
    for (const other of this.scopes.keys()) {
      if (this.scopes.size - changed.length <= room) break
      if (other !== scope) changed.push({ scope: other, marks: [] })
    }
    const before = this.scopes.get(scope)?.marks ?? []
    // The first one may be that of the only whole save.
    const marks = before.length < MAX_MARKS ? before : [before[0]!, ...before.slice(2)]
    changed.push({ scope, marks: [...marks, { text, at: this.next, madeMs, isKept: true }] })
    return changed
  }

  /** A save with this mark is on disk, so the marks before it serve no more. */
  committing({ scope, text }: MarkFacts): ScopeMarks {
    const { marks } = this.scopes.get(scope)!
    return { scope, marks: marks.slice(marks.findIndex((mark) => mark.text === text)) }
  }

  /** The game has loaded the save with this mark. Later saves belong to a past that is given up. */
  loading(facts: MarkFacts): ScopeMarks {
    const { marks, scope } = this.committing(facts)
    return { scope, marks: marks.slice(0, 1) }
  }

  /** Writes of this server are gone: nobody knows all operations since any mark. */
  losing(): ScopeMarks[] {
    return [...this.scopes.keys()].map((scope) => ({ scope, marks: [] }))
  }

  apply({ marks, scope }: ScopeMarks): void {
    const before = this.scopes.get(scope)
    this.changes -= before?.changes ?? 0
    this.scopes.delete(scope)
    if (marks.length === 0) return
    const from = firstNumber(marks)
    const operations = new Map<number, Kept>()
    let changes = 0
    for (const [number, kept] of before?.operations ?? []) {
      if (number < from) continue
      operations.set(number, kept)
      changes += kept.operation.changes.length
    }
    this.scopes.set(scope, { marks, operations, changes })
    this.changes += changes
    this.next = Math.max(this.next, ...marks.map(({ at }) => at))
  }

  /** The mark of a save, when all operations since are kept. @throws CheckpointUnknownError, CheckpointTooOldError */
  requireKept(facts: MarkFacts, nowMs: number): Mark {
    const mark = this.require(facts)
    if (!mark.isKept) throw new CheckpointTooOldError('too many operations have followed that checkpoint')
    // A player who returns after months has done nothing since.
    if (nowMs - mark.madeMs > MARK_KEPT_MS && this.since(facts.scope, mark).length > 0)
      throw new CheckpointTooOldError('operations followed that checkpoint too long ago')
    return mark
  }

  /** The mark of a save, in any state. @throws CheckpointUnknownError, CheckpointTooOldError */
  require({ madeMs, scope, text }: MarkFacts): Mark {
    const marks = this.scopes.get(scope)?.marks ?? []
    const mark = marks.find((each) => each.text === text)
    if (mark) return mark
    if (marks.length > 0 && madeMs < marks[0]!.madeMs)
      throw new CheckpointTooOldError(
        'a later save has been committed or loaded since that checkpoint, or it is of another data directory',
      )
    throw new CheckpointUnknownError(
      'this server does not know that checkpoint: its data directory is older than the save, or another one',
    )
  }

  /** The operations since a mark, oldest first. */
  since(scope: string, { at }: Mark): ScopedOperation[] {
    const operations = [...(this.scopes.get(scope)?.operations.values() ?? [])].map(
      ({ operation }) => operation,
    )
    return operations.filter(({ number }) => number >= at).sort((left, right) => left.number - right.number)
  }

  /** Another of its scopes has a mark after the operation, so a save of that one may contain it. */
  isSavedElsewhere({ number, scopes }: ScopedOperation, scope: string): boolean {
    return scopes.some(
      (other) => other !== scope && this.scopes.get(other)?.marks.some(({ at }) => at > number) === true,
    )
  }

  /** Takes a record of the journal; false when it is about something else. */
  replay(type: number, tuple: WireTuple): boolean {
    if (type === MessageType.checkpoints) this.apply(marksFromTuple(tuple))
    else if (type === MessageType.scopedOperation) this.replayOperation(operationFromTuple(tuple))
    else return false
    return true
  }

  /** All that the journal has of it, for a snapshot. Taken at once, encoded as it is read. */
  records(): Iterable<Uint8Array> {
    const scopes = [...this.scopes].map(([scope, { marks }]) => ({ scope, marks }))
    const journalled = new Map<ScopedOperation, Quantity>()
    for (const { operations } of this.scopes.values()) {
      for (const kept of operations.values())
        if (kept.journalled !== undefined) journalled.set(kept.operation, kept.journalled)
    }
    return (function* () {
      for (const each of scopes) yield encodeMarks(each)
      for (const [operation, undone] of journalled) yield encodeOperation(operation, undone)
    })()
  }

  private replayOperation(operation: ScopedOperation): void {
    const known = this.find(operation)
    if (known) {
      known.operation.undone = operation.undone
      known.journalled = operation.undone
    } else this.keep({ operation, journalled: operation.undone })
  }

  private find({ number, scopes }: ScopedOperation): Kept | undefined {
    for (const scope of scopes) {
      const kept = this.scopes.get(scope)?.operations.get(number)
      if (kept) return kept
    }
    return undefined
  }

  private keep(kept: Kept): void {
    const { changes, number, scopes } = kept.operation
    this.next = Math.max(this.next, number + 1)
    for (const scope of scopes) {
      const followed = this.scopes.get(scope)
      // While its marks are all too old, the journal goes on to get the operations: a restart counts them again.
      if (!followed || number < firstNumber(followed.marks)) continue
      followed.operations.set(number, kept)
      followed.changes += changes.length
      this.changes += changes.length
      if (followed.changes > MAX_CHANGES_OF_SCOPE) this.giveUpOldest(scope)
      if (this.changes > MAX_SCOPED_CHANGES) this.giveUpOldest(this.largest())
    }
  }

  /** Too many operations have followed the oldest mark: it and they go. */
  private giveUpOldest(scope: string): void {
    const { marks } = this.scopes.get(scope)!
    const oldest = marks.findIndex(({ isKept }) => isKept)
    this.apply({
      scope,
      marks: marks.map((mark, index) => (index === oldest ? { ...mark, isKept: false } : mark)),
    })
  }

  private largest(): string {
    let largest = ''
    let most = -1
    for (const [scope, { changes }] of this.scopes) if (changes > most) [largest, most] = [scope, changes]
    return largest
  }
}

/** Operations before this number are in every save whose mark is kept. */
function firstNumber(marks: readonly Mark[]): number {
  return marks.find(({ isKept }) => isKept)?.at ?? Number.POSITIVE_INFINITY
}

function noteOf(kept: Kept): JournalNote {
  // What is undone later has a note of its own.
  const { operation } = kept
  const { undone } = operation
  return {
    journalled: () => {
      kept.journalled = undone
      return encodeOperation(operation, undone)
    },
  }
}
