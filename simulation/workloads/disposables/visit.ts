import { ConflictError, SaveCallbackError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { scopeKey } from '../../../src/durable/checkpoints/scope.js'
import type { StopReport } from '../../../src/node/lifecycle/shut-down.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { SaveReconciliation } from '../../../src/saves/core/save-correction.js'
import { unwrapState } from '../../../src/saves/core/save-envelope.js'
import { type ItemCounts, plainInventory } from '../../../src/saves/inventory/plain-inventory.js'
import type { NewSave, StoredSave } from '../../../src/saves/save-options.js'
import type { SaveSession } from '../../../src/saves/session/save-session.js'
import { PODS_A_ROUND } from '../../run/for-disposables.js'
import type { Place } from '../../run/options.js'
import type { Run } from '../../run/run.js'
import type { Host } from '../ageing/operator.js'
import { attempt, pauseOf } from '../attempt.js'
import { hasCode } from '../counters.js'
import { type LastingDisks, type Seen, seenBy } from './lasting-disks.js'

const MOST_PAUSE_MS = 500
const MOST_STORE_MS = 30
/** A failed write is repeated twice a second, so about half of the saves land during an outage. */
const LANDING_SHARE = 0.1
const REFUSALS = new Set([
  'ABORTED',
  'CONFLICT',
  'NO_LASTING_SERVER',
  'NOT_RUNNING',
  'OVERLOADED',
  'SAVE_CALLBACK_FAILED',
  'SAVE_OVERDUE',
  'SAVE_OWNER_UNAVAILABLE',
  'SAVE_WRITE_STALLED',
  'SCOPE_CLOSED',
  'SERVER_RETIRED',
])

interface Belongings {
  readonly items: ItemCounts
  /** Together they tell the store which snapshot it is given. */
  readonly visit: number
  readonly moves: number
}

export interface Player {
  readonly name: string
  /** Each item exists once, so that no miscount hides another. */
  readonly kit: ItemCounts
  stored: StoredSave<Belongings> | undefined
}

/** A move of one item. Until an unsaved one is undone or corrected, an insertion counts its item twice, and a take not at all. */
export interface Move {
  readonly item: string
  surplus: number
}

/** What the visits of a run share. */
export interface Market {
  readonly run: Run
  readonly disks: LastingDisks
  readonly visits: Visit[]
  /** Whether the writes of disposable servers fail. Some of them land all the same. */
  isStoreAway: boolean
}

export function contentsOf(player: string, envelope: unknown) {
  const { debts, state: belongings } = unwrapState(envelope, scopeKey({ player }))
  return { ...(belongings as Belongings), debts }
}

/** One login, in which the player puts items into the stalls, and takes what others have put there. */
export class Visit {
  /** Whether the last save is stored. */
  hasLeft = false
  private readonly number: number
  private readonly generation: number
  private readonly items: ItemCounts
  private readonly moves: Move[] = []
  private endedMoves = 0
  private savedMoves = 0
  /** How many moves the latest snapshot has that the store was given. */
  private sentMoves = 0
  /** Set once the server has stopped in good order: whether it has named this player as one with moves that it could not undo. */
  private isNamed: boolean | undefined
  /** What the server had seen at the first snapshot after each number of moves. */
  private readonly seen = new Map<number, Seen>()
  private isOver: boolean

  constructor(
    private readonly market: Market,
    private readonly player: Player,
    readonly server: Host,
    private readonly random: SeededRandom,
    private isLeaving = false,
  ) {
    this.number = market.visits.push(this)
    this.generation = server.generation
    this.items = { ...player.kit }
    this.isOver = server.node === undefined
    const end = () => {
      this.isOver = true
    }
    attempt(market.run, server, `${player.name} plays`, (node) => this.stay(node).finally(end), REFUSALS)
  }

  get isActive(): boolean {
    return !this.isOver && this.server.generation === this.generation && this.server.node !== undefined
  }

  get isOnDisposable(): boolean {
    return !this.market.run.members.includes(this.server)
  }

  /** The moves that may need a correction. Of those that no store has got, an undo can fail only for an insertion. */
  private get unsaved(): readonly Move[] {
    const { isNamed, moves, savedMoves, sentMoves } = this
    if (isNamed === false) return []
    return moves.filter(
      ({ surplus }, index) =>
        index >= savedMoves && (isNamed === undefined || index < sentMoves || surplus > 0),
    )
  }

  serverStopped({ notUndone = [] }: StopReport): void {
    if (this.server.generation !== this.generation) return
    this.isNamed = notUndone.some((scope) => scopeKey(scope) === scopeKey({ player: this.player.name }))
  }

  leave(): void {
    this.isLeaving = true
  }

  private async stay(node: MeshNode): Promise<void> {
    const session = await this.open(node)
    while (!this.isLeaving && !session.signal.aborted) {
      await this.move(node, session)
      await pauseOf(node, this.random.uniform() * MOST_PAUSE_MS)
    }
    await session.close()
    this.hasLeft = session.awaitedServers.length === 0
  }

  private open(node: MeshNode): Promise<SaveSession> {
    const { player } = this
    const plain = plainInventory(this.items)
    const travel = () => pauseOf(node, this.random.uniform() * MOST_STORE_MS)
    return node.saves.open<Belongings>(
      { player: player.name },
      {
        comparesAndSwaps: true,
        read: () => travel().then(() => player.stored),
        write: async (save, { replaces }) => {
          const moves = save.mark === replaces ? 0 : this.check(save)
          this.sentMoves = Math.max(this.sentMoves, moves)
          await travel()
          const fails = this.market.isStoreAway && this.isOnDisposable
          if (fails && !this.random.chance(LANDING_SHARE)) throw new SaveCallbackError('the store is away')
          if ((player.stored?.mark ?? null) !== replaces) throw new ConflictError('the save was replaced')
          player.stored = save
          this.savedMoves = Math.max(this.savedMoves, moves)
          if (fails) throw new SaveCallbackError('the answer of the store is lost')
        },
        inventory: plain.inventory,
        snapshot: () => {
          const moves = this.endedMoves
          if (this.isOnDisposable && !this.seen.has(moves)) this.seen.set(moves, seenBy(node))
          return { items: plain.snapshot(), visit: this.number, moves }
        },
        apply: (saved) => plain.apply(saved?.items),
        autosaveMs: 1_000,
        takeOverAfterMs: 300,
        takeOverSilentAfterMs: 2_000,
        timeoutMs: 3_000,
        onReconciled: (report) => this.checkCorrections(report),
      },
    )
  }

  /** A server that stops in good order undoes what it can, so that the storages need not wait for the player's return. */
  private checkCorrections({ corrections, serverId }: SaveReconciliation): void {
    const { run, visits } = this.market
    const there = visits.filter(({ player, server }) => player === this.player && server.name === serverId)
    if (!there.some(({ isOnDisposable }) => isOnDisposable)) return
    const unsaved = there.flatMap((visit) => visit.unsaved)
    for (const { amount, text } of corrections)
      if (!unsaved.some(({ item, surplus }) => item === text && surplus === -Math.sign(Number(amount))))
        run.fail(
          'F12',
          `${serverId} has left a move of ${text} that it could have undone`,
          this.server.number,
        )
  }

  private async move(node: MeshNode, session: SaveSession): Promise<void> {
    const { random } = this
    const stall = random.pick(this.stalls())
    const inserts = random.chance(0.5)
    const choice = inserts
      ? Object.keys(this.items)
      : [...this.market.run.storage(node, stall).visibleItems()].map(({ item }) => item)
    if (choice.length === 0) return
    const move = { item: random.pick(choice), surplus: inserts ? 1 : -1 }
    this.moves.push(move)
    try {
      const storage = session.storage(stall.storage, { world: stall.world })
      const receipt = inserts
        ? storage.insert(move.item, 1)
        : await storage.take(move.item, 1, { timeoutMs: 500 })
      move.surplus *= Number(receipt.amount)
    } catch (error) {
      if (!hasCode(error, REFUSALS)) throw error
      // A take that the end of its session has interrupted may have been made.
      if (inserts || !session.signal.aborted) move.surplus = 0
    }
    this.endedMoves += 1
  }

  /** One disposable server of each round only reads the world, and must still wait for the others' writes there. */
  private stalls(): Place[] {
    const { number } = this.server
    const { run } = this.market
    const onlyReads = this.isOnDisposable && number % PODS_A_ROUND === 0
    return run.places.filter((place) => run.hosts(number, place) && !(onlyReads && place.world !== undefined))
  }

  /** Returns how many of this visit's moves the save contains. */
  private check({ state }: NewSave<Belongings>): number {
    const { market, player, server } = this
    const { moves, visit } = contentsOf(player.name, state)
    // The claim of a take-over writes the former session's state again.
    if (visit !== this.number) return 0
    if (!this.isOnDisposable) return moves
    market.run.checked('F12')
    if (!market.disks.holds(this.seen.get(moves)!))
      market.run.fail(
        'F12',
        `${server.name} saves ${player.name}, though no lasting server holds all that it had seen`,
        server.number,
      )
    return moves
  }
}
