import type { Unsettled } from '../../../audit/core/unsettled.js'
import { ConflictError } from '../../../base/model/errors.js'
import type { ItemHistory } from '../../../base/model/items/item-history.js'
import { idOfKey } from '../../../base/model/items/item-names.js'
import { Reversals } from '../../../durable/ledger/core/reversals.js'
import { isWithin, type Positions, type RunRanges, UNNAMED_RUN } from '../../../durable/ledger/core/spans.js'
import { finderOf, type UnsureMoves } from '../../../durable/ledger/core/unsure.js'
import { passes, playerOf, ROLLBACK_BY, type StoredLine } from '../../../durable/ledger/entry.js'
import { addRow, isInPiece, Piece, type Row } from './piece.js'
import { placeKey, type Restore, type RestoreNotice, Restores, restoreOf } from './restores.js'
import { Trades } from './trades.js'

export { ROLLBACK_BY }

/** The operations that a rollback reverses. Names match as in a search of the ledger. */
export interface Selection {
  readonly by?: string | undefined
  readonly storage?: string | undefined
  /** See `LedgerFilter.world`. */
  readonly world?: string | undefined
  readonly item?: string | undefined
  readonly loose: boolean
  readonly sinceMs: number
  /** Exclusive. */
  readonly untilMs: number
}

/** The part of one server's ledger that a plan has read. */
export interface Cover {
  readonly serverId: string
  /** By that server's clock, so that nothing which it does later can fall into the plan's range. */
  readonly untilMs: number
  /** What the plan has left to a later one. */
  readonly skipped: readonly Unsettled[]
  /** What it has left out, because a save may have undone it without a line. */
  readonly unsure?: readonly UnsureMoves[]
  /** The duplicate deposits that the mesh had taken back, and whose amounts the plan has allowed for. */
  readonly takenBack?: readonly string[]
  /** The runs of which it has read lines. Earlier versions omit them, and read no copies. */
  readonly runs?: readonly (readonly [run: string, ranges: readonly Positions[]])[]
  /** Set if it has read only copies, and no ledger of a member. */
  readonly isCopyOnly?: boolean
}

/** A plan accounts for the lines that its selection matches within its covers, unless it yields them to another. */
export interface Reach {
  readonly id: string
  readonly selection: Selection
  readonly covers: readonly Cover[]
  /** The plans that stood when this one was made and had some of its lines. Those lines are free once they are undone. */
  readonly yieldsTo?: readonly string[]
  /** For a selection by item: the ids in the lines that it matched, which depended on the renames of that time. */
  readonly itemIds?: readonly string[]
  /** See `ItemHistory.asOfMs`. The plan's item keys are those of that time. */
  readonly namesAsOfMs?: number
  /** The players' restores that had already reversed some of its lines. Those lines are free once a player's restore is rolled back. */
  readonly restores?: readonly Restore[]
  /** See `Piece.endsBefore`. */
  readonly endsBefore?: string
  /** Whether its loose actor has also matched the players among the scopes of lines. Earlier versions did not do so. */
  readonly matchesScopes?: boolean
}

/** A recorded plan, and how much of its effect remains. */
export interface EarlierPlan extends Reach {
  readonly effect: 'standing' | 'partly-undone' | 'undone'
}

export interface SkippedRow extends Row {
  readonly serverId: string
  readonly reason: Unsettled['reason']
}

/** A paired undo has the time of its operation, but it names the item as of the time at which it was written. */
type PairedLine = StoredLine & { readonly writtenMs?: number }

/** Takes the lines of one server's ledger. */
export interface LedgerIntake {
  /** Takes the lines from the newest to the oldest, so that a compensation precedes its withdrawal. */
  add(line: StoredLine): void
  /** The undos, which are passed to `addUndo` once all lines were added. */
  undos(): Iterable<StoredLine>
  addUndo(line: StoredLine): void
  cover(): Cover
  /** The times whose lines, of any item and storage, are passed to `addNeighbour` at the end, if any are needed. */
  tradeRange(): Trades['range']
  addNeighbour(line: StoredLine): void
}

/**
 * Turns ledger lines into the changes that reverse them. Every line counts in at most one standing plan, so plans that
 * overlap never reverse an operation twice.
 */
export class Planner {
  /** The actors whose lines count, which a loose name may make several. */
  readonly actors = new Set<string>()
  /** Whether the selection has matched any operation. */
  hasMatched = false
  /** The sides of trades that stay although the plan reverses the other side. A piece's worth of them is listed. */
  readonly halves = new Piece()
  /** The changes that it does not make, since a save may have made them. See `UnsureMoves`. A piece's worth is listed. */
  readonly unsure = new Piece()
  /** What the plan leaves out. */
  private readonly skipped = new Map<string, SkippedRow>()
  /** See `Reach.yieldsTo`. */
  private readonly yieldsTo = new Set<string>()
  /** See `Reach.itemIds`. */
  private readonly itemIds = new Set<string>()
  private readonly restores = new Restores()
  /** See `Reach.restores`. */
  private readonly restoresMet = new Set<Restore>()

  constructor(
    private readonly selection: Selection,
    private readonly earlier: readonly EarlierPlan[],
    readonly history: ItemHistory,
    private readonly piece = new Piece(),
    /** If given, it gets the net amount of each item that something else has given back for the selected operations. */
    private readonly givenBack?: Map<string, bigint>,
  ) {}

  /**
   * Takes the lines of `restore-storage` of one server, before any ledger is begun. `unfed` are those on which the plan
   * may not act, so they stand even if it selects them.
   */
  addRestores(serverId: string, fed: readonly StoredLine[], unfed: readonly StoredLine[]): void {
    const { history, selection } = this
    const own = new CoveredLines(selection, { serverId, untilMs: selection.untilMs, skipped: [] }, history)
    const earlier = new EarlierLines(this.earlier, serverId, history)
    const left = fed.filter((written) => !own.selects(asOriginal(written, history)))
    for (const written of [...left, ...unfed]) {
      const line = asOriginal(written, history)
      const restore = restoreOf(line)
      // A player's restore that is rolled back brings back the operations which it had reversed.
      if (restore && !earlier.ownerOf(line, written)) this.restores.add(restore)
    }
  }

  /** See `Restores.addUnread`. The intake of a ledger then throws for an operation that such a restore may have reversed. */
  addUnreadRestores(notices: readonly RestoreNotice[]): void {
    this.restores.addUnread(notices)
  }

  /**
   * Begins one server's ledger. `takenBack` holds the lines that have reversed its duplicate deposits.
   * The intake throws a ConflictError for a line whose rollback is partly undone, since no plan could tell what remains of it.
   */
  server(offered: Cover, takenBack: readonly StoredLine[]): LedgerIntake {
    const { history } = this
    const { serverId } = offered
    const own = new CoveredLines(this.selection, offered, history)
    const earlier = new EarlierLines(this.earlier, serverId, history)
    const reversals = new Reversals<PairedLine>()
    const compensated = new Set<string | undefined>()
    const duplicates = new Map(takenBack.map((line) => [operationKey(line), line.amount]))
    const allowedFor = new Set<string>()
    const skipped = new Set<Unsettled>()
    const unsure = new Set<UnsureMoves>()
    const trades = new Trades()
    // All lines of a batch have one actor, so only an item or a storage can divide it.
    const dividesTrades = (this.selection.item ?? this.selection.storage) !== undefined
    const count = (written: StoredLine) => {
      if (written.outcome !== 'durable' || written.by?.startsWith(ROLLBACK_BY)) return
      if (written.kind === 'provisional' && compensated.delete(written.withdrawalId)) return
      if (written.by === 'duplicate' && duplicates.has(operationKey(written))) return
      const line = asOriginal(written, history)
      if (!own.selects(line)) return
      this.hasMatched = true
      if (this.selection.item !== undefined)
        this.itemIds.add(idOfKey(history.throughEnded(written.item, namedAtMs(written), history.asOfMs)))
      const owner = earlier.ownerOf(line, written)
      if (owner) this.yieldTo(owner)
      const restore = owner ? undefined : this.restores.covering(line, line.timeMs)
      if (owner || restore) this.noteGivenBack(line)
      if (restore) {
        this.restoresMet.add(restore)
        return
      }
      // The mesh may take a duplicate back after its rollback, and this plan then returns what was taken twice.
      const key = operationKey(line)
      const isDue = line.type === 'deposit' && !allowedFor.has(key) && !earlier.allowedFor.has(key)
      const allowance = isDue ? duplicates.get(key) : undefined
      if (owner && allowance === undefined) return
      const { storage, world, item, amount, timeMs: sinceMs } = line
      const reversal = line.type === 'withdraw' ? amount : -amount
      const change = (owner ? 0n : reversal) + (allowance ?? 0n)
      const row = { storage, world, item, change, sinceMs }
      const unsettled = own.unsettled(line)
      const moves = owner ? undefined : own.unsure(line)
      if (unsettled) {
        const { reason } = unsettled
        skipped.add(unsettled)
        addRow(this.skipped, `${serverId}\n${reason}\n${placeKey(row)}`, { ...row, serverId, reason })
      } else if (moves) {
        unsure.add(moves)
        this.unsure.add(row)
        if (line.type === (written.undoes ? 'deposit' : 'withdraw')) this.noteGivenBack(line)
      } else {
        this.piece.add(row)
        if (dividesTrades && !written.undoes) trades.add(line)
        if (allowance !== undefined) allowedFor.add(key)
        this.noteActor(line)
      }
    }
    return {
      add: (written) => {
        if (written.outcome === 'compensated') compensated.add(written.withdrawalId)
        if (!reversals.holds(written.undoes ? { ...written, writtenMs: written.timeMs } : written))
          count(written)
      },
      undos: () => reversals.paired(),
      addUndo: count,
      tradeRange: () => trades.range,
      addNeighbour: (written) => {
        if (written.outcome !== 'durable' || written.undoes) return
        const line = asOriginal(written, history)
        if (own.selects(line) || earlier.ownerOf(line, written)) return
        if (!trades.oppositesOf(line).some((place) => this.piece.isChanged(place))) return
        const { storage, world, item, amount, timeMs: sinceMs } = line
        this.halves.add({ storage, world, item, sinceMs, change: line.type === 'deposit' ? amount : -amount })
      },
      cover: () => ({ ...offered, skipped: [...skipped], unsure: [...unsure], takenBack: [...allowedFor] }),
    }
  }

  /** What a later plan needs, besides the selection and the covers, to tell which lines this one accounts for. */
  bounds() {
    const { history, itemIds, piece, restoresMet, selection, yieldsTo } = this
    return {
      yieldsTo: [...yieldsTo],
      namesAsOfMs: history.asOfMs,
      matchesScopes: true,
      restores: [...restoresMet],
      ...(piece.endsBefore !== undefined && { endsBefore: piece.endsBefore }),
      ...(selection.item !== undefined && { itemIds: [...itemIds] }),
    }
  }

  changes(): Row[] {
    return this.piece.changes()
  }

  skippedChanges(): SkippedRow[] {
    return [...this.skipped.values()]
  }

  private noteGivenBack({ amount, item, type }: StoredLine): void {
    this.givenBack?.set(item, (this.givenBack.get(item) ?? 0n) + (type === 'withdraw' ? amount : -amount))
  }

  private noteActor(line: StoredLine): void {
    const { by, loose } = this.selection
    if (by === undefined) return
    const isNamed = passes(withoutScopes(line), { by, loose })
    const actor = isNamed ? line.by : playerOf(line)
    if (actor !== undefined) this.actors.add(actor)
  }

  private yieldTo({ effect, id }: EarlierPlan): void {
    if (effect === 'partly-undone')
      throw new ConflictError(
        `some of these operations belong to rollback ${id}, whose undo is not complete: finish it with \`silo-mesh rollback --resume ${id}\`, or select other operations`,
      )
    this.yieldsTo.add(id)
  }
}

/** Decides which recorded plan accounts for a line of one server. */
class EarlierLines {
  /** The duplicates that a plan in effect has allowed for. */
  readonly allowedFor = new Set<string>()
  private readonly plans: { readonly plan: EarlierPlan; readonly lines: CoveredLines }[] = []

  constructor(
    plans: readonly EarlierPlan[],
    serverId: string,
    private readonly history: ItemHistory,
  ) {
    for (const plan of plans) {
      const cover = plan.covers.find((each) => each.serverId === serverId)
      if (!cover) continue
      const selection = plan.itemIds ? { ...plan.selection, item: undefined } : plan.selection
      this.plans.push({ plan, lines: new CoveredLines(selection, cover, history, plan) })
      if (plan.effect === 'undone') continue
      for (const key of cover.takenBack ?? [])
        if (isInPiece(storageOfOperation(key), plan.endsBefore)) this.allowedFor.add(key)
    }
  }

  /** Returns the plan that has reversed the line and is still in effect. `written` is the line as the ledger has it. */
  ownerOf(line: StoredLine, written: StoredLine): EarlierPlan | undefined {
    const keyFor = ({ namesAsOfMs = 0 }: Reach) =>
      this.history.throughEnded(written.item, namedAtMs(written), namesAsOfMs)
    const matching = this.plans
      .filter(({ plan }) => isInPiece(line.storage, plan.endsBefore))
      .filter(
        ({ lines, plan }) => lines.includes(line) && selectedItem(plan, { ...line, item: keyFor(plan) }),
      )
      .map(({ plan }) => plan)
    if (matching.length === 0) return undefined
    const answers = new Map<EarlierPlan, boolean>()
    const reversed = (plan: EarlierPlan): boolean => {
      const isYielded = (other: EarlierPlan) => plan.yieldsTo?.includes(other.id) && reversed(other)
      if (!answers.has(plan)) answers.set(plan, !matching.some(isYielded))
      return answers.get(plan)!
    }
    const owners = matching.filter((plan) => plan.effect !== 'undone' && reversed(plan))
    return owners.find(({ effect }) => effect === 'standing') ?? owners[0]
  }
}

/** Whether a plan matched the item of a line when it was made. A rename changes an item's id and keeps its data. */
function selectedItem({ itemIds, selection: { item, loose } }: Reach, line: StoredLine): boolean {
  if (item === undefined || itemIds === undefined) return true
  const id = idOfKey(line.item)
  if (!itemIds.includes(id)) return false
  return passes({ ...line, item: idOfKey(item) + line.item.slice(id.length) }, { item, loose })
}

/** Decides which lines of one server a plan accounts for. */
class CoveredLines {
  readonly unsure: ReturnType<typeof finderOf>
  private readonly filter: Selection
  private readonly matchesScopes: boolean
  private readonly runs: RunRanges | undefined
  private readonly isCopyOnly: boolean
  /** The earliest unsettled operation of each actor or id that one plan has skipped. */
  private readonly skipped = new Map<string, Unsettled>()
  private readonly restores = new Restores()

  constructor(
    selection: Selection,
    { isCopyOnly = false, runs, skipped, unsure = [], untilMs }: Cover,
    history: ItemHistory,
    reach: Pick<Reach, 'matchesScopes' | 'namesAsOfMs' | 'restores'> = { matchesScopes: true },
  ) {
    const { matchesScopes = false, namesAsOfMs, restores = [] } = reach
    this.matchesScopes = matchesScopes
    this.unsure = finderOf(unsure)
    this.runs = runs && new Map(runs)
    this.isCopyOnly = isCopyOnly
    const presentKey = (item: string) => history.present(item, namesAsOfMs)
    for (const restore of restores) this.restores.add({ ...restore, item: presentKey(restore.item) })
    this.filter = { ...selection, untilMs, item: selection.item && presentKey(selection.item) }
    for (const each of skipped) {
      const key = each.operationId ? operationKey(each) : actorKey({ ...each, item: presentKey(each.item) })
      if (each.sinceMs < (this.skipped.get(key)?.sinceMs ?? Number.POSITIVE_INFINITY))
        this.skipped.set(key, each)
    }
  }

  selects(line: StoredLine): boolean {
    return passes(this.matchesScopes ? line : withoutScopes(line), this.filter)
  }

  /** Lines do not say which save they belong to, so an actor's later lines at the same place wait as well. */
  unsettled(line: StoredLine): Unsettled | undefined {
    if (this.skipped.size === 0) return undefined
    return [this.skipped.get(actorKey(line)), this.skipped.get(operationKey(line))].find(
      (each) => each && each.sinceMs <= line.timeMs,
    )
  }

  includes(line: StoredLine): boolean {
    if (!this.selects(line) || !this.hasRead(line)) return false
    return !this.unsettled(line) && !this.unsure(line) && !this.restores.covering(line, line.timeMs)
  }

  /** A name and a time do not tell, because the name may have had another server, whose copy was not available. */
  private hasRead({ origin }: StoredLine): boolean {
    const { isCopyOnly, runs } = this
    if (!runs) return true
    if (!origin) return !isCopyOnly
    const isAmong = (run: string) => isWithin({ ...origin, run }, runs)
    // Where either side lacks the run, the position decides. This guess would rather leave a line out than reverse it twice.
    if (origin.run === UNNAMED_RUN) return !isCopyOnly || [...runs.keys()].some(isAmong)
    // The ranges of a ledger's runs do not count the lines of machines.
    return (origin.isOwn && !isCopyOnly ? runs.has(origin.run) : isAmong(origin.run)) || isAmong(UNNAMED_RUN)
  }
}

function withoutScopes({ scopes: _, ...line }: StoredLine): StoredLine {
  return line
}

/** An undo takes the actor of its operation, as it has its time, so the two are selected together and cancel out. */
function asOriginal({ undoes, ...line }: StoredLine, history: ItemHistory): StoredLine {
  return { ...line, by: (undoes ?? line).by, item: history.present(line.item, namedAtMs(line)) }
}

function namedAtMs({ timeMs, writtenMs = timeMs }: PairedLine): number {
  return writtenMs
}

/** Takes come first, so that a move is never in both of its storages at once. */
export function compareRows(left: Row, right: Row): number {
  const order = (one = '', other = '') => (one < other ? -1 : one > other ? 1 : 0)
  const byKind = Number(left.change > 0n) - Number(right.change > 0n)
  return (
    byKind ||
    order(left.world, right.world) ||
    order(left.storage, right.storage) ||
    order(left.item, right.item)
  )
}

function actorKey(place: Pick<StoredLine, 'storage' | 'world' | 'item' | 'by'>): string {
  return `actor\n${place.by ?? ''}\n${placeKey(place)}`
}

function operationKey(place: Pick<StoredLine, 'storage' | 'world' | 'operationId'>): string {
  return `id\n${place.world ?? ''}\n${place.storage}\n${place.operationId ?? ''}`
}

function storageOfOperation(key: string): string {
  return key.split('\n')[2]!
}
