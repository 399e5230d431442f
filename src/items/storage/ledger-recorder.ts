import { InvalidArgumentError, SiloMeshError } from '../../base/model/errors.js'
import { canonicalItemKey } from '../../base/model/items/item-key.js'
import type { Environment } from '../../base/ports/environment.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { LedgerLine } from '../../durable/ledger/entry.js'
import type { Ledger } from '../../durable/ledger/ledger.js'
import type { Quantity } from '../../state/model/rights.js'
import type { ScopeOption } from '../checkpoints/scoped-writes.js'
import type { Move } from '../transfers/core/transfer-run.js'
import type { WithdrawalCase } from '../withdrawals/withdrawal.js'
import { countOf } from './amounts.js'
import type { BatchPlace, BatchWrite } from './batch.js'
import { MoveSums, type SummedMove } from './move-sums.js'

/** Who does something: part of the options of every write. */
export interface ByOption {
  /** Who, for the ledger: up to 128 characters like `player:steve`. */
  readonly by?: string
}

/** What a caller says of an operation. */
export interface Attribution {
  readonly by?: string | undefined
  readonly operationId?: string | undefined
  readonly scope?: ScopeOption['scope'] | undefined
}

/** What is to be written down of an operation on one item. */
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

/** Lines, and moves of transfers, whose group commit is under way; beyond it they are counted and not kept. */
export const MAX_LINES_UNDER_WAY = 65_536
/** Moves are added up; so often it is looked whether a sum is to be written down. */
const SUMS_EVERY_MS = 1_000
/** Provisional withdrawals of which it is remembered who made them. */
const MAX_ACTORS_REMEMBERED = 10_000

/**
 * Writes into the ledger what this server does. A line waits until the group commit that carries its operation is
 * durable (invariant G1), so what is written down has happened; after a crash the last ones may be missing, never
 * wrong.
 */
export class LedgerRecorder {
  private readonly underWay = new Map<WriteGroup, LedgerLine[]>()
  private readonly movesUnderWay = new Map<WriteGroup, Move[]>()
  private readonly sums: MoveSums
  private areSumsWatched = false
  private linesUnderWay = 0
  private readonly actors = new Map<string, string>()
  private lastGroup = 0

  constructor(
    private readonly ledger: Ledger,
    private readonly environment: Pick<Environment, 'clock' | 'scheduler'>,
  ) {
    this.sums = new MoveSums(this.nowUs())
  }

  made(operation: Operation, who: Attribution | undefined, group: WriteGroup, made?: Made): void {
    const withdrawalId = made?.kind === 'provisional' ? made.id : undefined
    if (withdrawalId !== undefined && who?.by !== undefined) this.remember(withdrawalId, who.by)
    const kind = operation.type === 'deposit' ? undefined : (made?.kind ?? 'backed')
    this.wait(group, this.line(operation, who, { outcome: 'durable', withdrawalId, kind }))
  }

  /** Several at once, all or none. */
  madeTogether(operations: readonly Operation[], who: Attribution | undefined, group: WriteGroup): void {
    const number = ++this.lastGroup
    for (const operation of operations) {
      const kind = operation.type === 'deposit' ? undefined : 'backed'
      this.wait(group, this.line(operation, who, { outcome: 'durable', kind, group: number }))
    }
  }

  /**
   * A running transfer has moved items. The first move of a kind of item is written down at once, and those that follow are
   * added up (`MoveSums`).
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
    group.durable.waitOut().then(
      () => {
        const nowUs = this.nowUs()
        for (const each of this.takeMoves(group)) this.writeMoves(this.sums.add(each, nowUs))
        this.watchSums()
      },
      () => this.ledger.miss('journal', 2 * this.takeMoves(group).length),
    )
  }

  /** Writes down all moves that are durable and were only added up so far. */
  writeSums(): void {
    this.writeMoves(this.sums.all())
  }

  /** Nothing has happened. What is no operation at all (a malformed item, amount, option) is not written down. */
  refused(operations: readonly Operation[], who: Attribution | undefined, error: unknown): void {
    if (!(error instanceof SiloMeshError) || error instanceof InvalidArgumentError) return
    const group = operations.length > 1 ? ++this.lastGroup : 0
    for (const operation of operations)
      this.ledger.record(this.line(operation, who, { outcome: 'refused', code: error.code, group }))
  }

  /** A provisional withdrawal has gone on; durable already. */
  settled({ id, storage, item, amount, state }: WithdrawalCase, world: string | undefined): void {
    if (state !== 'confirmed' && state !== 'compensated' && state !== 'kept' && state !== 'parked') return
    const by = this.actors.get(id)
    if (state !== 'parked') this.actors.delete(id)
    const operation = { type: 'settlement', storage, world, item, amount } as const
    this.ledger.record(
      this.line(operation, by === undefined ? undefined : { by }, { outcome: state, withdrawalId: id }),
    )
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

  /** Both sides of each, as one group; of a hand-over the side that this server did. */
  private writeMoves(moves: readonly SummedMove[]): void {
    for (const { amount, half, item, source, sourceWorld, target, targetWorld, transferId } of moves) {
      // Items in transit are added up over all transfers that send them there.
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
  ): LedgerLine {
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
    }
  }

  private wait(group: WriteGroup, line: LedgerLine): void {
    if (this.linesUnderWay >= MAX_LINES_UNDER_WAY) {
      this.ledger.miss('overload', 1)
      return
    }
    this.linesUnderWay += 1
    const lines = this.underWay.get(group)
    if (lines) {
      lines.push(line)
      return
    }
    this.underWay.set(group, [line])
    this.follow(group)
  }

  private follow(group: WriteGroup): void {
    group.durable.waitOut().then(
      () => {
        for (const line of this.take(group)) this.ledger.record(line)
      },
      () => this.ledger.miss('journal', this.take(group).length),
    )
  }

  private take(group: WriteGroup): readonly LedgerLine[] {
    const lines = this.underWay.get(group) ?? []
    this.underWay.delete(group)
    this.linesUnderWay -= lines.length
    return lines
  }

  private remember(withdrawalId: string, by: string): void {
    this.actors.set(withdrawalId, by)
    if (this.actors.size > MAX_ACTORS_REMEMBERED) this.actors.delete(this.actors.keys().next().value!)
  }
}

/** The operations of a batch, for the ledger. None when it is malformed: then it is refused as no operation at all. */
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
