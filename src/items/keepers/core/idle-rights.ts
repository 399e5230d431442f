import type { ReplicaId } from '../../../base/model/identity.js'
import { MAX_BATCH_CHANGES } from '../../../state/model/limits.js'
import { subtractQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import { despiteDamage } from '../../../state/packed/damage.js'
import { READING_COST, WAKING_COST } from '../../../state/packed/limits.js'
import { withOwnRights } from '../../../state/partition/dormant/scans.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isStorage, type Namespace } from '../../../state/table/namespace.js'
import { keeperOf } from './keeper-of.js'
import { Play, type Player } from './play.js'

/** The work of each of the two scans in one tick, counted in entries looked at. */
const WORK_PER_TICK = 2_048
/** Rights are idle once their amount has not changed for `idleMs`. */
const USUAL_SWEEP = { idleMs: 2_000, work: WORK_PER_TICK }
/** Where withdrawals spread over very many items, a short pause of one says little, and the game needs the time. */
const LOADED_SWEEP = { idleMs: 30_000, work: WORK_PER_TICK / 8 }
const LOADED_FROM_ITEMS = 1_024
/** A keeper gets idle rights once it has been reachable for this long, so one that flaps gets none. */
const STEADY_MS = 3_000
/** How long the rights of a preloaded storage stay although nobody uses them. */
const PRELOADED_MS = 30_000
/** The least time from the end of one pass over the dormant storages to the next. */
export const PASS_PAUSE_MS = 60_000
/** What a grant counts as. Every server has to merge it, so this keeps the pass to 64 grants in a tick. */
const GRANT_COST = 32
/** The sweep makes only 16, because rights to a storage in use may soon be borrowed back. */
const CANDIDATE_COST = 128
/** A server that takes this many kinds of item from a storage is likely to want any other kind next. */
const BUSY_KINDS = 3
/** A large storage is judged by its first kinds, so that a look at it stays cheap. */
const SAMPLED_KINDS = 64

/** The most kinds of item that one preload fetches. */
export const PRELOADED_KINDS = MAX_BATCH_CHANGES

export interface IdleRightsPorts {
  /** The other keepers that can be given rights now. */
  keepers(): readonly ReplicaId[]
  /** Whether the keeper acknowledges writes right now. If that is unknown, a later call knows it. */
  acknowledges(keeper: ReplicaId): boolean
  isKeeper(): boolean
  mayGrant(): boolean
  /** This server's rights, without those that an undo may need. */
  spare(entry: EntryRow): Quantity
  /** The reserve or the cushion that this server wants to have at hand. */
  inDemand(entry: EntryRow): Quantity
  forgetDemand(entry: EntryRow): void
  /** How many items this server has recently taken or asked for. */
  activeItems(): number
  grant(entry: EntryRow, keeper: ReplicaId, amount: Quantity): void
}

/** An item that had a surplus. It is named by its key, because its row may be freed before the second look. */
interface Candidate {
  readonly storage: Namespace
  readonly item: string
  readonly rights: Quantity
  readonly seenMs: number
}

/**
 * Moves the idle rights of one partition to the keepers, in three ways: a sweep over the storages in use, a last grant
 * before a storage falls asleep, and a slow pass over those that fell asleep with rights. It is pure, and none of its
 * state has to survive a crash.
 */
export class IdleRights {
  /** Since when each reachable keeper has been so. Every tick replaces it. */
  private reachableSinceMs = new Map<ReplicaId, number>()
  /** The keepers among which storages are divided, which may include this server. Every tick replaces them. */
  private keepers: readonly ReplicaId[] = []
  /** Oldest first. A tick adds at most 16, and each is removed within half a minute. */
  private readonly candidates: Candidate[] = []
  /** An entry goes with its storage's rows. */
  private readonly preloadedUntilMs = new WeakMap<Namespace, number>()
  /** How many preloads with a signal each storage has, by its name. An entry goes with the last of them. */
  private readonly inUse = new Map<string, number>()
  /** An entry goes when the sweep finds it over, or with its storage's rows. */
  private readonly plays = new WeakMap<Namespace, Play>()
  private sweep: Iterator<number> | undefined
  private pass: Iterator<number> | undefined
  private nextSweepMs = 0
  private nextPassMs = 0
  /**
   * How many cells had joined dormant storages when the last pass began, since any later one may bring rights. It is
   * undefined if a storage may have fallen asleep with rights since then.
   */
  private passedAt: number | undefined
  private nowMs = 0

  constructor(
    private readonly partition: Partition,
    private readonly ports: IdleRightsPorts,
    /** The least time from the start of one sweep to that of the next. */
    private readonly sweepEveryMs: number,
  ) {}

  /** Whether the next tick would continue a scan. */
  get isScanning(): boolean {
    return this.sweep !== undefined || this.pass !== undefined
  }

  /** Does a bounded amount of work. The driver calls it about ten times a second during a scan. */
  tick(nowMs: number): void {
    this.nowMs = nowMs
    this.watchKeepers()
    if (this.keepers.length === 0 || !this.ports.mayGrant()) return
    const { idleMs, work } = this.ports.activeItems() < LOADED_FROM_ITEMS ? USUAL_SWEEP : LOADED_SWEEP
    while (this.candidates.length > 0 && this.candidates[0]!.seenMs + idleMs <= nowMs)
      this.grantIfIdle(this.candidates.shift()!)
    if (!this.sweep && nowMs >= this.nextSweepMs) {
      this.sweep = this.sweepAwake()
      this.nextSweepMs = nowMs + this.sweepEveryMs
    }
    this.sweep &&= advance(this.sweep, work)

    // Dormant rights are safe with any keeper, so a new or returning one wakes nothing on the others.
    const { cells, isCrowded } = this.partition.sleepers
    if (this.ports.isKeeper() || isCrowded) return
    if (this.passedAt !== cells.absorbed && nowMs >= this.nextPassMs) this.pass ??= this.passDormant()
    this.pass &&= advance(this.pass, WORK_PER_TICK)
  }

  preloaded(storage: Namespace, nowMs: number): void {
    this.preloadedUntilMs.set(storage, nowMs + PRELOADED_MS)
  }

  /** Notes a player's move, and returns the play that it belongs to. */
  played(storage: Namespace, player: Player, nowMs: number): Play {
    let play = this.plays.get(storage)
    if (!play || play.isOver(nowMs)) {
      play = new Play()
      this.plays.set(storage, play)
    }
    play.moved(player, nowMs)
    return play
  }

  /** Another server lacks rights to an item of the storage. */
  neededElsewhere(storage: Namespace): void {
    const play = this.plays.get(storage)
    if (play) play.stage = 'shared'
  }

  /** Keeps a storage awake and its rights here, until the returned function is called. Requests for them are still granted. */
  use(name: string): () => void {
    const { inUse } = this
    inUse.set(name, (inUse.get(name) ?? 0) + 1)
    return () => {
      const others = inUse.get(name)! - 1
      if (others > 0) inUse.set(name, others)
      else inUse.delete(name)
    }
  }

  /**
   * Gives up the rights to an unused storage, including its reserves, and returns whether it may sleep. Rights that
   * cannot go yet keep it awake while memory allows, because the sweep and a stop find them much sooner there.
   */
  beforeSleep(storage: Namespace): boolean {
    if (this.inUse.has(storage.name)) return false
    if (!this.hasRights(storage)) return true
    const { sleepers } = this.partition
    const keeper = this.receiverFor(storage)
    if (keeper && this.ports.mayGrant() && sleepers.maySleep(storage) && this.mayGive(storage, keeper)) {
      for (const entry of storage.entries.values()) {
        // The demand would borrow the rights back while the storage waits for its pack.
        this.ports.forgetDemand(entry)
        const spare = this.ports.spare(entry)
        if (spare > 0) this.ports.grant(entry, keeper, spare)
      }
      if (!this.hasRights(storage)) return true
    }
    if (keeper && !sleepers.isFull) return false
    this.passedAt = undefined
    return true
  }

  /** Only a storage with something to give asks about its keeper, because the question may cost a write. */
  private mayGive({ entries }: Namespace, keeper: ReplicaId): boolean {
    for (const entry of entries.values())
      if (this.ports.spare(entry) > 0) return this.ports.acknowledges(keeper)
    return true
  }

  private watchKeepers(): void {
    const { nowMs, partition, ports, reachableSinceMs: before } = this
    const reachable = ports.keepers()
    this.reachableSinceMs = new Map(reachable.map((keeper) => [keeper, before.get(keeper) ?? nowMs]))
    const steady = reachable.filter((keeper) => nowMs - this.reachableSinceMs.get(keeper)! >= STEADY_MS)
    this.keepers = steady.length > 0 && ports.isKeeper() ? [...steady, partition.ownReplica.replica] : steady
  }

  /** Returns undefined if the storage has no keeper, or if that is this server. */
  private receiverFor({ name }: Namespace): ReplicaId | undefined {
    const keeper = keeperOf(name, this.keepers)
    return keeper && this.partition.own.canGrant(keeper) ? keeper : undefined
  }

  /** Collects candidates, and yields the cost of each step. */
  private *sweepAwake(): Generator<number> {
    const { own, sleepers, table } = this.partition
    for (const storage of table.awakeNamespaces()) {
      yield 1
      const play = this.plays.get(storage)
      if (play?.isOver(this.nowMs)) yield this.endPlay(storage)
      else if (play?.stage === 'preloaded') continue
      if (storage.isGone || !isStorage(storage) || sleepers.isIdle(storage) || !this.receiverFor(storage))
        continue
      const { size } = storage.entries
      // Most storages are in use on other servers, and need no look. Skipping one still costs as much as sampling and scanning
      // its entries would, because the sweep would otherwise spend the saved time on further storages.
      if (size <= SAMPLED_KINDS && !this.hasRights(storage)) {
        yield 2 * size
        continue
      }
      yield Math.min(size, SAMPLED_KINDS)
      if (storage.isGone || this.isBusy(storage)) continue
      for (const entry of storage.entries.values()) {
        const rights = own.rights(entry)
        const isCandidate = rights > 0 && this.surplus(storage, entry) > 0
        if (isCandidate)
          this.candidates.push({ storage, item: table.keyOf(entry), rights, seenMs: this.nowMs })
        yield isCandidate ? CANDIDATE_COST : 1
        if (storage.isGone) break
      }
    }
  }

  /** The demand of players who have left would keep rights here, or fetch them back from their next server. Returns the cost. */
  private endPlay(storage: Namespace): number {
    this.plays.delete(storage)
    if (storage.isGone || storage.entries.size > PRELOADED_KINDS) return 0
    for (const entry of storage.entries.values())
      if (!this.partition.table.holders.need(entry)) this.ports.forgetDemand(entry)
    return storage.entries.size
  }

  private isBusy(storage: Namespace): boolean {
    let [seen, wanted] = [0, 0]
    for (const entry of storage.entries.values()) {
      if (this.ports.inDemand(entry) > 0) wanted += 1
      if (wanted === BUSY_KINDS || ++seen === SAMPLED_KINDS) break
    }
    return wanted === BUSY_KINDS
  }

  private grantIfIdle({ item, rights, storage }: Candidate): void {
    const entry = storage.isGone ? undefined : storage.entries.get(item)
    if (entry === undefined || this.partition.own.rights(entry) !== rights || this.isBusy(storage)) return
    const keeper = this.receiverFor(storage)
    const surplus = this.surplus(storage, entry)
    if (keeper && surplus > 0 && this.ports.acknowledges(keeper)) this.ports.grant(entry, keeper, surplus)
  }

  /** Nothing is surplus while settlement works on the item, as it does for a claim, an unbacked withdrawal or a rename. */
  private surplus(storage: Namespace, entry: EntryRow): Quantity {
    const isPreloaded =
      this.inUse.has(storage.name) ||
      this.plays.get(storage)?.stage === 'preloaded' ||
      this.nowMs < (this.preloadedUntilMs.get(storage) ?? 0)
    if (isPreloaded || this.partition.table.holders.need(entry)) return 0
    const inDemand = this.ports.inDemand(entry)
    const surplus = subtractQuantities(this.ports.spare(entry), inDemand)
    // Without this threshold, a reserve that decays would cost a write at every look.
    return surplus > inDemand ? surplus : 0
  }

  /** Yields the cost of each storage. */
  private *passDormant(): Generator<number> {
    const { sleepers, table } = this.partition
    this.passedAt = sleepers.cells.absorbed
    const isWanted = sleepers.cells.testFor(withOwnRights(this.partition))
    for (let ordinal = 0; isWanted && ordinal < table.storages.count; ordinal++) {
      const hasRights = despiteDamage(() => isWanted(ordinal))
      // A storage that is woken in vain goes back to sleep as it is, and the next pass would find the keepers unconfirmed again.
      while (hasRights && !this.keepers.every((keeper) => this.ports.acknowledges(keeper)))
        yield WORK_PER_TICK
      yield (hasRights ? despiteDamage(() => this.visit(ordinal)) : undefined) ?? READING_COST
    }
    this.nextPassMs = this.nowMs + PASS_PAUSE_MS
  }

  /** Returns the cost of the visit. */
  private visit(ordinal: number): number {
    const { sleepers, table } = this.partition
    const awake = table.awakeStorage(ordinal)
    const storage = awake ?? sleepers.wake(ordinal)
    const hasRights = this.hasRights(storage)
    const cost = WAKING_COST + storage.entries.size * (hasRights ? GRANT_COST : READING_COST)
    // Another scan may have woken it, and would put it back to sleep as it is.
    if (awake && hasRights && sleepers.isPacked(awake)) this.passedAt = undefined
    if (!awake && this.beforeSleep(storage)) sleepers.sleep(storage)
    return cost
  }

  private hasRights({ entries }: Namespace): boolean {
    for (const entry of entries.values()) if (this.partition.own.rights(entry) > 0) return true
    return false
  }
}

/** Runs a scan for one tick, and returns it unless it has ended. */
function advance(scan: Iterator<number>, most: number): Iterator<number> | undefined {
  for (let work = 0; work < most; ) {
    const { done, value } = scan.next()
    if (done) return undefined
    work += value
  }
  return scan
}
