import { InvalidArgumentError, SiloMeshError } from '../../base/model/errors.js'
import { canonicalItemKey } from '../../base/model/items/item-key.js'
import type { ItemNames } from '../../base/model/items/item-names.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { Environment } from '../../base/ports/environment.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import { scopeKeys } from '../../durable/checkpoints/scope.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { MovePlace } from '../../durable/ledger/core/move-place.js'
import type { LedgerLine, StoredLine } from '../../durable/ledger/entry.js'
import { packDefinition } from '../../durable/ledger/item-text.js'
import type { Ledger } from '../../durable/ledger/ledger.js'
import type { Quantity } from '../../state/model/rights.js'
import type { Definitions } from '../../state/partition/definitions.js'
import type { ScopeOption } from '../checkpoints/scoped-writes.js'
import type { Move } from '../transfers/core/transfer-run.js'
import type { WithdrawalCase } from '../withdrawals/withdrawal.js'
import { countOf } from './amounts.js'
import type { BatchPlace, BatchWrite } from './batch.js'
import { ContainerLines } from './container-lines.js'
import { DealRecorder } from './deal-recorder.js'
import { MoveSums, type SummedMove } from './move-sums.js'

/** Attributes a write to an actor. Every write accepts this option. */
export interface ByOption {
  /** The actor to record in the ledger: up to 128 characters, such as `player:steve`. */
  readonly by?: string
}

/** The options by which a caller identifies an operation and its actor. */
export interface Attribution {
  readonly by?: string | undefined
  readonly operationId?: string | undefined
  readonly scope?: ScopeOption['scope'] | undefined
  /** The operation that an undo reverses. */
  readonly undoes?: Pick<ScopedOperation, 'by' | 'madeAtMs' | 'number' | 'scopes'>
}

/** The ledger's view of an operation on one item. */
export interface Operation {
  readonly type: 'deposit' | 'withdraw'
  readonly storage: string
  readonly world: string | undefined
  readonly item: string
  readonly amount: Quantity
}

/** What the ledger records of a withdrawal that was made. */
export interface Made {
  readonly id: string
  readonly kind: 'backed' | 'provisional'
}

/** The most lines and transfer moves that may wait for their group commit. Any more are counted as missed. */
export const MAX_LINES_UNDER_WAY = 65_536
/** How often to check whether a sum of transfer moves is due for the ledger. */
const SUMS_EVERY_MS = 1_000

/**
 * Records this server's operations in the ledger. A line is held back until the group commit that carries its
 * operation is durable (invariant G1). After a crash the last lines may therefore be missing, but no line describes
 * an operation that did not happen.
 */
export class LedgerRecorder {
  /** The lines of attached containers that wait for a save. Undefined unless the node has `batchContainers`. */
  readonly containerLines: ContainerLines | undefined
  readonly deals: DealRecorder
  /**
   * The lines that wait until the journal holds their operations. Beyond `MAX_LINES_UNDER_WAY`, a gap says how many are
   * missing.
   */
  private readonly underWay = new Map<WriteGroup, LedgerLine[]>()
  /** The moves of transfers, by the group commit that carries them, until the journal holds it. */
  private readonly movesUnderWay = new Map<WriteGroup, Move[]>()
  /** By scope, who is moving items in it for an offline player. Each is removed when that move ends. */
  private readonly operators = new Map<string, string>()
  private readonly sums: MoveSums
  private areSumsWatched = false
  private linesUnderWay = 0
  private lastGroup = 0

  constructor(
    private readonly ledger: Ledger,
    private readonly checkpoints: Pick<CheckpointLog, 'markBefore' | 'nextNumber'>,
    private readonly definitions: Pick<Definitions, 'get'>,
    private readonly environment: Pick<Environment, 'clock' | 'scheduler'>,
    {
      batchContainers,
      names,
    }: { readonly batchContainers: boolean; readonly names: Pick<ItemNames, 'revision'> },
  ) {
    const write = (line: LedgerLine, group: WriteGroup) =>
      group.durable.reached ? ledger.record(line) : this.wait(group, line)
    this.containerLines = batchContainers
      ? new ContainerLines({ ledger, checkpoints, names, environment, write })
      : undefined
    this.deals = new DealRecorder(ledger, environment.clock, () => ++this.lastGroup)
    this.sums = new MoveSums(this.nowUs())
  }

  made(operation: Operation, who: Attribution | undefined, group: WriteGroup, made?: Made): void {
    const withdrawalId = made?.kind === 'provisional' ? made.id : undefined
    const kind = operation.type === 'deposit' ? undefined : (made?.kind ?? 'backed')
    this.record(group, this.line(operation, who, { outcome: 'durable', withdrawalId, kind }))
  }

  /** Records the operations of one atomic batch under a common group number. */
  madeTogether(operations: readonly Operation[], who: Attribution | undefined, group: WriteGroup): void {
    const number = ++this.lastGroup
    for (const operation of operations) {
      const kind = operation.type === 'deposit' ? undefined : 'backed'
      this.record(group, this.line(operation, who, { outcome: 'durable', kind, group: number }))
    }
  }

  /**
   * Records a move made by a transfer. The first move of each kind of item is recorded immediately, and later ones
   * are aggregated by `MoveSums`.
   */
  moved(move: Move, group: WriteGroup): void {
    if (this.linesUnderWay >= MAX_LINES_UNDER_WAY) {
      this.ledger.miss('overload', 2)
      return
    }
    this.linesUnderWay += 1
    const moves = this.movesUnderWay.get(group)
    if (moves) {
      moves.push(move)
      return
    }
    this.movesUnderWay.set(group, [move])
    group.durable.follow().then(
      () => {
        const nowUs = this.nowUs()
        for (const each of this.takeMoves(group)) this.writeMoves(this.sums.add(each, nowUs))
        this.watchSums()
      },
      () => this.ledger.miss('journal', 2 * this.takeMoves(group).length),
    )
  }

  /** Returns a function that waits for the lines of the operations so far, as `Ledger.beforeSave` does. Call that once they are journalled. */
  linesSoFar(): () => Promise<void> {
    const groups = [...this.underWay.keys()]
    return async () => {
      // A group hands its lines to the ledger a moment after the journal has synced it.
      for (const group of groups) if (this.underWay.has(group)) await group.durable.follow()
      await this.ledger.beforeSave()
    }
  }

  /** Flushes the durable moves that have only been aggregated so far. */
  writeSums(): void {
    this.writeMoves(this.sums.all())
  }

  /** Records a refused operation. Calls with a malformed item, amount or option are not recorded. */
  refused(operations: readonly Operation[], who: Attribution | undefined, error: unknown): void {
    if (!(error instanceof SiloMeshError) || error instanceof InvalidArgumentError) return
    const group = operations.length > 1 ? ++this.lastGroup : 0
    for (const operation of operations)
      this.ledger.record(this.line(operation, who, { outcome: 'refused', code: error.code, group }))
  }

  /** Records a state change of a provisional withdrawal. The change is already durable. */
  settled({ id, storage, item, amount, state, by, scope }: WithdrawalCase, world: string | undefined): void {
    if (state !== 'confirmed' && state !== 'compensated' && state !== 'kept' && state !== 'parked') return
    const operation = { type: 'settlement', storage, world, item, amount } as const
    this.ledger.record(this.line(operation, { by, scope }, { outcome: state, withdrawalId: id }))
  }

  /** Names an operator in the lines of a scope, until the result is disposed of. */
  onBehalfOf(scope: string, operator: string): Disposable {
    this.operators.set(scope, operator)
    return { [Symbol.dispose]: () => void this.operators.delete(scope) }
  }

  /** Records what a player's restore has changed in an inventory. Its save is stored already. */
  restored(changes: readonly Pick<LedgerLine, 'item' | 'amount'>[], who: Attribution): void {
    const group = ++this.lastGroup
    for (const { amount, item } of changes) {
      const type = amount > 0n ? 'deposit' : 'withdraw'
      const operation = {
        type,
        storage: '',
        world: undefined,
        item,
        amount: amount > 0n ? amount : -amount,
      } as const
      this.ledger.record(this.line(operation, who, { outcome: 'restored', group }))
    }
  }

  private takeMoves(group: WriteGroup): readonly Move[] {
    const moves = this.movesUnderWay.get(group) ?? []
    this.movesUnderWay.delete(group)
    this.linesUnderWay -= moves.length
    return moves
  }

  private watchSums(): void {
    if (this.areSumsWatched || this.sums.size === 0) return
    this.areSumsWatched = true
    this.environment.scheduler.after(SUMS_EVERY_MS, () => {
      this.areSumsWatched = false
      this.writeMoves(this.sums.due(this.nowUs()))
      this.watchSums()
    })
  }

  /** Records both sides of each move as one group. For a hand-over, it records only this server's side. */
  private writeMoves(moves: readonly SummedMove[]): void {
    for (const { amount, half, item, source, sourceWorld, target, targetWorld, transferId } of moves) {
      // Items in transit are summed across transfers, so their moves have no transfer id.
      const who = { by: transferId === '' ? 'transfer' : `transfer:${transferId}` }
      const group = half === undefined ? ++this.lastGroup : 0
      const taken = { type: 'withdraw', storage: source, world: sourceWorld, item, amount } as const
      const put = { type: 'deposit', storage: target, world: targetWorld, item, amount } as const
      if (half !== 'put')
        this.ledger.record(this.line(taken, who, { outcome: 'durable', kind: 'backed', group }))
      if (half !== 'taken') this.ledger.record(this.line(put, who, { outcome: 'durable', group }))
    }
  }

  private nowUs(): number {
    return Math.floor(this.environment.clock.monotonicMs() * 1_000)
  }

  private line(
    { type, storage, world, item, amount }: Omit<Operation, 'type'> & Pick<LedgerLine, 'type'>,
    who: Attribution | undefined,
    rest: Pick<LedgerLine, 'outcome'> & Partial<Pick<LedgerLine, 'withdrawalId' | 'kind' | 'group' | 'code'>>,
  ): StoredLine {
    const undoes = who?.undoes
    const scopes = undoes?.scopes ?? scopesOf(who)
    const marks = scopes && type !== 'settlement' ? this.marksBefore(scopes, undoes?.number) : undefined
    const place = scopes && marks && rest.outcome === 'durable' && this.placeOf(scopes[0]!, undoes?.number)
    const operator = scopes && !undoes ? this.operators.get(scopes[0]!) : undefined
    return {
      type,
      timeMs: this.environment.clock.wallMs(),
      storage,
      world,
      item,
      amount: BigInt(amount),
      by: who?.by,
      operationId: who?.operationId,
      withdrawalId: rest.withdrawalId,
      kind: rest.kind,
      group: rest.group ?? 0,
      outcome: rest.outcome,
      code: rest.code,
      ...(operator && { operator }),
      ...(undoes && { undoes: { by: undoes.by, timeMs: undoes.madeAtMs } }),
      ...(scopes && { scopes }),
      ...(marks && { marks }),
      ...(place && { place }),
    }
  }

  /** A line is made in the turn of its operation, which is therefore the latest in the undo log. */
  private placeOf(scope: string, operation = this.checkpoints.nextNumber - 1): MovePlace | undefined {
    const saved = this.checkpoints.markBefore(scope, operation)?.saveNumber
    return saved && { line: saved.line, session: saved.number, operation }
  }

  private marksBefore(scopes: readonly string[], number: number | undefined): string[] | undefined {
    const marks: string[] = []
    for (const scope of scopes) {
      const mark = this.checkpoints.markBefore(scope, number)
      if (mark) marks.push(mark.text)
    }
    return marks.length > 0 ? marks : undefined
  }

  private withDefinition(line: LedgerLine): StoredLine {
    const hash = line.type === 'withdraw' ? definitionHash(line.item) : undefined
    const definition = hash === undefined ? undefined : this.definitions.get(hash)
    return definition ? { ...line, definition: packDefinition(definition) } : line
  }

  private record(group: WriteGroup, line: LedgerLine): void {
    if (!this.containerLines?.holds(line, group)) this.wait(group, line)
  }

  private wait(group: WriteGroup, line: LedgerLine): void {
    if (this.linesUnderWay >= MAX_LINES_UNDER_WAY) {
      this.ledger.miss('overload', 1, [line])
      return
    }
    this.linesUnderWay += 1
    const lines = this.underWay.get(group)
    if (lines) {
      lines.push(this.withDefinition(line))
      return
    }
    this.underWay.set(group, [this.withDefinition(line)])
    this.follow(group)
  }

  private follow(group: WriteGroup): void {
    group.durable.follow().then(
      () => {
        for (const line of this.take(group)) this.ledger.record(line)
      },
      () => {
        const lines = this.take(group)
        this.ledger.miss('journal', lines.length, lines)
      },
    )
  }

  private take(group: WriteGroup): readonly LedgerLine[] {
    const lines = this.underWay.get(group) ?? []
    this.underWay.delete(group)
    this.linesUnderWay -= lines.length
    return lines
  }
}

/** An operation may have been refused before its scope was checked. */
function scopesOf(who: Attribution | undefined): readonly string[] | undefined {
  if (who?.scope === undefined) return undefined
  try {
    return scopeKeys(who.scope)
  } catch (error) {
    if (error instanceof InvalidArgumentError) return undefined
    throw error
  }
}

/** Returns the ledger operations of a batch, or none for a malformed batch, which is not recorded. */
export function operationsOf(at: BatchPlace, writes: readonly BatchWrite[]): Operation[] {
  try {
    return writes.map(({ item, deposit, withdraw, storage = at.storage }) => {
      const type = deposit === undefined ? 'withdraw' : 'deposit'
      const amount = countOf(at, item, (deposit ?? withdraw)!)
      const key = at.entries.presentKey(storage, canonicalItemKey(item, at.itemNamespace))
      return { type, storage, world: at.world, item: key, amount }
    })
  } catch {
    return []
  }
}
