import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import {
  CheckpointTooOldError,
  CheckpointUnknownError,
  InvalidArgumentError,
  OverloadedError,
  ScopeClosedError,
} from '../../base/model/errors.js'
import type { ItemNames } from '../../base/model/items/item-names.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import { lostCheckpointsRemedy } from '../../base/model/remedies.js'
import { MAX_BATCH_CHANGES } from '../../state/model/limits.js'
import { subtractQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import { Definitions } from '../../state/partition/definitions.js'
import type { JournalNote } from '../../state/partition/journal-notes.js'
import { bounded, joined, MAX_UNSURE, type UnsureMoves } from '../ledger/core/unsure.js'
import { isSameCheckpoint, type MarkFacts } from './mark.js'
import type { MoveTallies } from './move-tallies.js'
import { OperationInterner } from './operation-interner.js'
import { type CheckpointScope, scopeKeys } from './scope.js'
import { type OperationTraits, ScopeFence } from './scope-fence.js'
import {
  encodeMarks,
  finalBelowOf,
  MARKS_RECORDS,
  MAX_MARKS,
  type Mark,
  type MarkKind,
  type MarkTraits,
  marksFromTuple,
  type RemoteStage,
  type ScopeMarks,
} from './scope-marks.js'
import {
  encodeOperation,
  isUndone,
  operationFromTuple,
  type ScopedChange,
  type ScopedOperation,
} from './scoped-operation.js'
import { SingleChange } from './single-change.js'
import { UndoableDeposits } from './undoable-deposits.js'
import { UnsavedInsertions } from './unsaved-insertions.js'

/**
 * The most item changes that are retained since the oldest mark of one scope: 1,000 a second for almost eleven
 * minutes. Beyond that, the oldest mark is given up.
 */
export const MAX_CHANGES_OF_SCOPE = 655_360
/** The most item changes that are retained for all scopes of a server together. The scope with the most changes gives up its oldest mark. */
export const MAX_SCOPED_CHANGES = 1_310_720
/**
 * The most scopes that have marks, since a player may return after months. Scopes whose saves need nothing more from this
 * server are evicted first, and then the least recently saved ones that have no open session.
 */
export const MAX_SCOPES = 131_072
/**
 * The running time for which operations can be undone. It is shorter than the retention of the outcomes of
 * provisional withdrawals, which a reconciliation consults.
 */
export const MARK_KEPT_MS = 7 * 24 * 60 * 60 * 1000

/** An operation in the journal, with the mark that it follows in its first scope. */
export interface ReplayedOperation {
  readonly operation: ScopedOperation
  readonly mark: Mark | undefined
  /** Its changes as they were first journalled. A later record may give the operation the keys of a rename. */
  readonly changes: readonly ScopedChange[]
}

interface Followed {
  marks: readonly Mark[]
  /** The operations since the oldest mark that is still kept, by number. */
  operations: Map<number, Kept>
  changes: number
  /** The wall time of the oldest of those operations. */
  oldestMs: number
  /** The keys of the large items whose texts these operations pin. */
  pinned: Set<string> | undefined
  /** Whether a game in another process has made the newest mark, which loses its stage when that session ends. */
  isRemote: boolean
  /** The stored save needs no undo of the operations below this number. It is not journalled, since the store can tell again. */
  supersededBelow?: number
}

interface Kept {
  readonly operation: ScopedOperation
  /**
   * How much of the operation the journal records as undone, or undefined while the operation itself has not been
   * journalled.
   */
  journalled: Quantity | undefined
}

/**
 * The undo log of a server: the marks of each scope, and the operations since the oldest of those marks. It does no
 * I/O. The caller journals each `ScopeMarks` before passing it to `apply`, and an operation reaches the journal as a
 * note attached to its own writes.
 *
 * Each partition has its own queue to the journal, so journal order differs from call order. Operations are
 * therefore numbered in call order, and a mark stores the number of the next operation.
 */
export class CheckpointLog {
  readonly fence = new ScopeFence()
  /** Undefined during the replay. */
  insertions: UnsavedInsertions | undefined
  /** Undefined during the replay. */
  tallies: MoveTallies | undefined
  /** If set, it gets each operation of the journal by its number, even one that a save has made final. It is dropped after the replay. */
  replayed: Map<number, ReplayedOperation> | undefined
  /**
   * Ordered from the least to the most recently saved scope. Beyond `MAX_SCOPES` a scope is evicted, and beyond
   * `MAX_CHANGES_OF_SCOPE` or `MAX_SCOPED_CHANGES` the oldest marks go with their operations.
   */
  private readonly scopes = new Map<string, Followed>()
  /** Those of `scopes` that retain no mark, in the same order. Each is removed by its next mark or its eviction. */
  private readonly released = new Set<string>()
  private next = 1
  private changes = 0
  private interner = new OperationInterner()
  /** Undefined until somebody asks, so that only a mesh with keepers pays for it. */
  private deposits: UndoableDeposits | undefined
  /** By the mark that they follow. At `MAX_UNSURE` marks, they pass to `undoneEarlier`, which is bounded too. */
  private readonly undoneInReplay = new Map<string, UnsureMoves>()
  private undoneEarlier: readonly UnsureMoves[] = []

  /**
   * The log pins the text of each large item that it names in `definitions`, because an undo has to restore the item.
   * `hasOtherCopy` tells whether another copy of the data directory may be in use, which explains a missing mark.
   */
  constructor(
    private readonly definitions = new Definitions(),
    private readonly hasOtherCopy: () => boolean = () => false,
  ) {}

  /** Whether `node.saves` is in charge of this scope on this server. */
  isManaged(scope: string): boolean {
    const kind = this.scopes.get(scope)?.marks.at(-1)?.kind ?? 'manual'
    return kind !== 'manual' || this.fence.isOpen(scope)
  }

  /**
   * Checks that an operation may name these scopes now, and returns their keys.
   * @throws ScopeClosedError, InvalidArgumentError, OverloadedError, SaveOverdueError
   */
  admit(
    scopes: CheckpointScope | readonly CheckpointScope[],
    traits: OperationTraits = {},
  ): readonly string[] {
    const keys = scopeKeys(scopes)
    const isRevoked = Array.isArray(scopes)
      ? scopes.some((scope) => this.fence.isRevoked(scope))
      : this.fence.isRevoked(scopes as CheckpointScope)
    if (isRevoked) throw new ScopeClosedError(`the save session of ${keys.join(', ')} has ended`)
    for (const key of keys) {
      if (!this.isManaged(key)) continue
      if (!this.fence.isOpen(key))
        throw new ScopeClosedError(`${key} is not open on this server; open it with node.saves.open()`)
      // A correction could not be attributed to one of several saves that are loaded independently.
      if (keys.length > 1)
        throw new InvalidArgumentError(
          `scope: ${key} belongs to a save session and must be the only scope of an operation`,
        )
      this.fence.guardOf(key)?.admit(traits)
      // Giving up the mark instead would leave a save that cannot be reconciled.
      if ((this.scopes.get(key)?.changes ?? 0) + MAX_BATCH_CHANGES > MAX_CHANGES_OF_SCOPE)
        throw new OverloadedError(`${key} has too many changes since its last save; call session.save()`)
    }
    return keys
  }

  /** Whether any of these scopes has a mark, so that an operation naming them has to be logged. */
  isFollowed(scopes: readonly string[]): boolean {
    return scopes.some((scope) => this.scopes.has(scope))
  }

  /** The number that the next operation gets. */
  get nextNumber(): number {
    return this.next
  }

  /** Logs an operation that is about to be written. The caller attaches the returned note to that write. */
  add(operation: ScopedOperation): JournalNote {
    const compact = operation instanceof SingleChange ? operation : this.interner.intern(operation)
    const kept: Kept = { operation: compact, journalled: undefined }
    this.keep(kept)
    for (const scope of compact.scopes) this.fence.guardOf(scope)?.logged(compact)
    return noteOf(kept, this.tallies?.ofOperation(compact))
  }

  /**
   * Records that a total of `undone` has been reversed. The caller attaches the returned note to the reversing
   * write.
   */
  undo(operation: ScopedOperation, undone: Quantity): JournalNote {
    const amount = subtractQuantities(undone, operation.undone)
    operation.undone = undone
    const withholder = this.withholderOf(operation)
    if (withholder !== undefined) this.insertions?.undone(withholder, operation, amount)
    return noteOf(
      this.find(operation) ?? { operation, journalled: undefined },
      this.tallies?.ofUndo(operation, amount),
    )
  }

  /** The operations that may yet be undone. Those after a finalised mark must not change, since they are sent in pages. */
  undoableOperations(): ScopedOperation[] {
    const found: ScopedOperation[] = []
    for (const { marks, operations } of this.scopes.values()) {
      if (marks.at(-1)?.kind === 'finalised') continue
      for (const { operation } of operations.values()) found.push(operation)
    }
    return found
  }

  /** For each scope, the times of the operations that a save may yet undo. */
  undoable(): UnsureMoves[] {
    return [...this.scopes].flatMap(([scope, followed]) => {
      const times = this.openOperations(followed).flatMap((each) => (isUndone(each) ? [] : each.madeAtMs))
      const sinceMs = times.reduce((least, each) => Math.min(least, each), Number.POSITIVE_INFINITY)
      const untilMs = times.reduce((most, each) => Math.max(most, each), 0)
      return times.length > 0 ? [{ scope, sinceMs, untilMs }] : []
    })
  }

  /** The operations whose undos the journal has replayed. A crash may have kept those undos out of the ledger. */
  replayedUndos(): UnsureMoves[] {
    return [...this.undoneEarlier, ...this.undoneInReplay.values()]
  }

  /** The time of the oldest operation that no save or operator has made final, undone or not. Infinity if there is none. */
  unsavedSinceMs(): number {
    let sinceMs = Number.POSITIVE_INFINITY
    for (const followed of this.scopes.values()) {
      if (followed.oldestMs >= sinceMs || followed.marks.at(-1)?.kind === 'finalised') continue
      if (finalBelowOf(followed.marks) === 0) sinceMs = followed.oldestMs
      else for (const { madeAtMs } of this.openOperations(followed)) sinceMs = Math.min(sinceMs, madeAtMs)
    }
    return sinceMs
  }

  private openOperations({ marks, operations }: Followed): ScopedOperation[] {
    if (operations.size === 0 || marks.at(-1)?.kind === 'finalised') return []
    const from = finalBelowOf(marks)
    return [...operations.values()].flatMap(({ operation }) => (operation.number >= from ? [operation] : []))
  }

  /** Whether the scope has operations that are neither undone nor final, and so may be missing from its stored save. */
  hasOpenMoves(scope: string, from: Pick<Mark, 'at'> = { at: 0 }): boolean {
    return this.since(scope, from).some((move) => !isUndone(move) && !this.isFinal(move))
  }

  /** Whether an operator has made the operation final. */
  isFinal({ number, scopes }: ScopedOperation): boolean {
    return scopes.some((scope) => number < finalBelowOf(this.scopes.get(scope)?.marks ?? []))
  }

  /** The record that makes all operations of a scope so far final. Its marks stay, since any of them may be the stored one. */
  settling(scope: string): ScopeMarks {
    return { scope, marks: this.scopes.get(scope)!.marks.map((mark) => ({ ...mark, finalBelow: this.next })) }
  }

  /** The deposits among the operations that may yet be undone. The caller must not keep the result. */
  undoableDeposits(): UndoableDeposits {
    if (this.deposits) return this.deposits
    this.deposits = new UndoableDeposits()
    for (const [scope, followed] of this.scopes) this.countDeposits(scope, followed)
    return this.deposits
  }

  /** Begins to keep `insertions`. Call it after the replay, and before any rights can move. */
  withholdUnsaved(names: ItemNames): void {
    this.insertions = new UnsavedInsertions(this, names)
  }

  /** The key of the scope whose unsaved insertion an operation may spend. The scope of a session is always the only one. */
  spenderOf(scope: CheckpointScope | readonly CheckpointScope[] | undefined): string | undefined {
    return this.insertions && scope && scopeKeys(scope)[0]
  }

  /** The moves of a withholding scope that no stored save, finalisation or operator has made final, oldest first. */
  unsavedMoves(scope: string): ScopedOperation[] {
    const at = this.unsavedFrom(scope)
    if (at >= this.next || !this.scopes.get(scope)?.changes) return []
    return this.since(scope, { at }).filter((operation) => this.withholderOf(operation) === scope)
  }

  /** The number from which the scope's insertions are withheld. Only a session in this process withholds without saying so in its mark. */
  private unsavedFrom(scope: string): number {
    const { isRemote, marks = [] } = this.scopes.get(scope) ?? {}
    const newest = marks.at(-1)
    if (newest?.kind === 'manual' && newest.withholds) return firstNumber(marks)
    if (newest?.kind !== 'managed' || (isRemote && !newest.withholds)) return Number.POSITIVE_INFINITY
    return Math.max(finalBelowOf(marks), marks.find(({ kind }) => kind === 'managed')!.at)
  }

  /** The scope for which an operation's insertions are withheld, if any. One of several scopes counts once, for the first that withholds. */
  withholderOf({ number, scopes }: ScopedOperation): string | undefined {
    const scope =
      scopes.length === 1 ? scopes[0] : scopes.find((each) => Number.isFinite(this.unsavedFrom(each)))
    return scope !== undefined && number >= this.unsavedFrom(scope) ? scope : undefined
  }

  private countDeposits(scope: string, { marks, operations }: Followed): void {
    const from = marks.at(-1)?.kind === 'finalised' ? Number.POSITIVE_INFINITY : finalBelowOf(marks)
    this.deposits?.replace(
      scope,
      [...operations.values()].filter(({ operation }) => operation.number >= from),
    )
  }

  /**
   * Gives an operation the present keys of its items. Returns the record that the caller has to journal, or undefined if
   * nothing has changed or the operation's own note has yet to be encoded.
   */
  rename(operation: ScopedOperation, names: ItemNames): Uint8Array | undefined {
    const changes = operation.changes.map((change) => ({ ...change, item: names.current(change.item) }))
    if (!this.rekey(operation, changes)) return undefined
    const journalled = this.find(operation)?.journalled
    return journalled === undefined ? undefined : encodeOperation(operation, journalled)
  }

  /** Returns whether any key differs. The operation changes in place, because an undo in progress may refer to it. */
  private rekey(operation: ScopedOperation, changes: readonly ScopedChange[]): boolean {
    if (operation.changes.every(({ item }, index) => item === changes[index]?.item)) return false
    operation.changes = changes
    this.deposits = undefined
    // The interner may remember the operation under its former key.
    this.interner = new OperationInterner()
    return true
  }

  /** A running time that is later than every mark. */
  afterMarksMs(): number {
    let afterMs = 0
    for (const { marks } of this.scopes.values())
      afterMs = Math.max(afterMs, (marks.at(-1)?.madeMs ?? -1) + 1)
    return afterMs
  }

  /**
   * The time for a new mark. It increases strictly within a scope, so that the text of a mark shows whether it has
   * been superseded.
   */
  madeMs(scope: string, nowMs: number): number {
    return Math.max(nowMs, (this.scopes.get(scope)?.marks.at(-1)?.madeMs ?? -1) + 1)
  }

  /**
   * The records that add a mark: the new marks of its scope, preceded by any evictions that make room for the scope.
   */
  beginning(
    { madeMs, scope, text }: MarkFacts,
    kind: MarkKind = 'manual',
    traits?: MarkTraits,
  ): ScopeMarks[] {
    const changed: ScopeMarks[] = []
    const room = MAX_SCOPES - (this.scopes.has(scope) ? 0 : 1)
    for (const other of this.evictionOrder()) {
      if (this.scopes.size - changed.length <= room) break
      if (other !== scope && !this.fence.isOpen(other)) changed.push({ scope: other, marks: [] })
    }
    const before = this.scopes.get(scope)?.marks ?? []
    // The first mark may belong to the only complete save, so the second one is dropped instead.
    const marks = before.length < MAX_MARKS ? before : [before[0]!, ...before.slice(2)]
    const mark = {
      text,
      at: this.next,
      madeMs,
      isKept: true,
      kind,
      isOfThisRun: true,
      ...traits,
    }
    changed.push({ scope, marks: [...marks, mark] })
    return changed
  }

  private *evictionOrder(): IterableIterator<string> {
    yield* this.released
    for (const scope of this.scopes.keys()) if (!this.released.has(scope)) yield scope
  }

  /** The scopes of `node.saves` whose stored save may name this server as the one to reconcile it. */
  unreconciled(): string[] {
    return [...this.scopes.keys()].filter((scope) => this.isUnreconciled(scope))
  }

  isUnreconciled(scope: string): boolean {
    return this.scopes.get(scope)?.marks.some(({ isKept, kind }) => isKept && kind !== 'manual') ?? false
  }

  /** The scopes whose marks the game sets by hand. */
  manual(): string[] {
    return [...this.scopes].flatMap(([scope, { marks }]) => (marks.at(-1)?.kind === 'manual' ? [scope] : []))
  }

  /**
   * Whether a stored save of the scope may lack moves. Without any, it matches the storages whichever of its marks is stored.
   * Settled moves count, since the save lacks them too.
   */
  hasMoves(scope: string): boolean {
    return this.since(scope, { at: 0 }).some((move) => !isUndone(move))
  }

  /** As `hasMoves`, but it trusts `noteSuperseded`. A failover can outdate that note, so only a backup, which has just renewed it, may ask. */
  hasMovesForBackup(scope: string): boolean {
    const at = this.scopes.get(scope)?.supersededBelow ?? 0
    return this.since(scope, { at }).some((move) => !isUndone(move))
  }

  /** Notes that another server has replaced the scope's stored save with one that carries none of the marks so far. */
  noteSuperseded(scope: string): void {
    this.scopes.get(scope)!.supersededBelow = this.next
  }

  /** Drops that note, since a failover may have brought a save with one of those marks back. */
  forgetSuperseded(scope: string): void {
    delete this.scopes.get(scope)?.supersededBelow
  }

  /** Whether the scope has exactly this mark, and no operation has followed it. */
  isUnchangedSince({ scope, text }: MarkFacts): boolean {
    const { marks, operations } = this.scopes.get(scope) ?? {}
    return marks?.length === 1 && marks[0]!.text === text && marks[0]!.isKept && operations?.size === 0
  }

  /** Whether a game in another process has closed the session of this mark. */
  isClosed({ scope, text }: MarkFacts): boolean {
    const first = this.scopes.get(scope)?.marks[0]
    // A mark that was given up for lack of room still has the stage of its session.
    return first?.text === text && first.kind === 'managed' && !first.isKept && !first.stage
  }

  /** Whether it closed that session at this position, and has confirmed no later one here. */
  isClosedAt(facts: MarkFacts, position: number): boolean {
    const [first, ...later] = this.scopes.get(facts.scope)?.marks ?? []
    return this.isClosed(facts) && first!.at === position && later.every(({ stage }) => stage === 'opening')
  }

  /** Whether this is the scope's oldest mark, and all operations from exactly this position on are retained. */
  retainsFrom({ scope, text }: MarkFacts, position: number): boolean {
    const first = this.scopes.get(scope)?.marks[0]
    return first?.text === text && first.isKept && first.at === position
  }

  /** Whether a later mark has been committed or loaded since this one. */
  isSuperseded({ madeMs, scope }: MarkFacts): boolean {
    return madeMs < (this.scopes.get(scope)?.marks[0]?.madeMs ?? 0)
  }

  /** Whether a save with a later mark was stored. The mark alone does not show that, since its login may have failed. */
  hasLaterSave({ madeMs, scope }: MarkFacts): boolean {
    const followed = this.scopes.get(scope)
    const first = followed?.marks[0]
    if (!first || first.madeMs <= madeMs) return false
    return first.stage === 'open' || first.kind === 'finalised' || !first.isKept || followed.changes > 0
  }

  /** Whether the operations after this mark were freed for lack of room, and not because a later save has replaced it. */
  isGivenUp(facts: MarkFacts): boolean {
    const mark = this.findMark(facts)
    return mark?.isKept === false && mark.kind !== 'finalised'
  }

  /** The record that commits a mark. Its save is on disk, so earlier marks are obsolete. */
  committing(facts: MarkFacts): ScopeMarks {
    const { marks } = this.scopes.get(facts.scope)!
    return { scope: facts.scope, marks: marks.slice(marks.indexOf(this.findMark(facts)!)) }
  }

  /** The record that replaces all marks of a scope by a new one, which no operation separates from the newest. */
  replacing({ madeMs, scope, text }: MarkFacts): ScopeMarks {
    return {
      scope,
      marks: [{ text, at: this.next, madeMs, isKept: true, kind: 'managed', isOfThisRun: true }],
    }
  }

  /** The record that removes a mark which no save has, and which no operation has followed. */
  withdrawing({ scope, text }: MarkFacts): ScopeMarks {
    return { scope, marks: this.scopes.get(scope)?.marks.filter((mark) => mark.text !== text) ?? [] }
  }

  hasMark(facts: MarkFacts): boolean {
    return this.findMark(facts) !== undefined
  }

  private findMark(facts: MarkFacts): Mark | undefined {
    return this.scopes.get(facts.scope)?.marks.find((mark) => isSameCheckpoint(mark, facts))
  }

  keptMarks(scope: string): Mark[] {
    return this.scopes.get(scope)?.marks.filter(({ isKept }) => isKept) ?? []
  }

  newestMark(scope: string): Mark | undefined {
    return this.scopes.get(scope)?.marks.at(-1)
  }

  /** The latest mark whose save lacks the operation with this number. By default that is the next operation. */
  markBefore(scope: string, number = this.next): Mark | undefined {
    return this.scopes.get(scope)?.marks.findLast(({ at }) => at <= number)
  }

  /** The mark of the session that a game in another process has open. Any later mark has ended that session. */
  remoteMark(scope: string): Mark | undefined {
    const newest = this.newestMark(scope)
    return newest?.stage && newest.isKept ? newest : undefined
  }

  /**
   * The record that commits a mark whose save also contains the operations numbered below `position`. The mark moves
   * there, and its session gets the given stage.
   * @throws as `requirePosition`
   */
  advancing(facts: MarkFacts, position: number, stage?: RemoteStage): ScopeMarks {
    const mark = this.requirePosition(facts, position)
    const { marks, scope } = this.committing(facts)
    return { scope, marks: marks.with(0, { ...mark, at: position, stage }) }
  }

  /**
   * Finds a mark whose save also contains the operations numbered below `position`.
   * @throws CheckpointUnknownError, CheckpointTooOldError unless the storages still contain exactly those operations
   */
  requirePosition(facts: MarkFacts, position: number): Mark {
    const mark = this.require(facts)
    if (position < mark.at)
      throw new CheckpointTooOldError('a later save of that session has been confirmed or handed over')
    if (position > this.next)
      throw new CheckpointUnknownError('the save contains operations that this data directory does not know')
    if (this.wasUndoneBelow(facts, position))
      throw new CheckpointTooOldError('an earlier save of that session has been loaded since')
    return mark
  }

  /** Whether an earlier save of the mark's session has been loaded, so that one at this position contains moves that were undone. */
  wasUndoneBelow(facts: MarkFacts, position: number): boolean {
    const mark = this.findMark(facts)
    if (!mark || position <= mark.at) return false
    const isTakenBack = ({ number, undone }: ScopedOperation) => number < position && undone !== 0
    return mark.kind === 'finalised' || this.since(facts.scope, mark).some(isTakenBack)
  }

  /** The record for loading a save. It also drops later marks, whose saves belong to an abandoned history. */
  loading(facts: MarkFacts): ScopeMarks {
    return { scope: facts.scope, marks: [this.asNewest(facts)] }
  }

  /**
   * The record for loading a save of a game in another process, which ends its session. The earlier marks stay, because an
   * engine also loads a save that it has yet to write. For the same reason, a mark whose first save is unconfirmed stays so.
   */
  returning(facts: MarkFacts): ScopeMarks {
    const mark = this.asNewest(facts)
    const { marks } = this.scopes.get(facts.scope)!
    const ended = mark.stage === 'open' ? { ...mark, stage: undefined } : mark
    return { scope: facts.scope, marks: [...marks.slice(0, marks.indexOf(this.require(facts))), ended] }
  }

  /** Returns a mark as it has to be once the later ones are dropped. That the log lacks those proves nothing, since the directory may be a copy. */
  private asNewest(facts: MarkFacts): Mark {
    const mark = this.require(facts)
    const [, ...later] = this.committing(facts).marks
    const abandoned = later.flatMap((each) => {
      const [first] = each.saveNumber ? this.since(facts.scope, each) : []
      return [...(first ? [{ madeMs: each.madeMs, firstMove: first.number }] : []), ...(each.abandoned ?? [])]
    })
    if (abandoned.length === 0) return mark
    return { ...mark, abandoned: [...(mark.abandoned ?? []), ...abandoned].slice(-MAX_MARKS) }
  }

  /** Whether a save at this position has moves of a session that was abandoned for an earlier save. */
  wasAbandoned(facts: MarkFacts, position: number): boolean {
    const sessions = this.scopes.get(facts.scope)?.marks.flatMap(({ abandoned = [] }) => abandoned) ?? []
    const isItsSession = sessions.some(
      ({ firstMove, madeMs }) => madeMs === facts.madeMs && firstMove < position,
    )
    return isItsSession && !this.hasMark(facts)
  }

  /** The record that ends the reconciliation of a managed mark. */
  finalising(facts: MarkFacts, sparesRemoteSession = false): ScopeMarks {
    const { scope } = facts
    const mark = this.require(facts)
    // A session that has lost the save may ask again, when a mark that followed the finalisation is already the stored one.
    if (mark.kind === 'finalised' && (sparesRemoteSession || !this.remoteMark(scope)))
      return this.committing(facts)
    return { scope, marks: [{ ...this.asNewest(facts), kind: 'finalised' }] }
  }

  /** The record that frees the operations after a finalised or clean mark. The mark stays, because it keeps the scope fenced. */
  releasing(facts: MarkFacts): ScopeMarks {
    const { scope } = facts
    const { marks } = this.scopes.get(scope)!
    const released = this.findMark(facts)
    return { scope, marks: marks.map((mark) => (mark === released ? { ...mark, isKept: false } : mark)) }
  }

  /**
   * The records that drop the marks of earlier runs when this server takes a new incarnation. The directory may be an
   * older copy, which lacks operations that followed them. The log since a mark of this run has no such gap.
   */
  losing(): ScopeMarks[] {
    return [...this.scopes]
      .filter(([, { marks }]) => marks.some(({ isOfThisRun }) => !isOfThisRun))
      .map(([scope, { marks }]) => ({ scope, marks: marks.filter(({ isOfThisRun }) => isOfThisRun) }))
  }

  apply(change: ScopeMarks): void {
    const { marks, scope } = change
    const from = this.unsavedFrom(scope)
    const addsMark = marks.length > (this.scopes.get(scope)?.marks.length ?? 0)
    this.replaceMarks(change)
    this.tallies?.marksChanged(scope)
    if (!addsMark || from !== this.unsavedFrom(scope)) this.insertions?.recount(scope)
  }

  private replaceMarks({ marks, scope }: ScopeMarks): void {
    const followed = this.scopes.get(scope) ?? {
      marks,
      operations: new Map(),
      changes: 0,
      oldestMs: Number.POSITIVE_INFINITY,
      pinned: undefined,
      isRemote: false,
    }
    const from = firstNumber(marks)
    const isFinalised = marks.length === 1 && marks[0]!.kind === 'finalised'
    // The undone operations with ids show, even after a restart, which partitions the next owner has to wait for.
    const isSpent = (operation: ScopedOperation) => isUndone(operation) && operation.operationId === undefined
    const isPruned = isFinalised || from !== firstNumber(followed.marks)
    if (isPruned)
      this.prune(followed, (operation) => operation.number >= from && !(isFinalised && isSpent(operation)))
    const newest = marks.at(-1)
    followed.isRemote =
      newest?.stage !== undefined ||
      (followed.isRemote && followed.marks.some(({ text }) => text === newest?.text))
    // A session that begins after a finalised mark makes the operations behind that mark undoable again.
    const isReopened = followed.marks.at(-1)?.kind === 'finalised'
    followed.marks = marks
    if (isPruned || isReopened || finalBelowOf(marks) > 0) this.countDeposits(scope, followed)
    this.scopes.delete(scope)
    this.released.delete(scope)
    if (marks.length === 0) return
    this.scopes.set(scope, followed)
    if (!marks.some(({ isKept }) => isKept)) this.released.add(scope)
    this.next = Math.max(this.next, finalBelowOf(marks), ...marks.map(({ at }) => at))
  }

  /**
   * Finds a mark whose operations are all still retained.
   * @throws CheckpointUnknownError, CheckpointTooOldError
   */
  requireKept(facts: MarkFacts, nowMs: number): Mark {
    const mark = this.require(facts)
    if (!mark.isKept)
      throw new CheckpointTooOldError(
        'a newer save has replaced that one, or too many operations have followed it',
      )
    // Age alone is harmless: a player who returns after months has no operations to undo.
    // Managed marks never age, since their withdrawals always have their compensations logged.
    if (
      mark.kind === 'manual' &&
      nowMs - mark.madeMs > MARK_KEPT_MS &&
      this.since(facts.scope, mark).length > 0
    )
      throw new CheckpointTooOldError('operations followed that checkpoint too long ago')
    return mark
  }

  /**
   * Finds a mark, whether or not its operations are retained.
   * @throws CheckpointUnknownError, CheckpointTooOldError
   */
  require(facts: MarkFacts): Mark {
    const { scope } = facts
    const mark = this.findMark(facts)
    if (mark) return mark
    const remedy = this.hasOtherCopy() ? `. ${lostCheckpointsRemedy(scope)}` : ''
    if (this.isSuperseded(facts))
      throw new CheckpointTooOldError(
        `a later save has been committed or loaded since that checkpoint, or it is of another data directory${remedy}`,
      )
    throw new CheckpointUnknownError(
      `this server does not know that checkpoint: its data directory is older than the save, is another one, or was started from a copy, which discards all checkpoints${remedy}`,
    )
  }

  /** The operations since a mark, oldest first. */
  since(scope: string, { at }: Pick<Mark, 'at'>): ScopedOperation[] {
    const operations = [...(this.scopes.get(scope)?.operations.values() ?? [])].map(
      ({ operation }) => operation,
    )
    return operations.filter(({ number }) => number >= at).sort((left, right) => left.number - right.number)
  }

  /**
   * Whether another scope of the operation has a later mark, so that a save of that scope may contain the operation.
   */
  isSavedElsewhere({ number, scopes }: ScopedOperation, scope: string): boolean {
    return scopes.some(
      (other) => other !== scope && this.scopes.get(other)?.marks.some(({ at }) => at > number) === true,
    )
  }

  /** Replays a journal record. Returns false if the record is not about checkpoints. */
  replay(type: number, tuple: WireTuple): boolean {
    if (MARKS_RECORDS.includes(type)) this.apply(marksFromTuple(tuple))
    else if (type === MessageType.scopedOperation) this.replayOperation(operationFromTuple(tuple))
    else return false
    return true
  }

  /** The journalled state as records for a snapshot. The state is captured by the call and encoded lazily. */
  records(): Iterable<Uint8Array> {
    const scopes = [...this.scopes].map(([scope, { marks }]) => ({ scope, marks }))
    // Flat arrays, because filling a map with a million operations would stall the event loop.
    const journalled: ScopedOperation[] = []
    const undone: Quantity[] = []
    const shared = new Set<Kept>()
    for (const { operations } of this.scopes.values()) {
      for (const kept of operations.values()) {
        if (kept.journalled === undefined || shared.has(kept)) continue
        if (kept.operation.scopes.length > 1) shared.add(kept)
        journalled.push(kept.operation)
        undone.push(kept.journalled)
      }
    }
    return (function* () {
      for (const each of scopes) yield encodeMarks(each)
      for (const [index, operation] of journalled.entries()) yield encodeOperation(operation, undone[index]!)
    })()
  }

  private replayOperation(operation: ScopedOperation): void {
    if (operation.undone > 0) this.noteReplayedUndo(operation)
    const known = this.find(operation)
    if (known) {
      this.rekey(known.operation, operation.changes)
      known.operation.undone = operation.undone
      known.journalled = operation.undone
      return
    }
    const { number, scopes, undone } = operation
    const compact = this.interner.intern(operation)
    this.replayed?.set(number, {
      operation: compact,
      changes: compact.changes,
      mark: this.markBefore(scopes[0]!, number),
    })
    this.keep({ operation: compact, journalled: undone })
  }

  private noteReplayedUndo({ madeAtMs, number, scopes }: ScopedOperation): void {
    const { undoneInReplay } = this
    const mark = this.markBefore(scopes[0]!, number)?.text ?? scopes[0]!
    const moves = { sinceMs: madeAtMs, untilMs: madeAtMs }
    undoneInReplay.set(mark, joined(undoneInReplay.get(mark) ?? moves, moves, scopes[0]))
    if (undoneInReplay.size < MAX_UNSURE) return
    this.undoneEarlier = bounded(this.replayedUndos())
    undoneInReplay.clear()
  }

  private find({ number, scopes }: ScopedOperation): Kept | undefined {
    for (const scope of scopes) {
      const kept = this.scopes.get(scope)?.operations.get(number)
      if (kept) return kept
    }
    return undefined
  }

  private keep(kept: Kept): void {
    const { number, scopes } = kept.operation
    this.next = Math.max(this.next, number + 1)
    for (const scope of scopes) {
      const followed = this.scopes.get(scope)
      // Operations are still journalled after all marks were given up, so that a replay gives them up as well.
      if (!followed || number < firstNumber(followed.marks)) continue
      this.retain(followed, kept)
      this.deposits?.add(scope, kept.operation)
      if (this.insertions && this.withholderOf(kept.operation) === scope)
        this.insertions.moved(scope, kept.operation)
      if (followed.changes > MAX_CHANGES_OF_SCOPE) this.giveUpOldest(scope)
      if (this.changes > MAX_SCOPED_CHANGES) this.giveUpOldest(this.largest())
    }
  }

  private retain(followed: Followed, kept: Kept): void {
    const { changes, number } = kept.operation
    followed.operations.set(number, kept)
    followed.changes += changes.length
    followed.oldestMs = Math.min(followed.oldestMs, kept.operation.madeAtMs)
    this.changes += changes.length
    for (const { item } of changes) {
      const hash = definitionHash(item)
      if (hash === undefined || followed.pinned?.has(item) || !this.definitions.has(hash)) continue
      followed.pinned ??= new Set()
      followed.pinned.add(item)
      this.definitions.added(item)
    }
  }

  /** Frees the operations of a scope that are no longer needed, and unpins the texts that only they named. */
  private prune(followed: Followed, isNeeded: (operation: ScopedOperation) => boolean): void {
    const { operations, pinned } = followed
    this.changes -= followed.changes
    followed.operations = new Map()
    followed.changes = 0
    followed.oldestMs = Number.POSITIVE_INFINITY
    followed.pinned = undefined
    for (const kept of operations.values()) if (isNeeded(kept.operation)) this.retain(followed, kept)
    for (const item of pinned ?? []) this.definitions.removed(item)
  }

  /** Gives up the oldest retained mark of a scope, and frees the operations that only this mark needed. */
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

/** The number of the first operation that some retained mark still needs. */
function firstNumber(marks: readonly Mark[]): number {
  return marks.find(({ isKept }) => isKept)?.at ?? Number.POSITIVE_INFINITY
}

function noteOf(kept: Kept, tallies: JournalNote['tallies']): JournalNote {
  // The amount is captured now, because a later undo has its own note.
  const { operation } = kept
  const { undone } = operation
  return {
    tallies,
    journalled: () => {
      kept.journalled = undone
      return encodeOperation(operation, undone)
    },
  }
}
