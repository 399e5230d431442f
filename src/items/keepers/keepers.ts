/**
 * Rights can be borrowed only from a server that runs, so each absence puts some items out of reach. *Keepers* are servers that
 * stay up, and the others give them the rights that they do not use. These are ordinary grants, so servers that
 * disagree about a storage's keeper cost writes and never items. docs/internals/withdrawals.md describes the rules.
 */

import {
  AbortedError,
  assertInvariant,
  HandOverFailedError,
  NotRunningError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Timer } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { holdsWithin, pause } from '../../base/util/deadline.js'
import { nextPoll } from '../../base/util/polls.js'
import { SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { CellKind } from '../../state/model/cell.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import { notNegative, type Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Namespace } from '../../state/table/namespace.js'
import {
  type Absence,
  grantUnasked,
  HandOver,
  type HandOverProgress,
  type HandOverResult,
} from '../withdrawals/hand-over.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'
import type { WithdrawalDriversOptions } from '../withdrawals/withdrawal-drivers.js'
import { IdleRights, type IdleRightsPorts, PRELOADED_KINDS } from './core/idle-rights.js'
import { KeeperWatch } from './core/keeper-watch.js'
import type { Player } from './core/play.js'
import { type PreloadTarget, preloadTargets } from './core/preload-targets.js'

const TICK_MS = 100
/** With `beats`, the sweep runs only this often, and the ticks between scans are further apart. */
const WITH_BEATS = { sweepEveryMs: 1_000, restMs: 500 } as const
/** Takes start at most this many preloads at a time. In a rush of logins, more would delay the takes that wait behind them. */
const MAX_PRELOADS_ON_TAKE = 2
/** How long `preload` waits for the rights that it has asked for. */
const FETCH_MS = 1_000
/**
 * A keeper is ready once it has met one peer, so a stop waits this long for the news of it to arrive here. An ordinary server
 * holds few rights, and a long wait would only draw out a shutdown of the whole network whose keepers have gone first.
 */
const RETURN_MS = { keeper: 1_500, other: 200 } as const

/** Keepers that are told to stop within this time of each other keep their rights, which would otherwise pile up on the last. */
const TOGETHER_MS = 1_000

/** A server that sheds its rights keeps making new ones. It pauses this long between two passes, and longer after a long pass. */
const SHEDDING_REST = { ms: 2_000, timesPass: 3 } as const

/** Options of `MeshNode.handOver()`. */
export interface NodeHandOverOptions {
  /** Ends the hand-over early. What has been handed over stays with its receivers. */
  readonly signal?: AbortSignal
  /** Called after every thousand items or so, and at the end. */
  readonly onProgress?: (progress: HandOverProgress) => void
}

export interface KeepersOptions extends WithdrawalDriversOptions {
  readonly isKeeper: () => boolean
  readonly preloadOnTake: boolean
  readonly withdrawals: (partition: Partition) => WithdrawalDriver
  /** Whether any other member is a keeper, reachable or not. */
  readonly areKnown: () => boolean
  /** Whether any other member hosts the partition, and so could miss this server's rights. */
  readonly hasOtherHosts: (partition: Partition) => boolean
  readonly isLinked: () => boolean
  /** Whether this server's disk is in such a state that it should preload nothing. */
  readonly shunsRights: () => boolean
  /** Tells the mesh whether this server, if it is a keeper, refuses further rights. */
  readonly announce: (isHandingOver: boolean) => void
}

/** Drives everything that moves rights between this server and the keepers. In a mesh without any, it does nothing. */
export class Keepers {
  /** Whether the hand-over at the stop was cut short by its deadline, or by the loss of a keeper. */
  wasCutShort = false
  /** Whether the stop has kept rights because no keeper could take them. */
  hasKeptRights = false
  private readonly watch: KeeperWatch
  /** One for each partition, which goes with the partition. */
  private readonly byPartition = new WeakMap<Partition, IdleRights>()
  private timer: Timer | undefined
  private isStopped = false
  /** The hand-overs that are under way or have succeeded. While there is any, this server acts as no keeper. */
  private handOvers = 0
  private preloadsOnTake = 0
  /** When this keeper said that it stops, if another could then have taken its rights. */
  private stopAnnouncedMs: number | undefined
  private stopsWithOthers = false
  private shedding: AbortController | undefined

  constructor(private readonly options: KeepersOptions) {
    this.watch = new KeeperWatch(options)
  }

  /** Starts the work in the background once the mesh has a keeper. */
  membersChanged(): void {
    if (!this.timer && !this.isStopped && this.options.areKnown()) this.tick()
  }

  /** Ends the work in the background, and any hand-over without a deadline. */
  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.shedding?.abort()
  }

  /** Whether a keeper could be given rights now. */
  private get canReceive(): boolean {
    const { canGiveRights, keepers, partitions } = this.options
    return canGiveRights() && keepers(partitions.get(SHARED_PARTITION)!).length > 0
  }

  /** Tells the other keepers that this one is about to stop, so that none which stops too gives it further rights. */
  announceStop(): void {
    const { areKnown, canGiveRights, canWrite, environment, isKeeper } = this.options
    if (this.isStopAnnounced || !isKeeper() || !areKnown() || !canWrite() || !canGiveRights()) return
    if (this.canReceive) this.stopAnnouncedMs = environment.clock.monotonicMs()
    this.beginHandOver()
  }

  get isStopAnnounced(): boolean {
    return this.stopAnnouncedMs !== undefined
  }

  /** Gives the other keepers a moment to announce their own stops. This one still lends meanwhile. */
  async awaitOtherStops(): Promise<void> {
    const { environment } = this.options
    if (this.stopAnnouncedMs === undefined || !(await this.hasRightsToGive())) return
    const restMs = this.stopAnnouncedMs + TOGETHER_MS - environment.clock.monotonicMs()
    this.stopsWithOthers = await holdsWithin(environment, () => !this.canReceive, Math.max(0, restMs))
  }

  private async hasRightsToGive(): Promise<boolean> {
    const handOver = this.createHandOver({ isCancelled: () => false })
    for (const partition of this.options.partitions.values())
      if (await handOver.hasSpareRights(partition)) return true
    return false
  }

  /** Hands over what five seconds allow. It must be called after the last withdrawal. */
  async handOverAtStop(): Promise<void> {
    const { areKnown, canGiveRights, environment, hasOtherHosts, isKeeper, isLinked, partitions } =
      this.options
    if (areKnown() && canGiveRights() && !this.stopsWithOthers)
      await holdsWithin(
        environment,
        () => this.canReceive || !isLinked(),
        RETURN_MS[isKeeper() ? 'keeper' : 'other'],
      )
    const handOver = this.createHandOver({ isCancelled: () => !this.canReceive })
    if (this.canReceive) {
      this.beginHandOver()
      this.wasCutShort = !(await handOver.giveBeforeStop())
    }
    for (const partition of partitions.values()) {
      if (!hasOtherHosts(partition) || (this.canReceive && handOver.hasKeeper(partition))) continue
      if (await handOver.hasSpareRights(partition)) return this.reportKeptRights(partition)
    }
  }

  /** @throws HandOverFailedError, AbortedError, NotRunningError */
  async handOver({ onProgress, signal }: NodeHandOverOptions): Promise<HandOverResult> {
    const isCancelled = () => this.isStopped || signal?.aborted === true || !this.canReceive
    if (isCancelled()) throw this.whyFailed(signal)
    this.beginHandOver()
    try {
      const result = await this.createHandOver({ isCancelled, onProgress }).giveWhileRunning()
      if (!result) throw this.whyFailed(signal)
      return result
    } catch (error) {
      this.endHandOver()
      throw error
    }
  }

  /** Says whether this server's disk is so sick that the keepers should hold its rights. Both changes wait until it can write. */
  setShedding(isSick: boolean): void {
    const { canGiveRights, canWrite, logger } = this.options
    if (isSick === (this.shedding !== undefined) || this.isStopped || !canGiveRights() || !canWrite()) return
    this.shedding?.abort()
    this.shedding = isSick ? new AbortController() : undefined
    if (!this.shedding) {
      this.endHandOver()
      return
    }
    this.beginHandOver()
    logger.warn({}, 'this server hands its rights to the keepers until its disk is well')
    this.shed(this.shedding.signal).catch((error: unknown) =>
      logger.error({ error }, 'the rights could not be handed to the keepers'),
    )
  }

  private async shed(signal: AbortSignal): Promise<void> {
    const { clock, scheduler } = this.options.environment
    const isCancelled = () => signal.aborted || !this.canReceive
    while (!signal.aborted) {
      const beganMs = clock.monotonicMs()
      if (!isCancelled()) await this.createHandOver({ isCancelled }).giveWhileRunning()
      const passMs = clock.monotonicMs() - beganMs
      await pause(scheduler, Math.max(SHEDDING_REST.ms, SHEDDING_REST.timesPass * passMs), signal)
    }
  }

  /**
   * Borrows what the keepers hold of an awake storage, and keeps it until the signal fires, or else for a while. It is only a hint,
   * so it resolves even if nothing comes.
   */
  async fetch(partition: Partition, name: string, signal: AbortSignal | undefined): Promise<void> {
    const { environment, keepers } = this.options
    if (signal?.aborted || this.options.shunsRights()) return
    if (signal) onAbort(signal, this.idleRightsOf(partition).use(name))
    const storage = partition.table.awakeNamespace(CellKind.counter, name)
    const holders = keepers(partition)
    if (!storage || holders.length === 0 || !this.mayMoveRights(partition)) return
    if (!signal) this.idleRightsOf(partition).preloaded(storage, environment.clock.monotonicMs())
    return this.borrow(partition, preloadTargets(partition, storage, holders), signal)
  }

  /**
   * A player has inserted an item, or is about to take `taken` of it. With `preloadOnTake`, a take that lacks its rights preloads
   * a storage that no other server seems to use. The take does not wait for the other items. Only half of those come, because a
   * crash locks them. While the storage is being emptied, each kind would then cost a round trip, so a second preload
   * fetches as much of every kind as those takes ask for.
   */
  played(partition: Partition, entry: EntryRow, taken: number, player: Player): void {
    const { environment, logger, preloadOnTake, withdrawals } = this.options
    if (!preloadOnTake || !this.timer || this.options.shunsRights()) return
    const storage = partition.table.namespaceOf(entry)
    const nowMs = environment.clock.monotonicMs()
    const play = this.idleRightsOf(partition).played(storage, player, nowMs)
    if (taken === 0 || play.stage === 'shared' || play.isEmptying || storage.entries.size > PRELOADED_KINDS)
      return
    const { escrow } = withdrawals(partition)
    const held = addQuantities(escrow.spendable(entry), escrow.withheld.from(entry))
    if (held >= taken) return
    const withinReach = escrow.withinReach(entry)
    if (held >= withinReach) return
    const isEmptying = taken > 1 && 2 * taken > withinReach && play.tookMost(entry, nowMs)
    if (play.stage === 'preloaded' && !isEmptying) return
    if (this.preloadsOnTake === MAX_PRELOADS_ON_TAKE || !this.mayMoveRights(partition)) return
    const keeper = this.soleKeeperOf(partition, storage)
    if (!keeper) return
    play.stage = 'preloaded'
    play.isEmptying = isEmptying
    this.preloadsOnTake += 1
    const ofOthers = isEmptying ? taken : 0
    const targets = preloadTargets(partition, storage, [keeper], (each) =>
      each === entry ? Number.POSITIVE_INFINITY : ofOthers,
    )
    this.borrow(partition, targets, undefined)
      .finally(() => this.preloadsOnTake--)
      .catch((error) =>
        logger.error({ error, storage: storage.name }, 'a take could not preload its storage'),
      )
  }

  /** Another server lacks rights in this storage, which is therefore not one player's own. */
  neededElsewhere(partition: Partition, name: string): void {
    const storage = this.options.preloadOnTake && partition.table.awakeNamespace(CellKind.counter, name)
    if (storage) this.byPartition.get(partition)?.neededElsewhere(storage)
  }

  /** The keeper that holds all the rights that this server could borrow, if one does. Any other holder has used the storage lately. */
  private soleKeeperOf(partition: Partition, storage: Namespace): ReplicaId | undefined {
    const { reachable } = this.options.withdrawals(partition).escrow
    const keepers = this.options.keepers(partition)
    let sole: ReplicaId | undefined
    for (const entry of storage.entries.values()) {
      for (const [holder, held] of partition.rightsOf(entry)) {
        if (held <= 0 || holder === sole || holder === partition.ownReplica.replica || !reachable.has(holder))
          continue
        if (sole || !keepers.includes(holder)) return undefined
        sole = holder
      }
    }
    return sole
  }

  private async borrow(
    partition: Partition,
    targets: readonly PreloadTarget[],
    signal: AbortSignal | undefined,
  ): Promise<void> {
    try {
      const { acquisitions, escrow } = this.options.withdrawals(partition)
      // A target includes the rights that are here, whereas a claim is met only by those that no session withholds.
      const items = targets.map(({ amount, entry }) => ({
        entry,
        amount: subtractQuantities(amount, escrow.withheld.from(entry)),
      }))
      await acquisitions.acquire(
        { items, acceptsFewer: true },
        { timeoutMs: FETCH_MS, signal },
        () => undefined,
      )
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      this.options.logger.debug({ error }, 'the rights to a storage could not be fetched from its keepers')
    }
  }

  /**
   * This server's rights without those that its undo log may need, since an undo must not depend on a keeper, and
   * without its held deposits. During a rename the log may have the item under any of its names.
   */
  spare(partition: Partition, entry: EntryRow): Quantity {
    const { own, table } = partition
    let spare = own.rights(entry)
    if (spare <= 0) return 0
    const { checkpoints, names, withdrawals } = this.options
    spare = subtractQuantities(spare, withdrawals(partition).escrow.withheld.allHeld(entry))
    const storage = table.namespaceOf(entry).name
    const item = names.current(table.keyOf(entry))
    for (const key of [item, ...names.former(item)])
      spare = subtractQuantities(spare, checkpoints.undoableDeposits().of(partition.name, storage, key))
    return notNegative(spare)
  }

  private reportKeptRights({ name }: Partition): void {
    const { areKnown, canGiveRights, isKeeper, logger } = this.options
    this.hasKeptRights = true
    const cause = !areKnown()
      ? 'no other server is a keeper'
      : canGiveRights()
        ? 'no keeper is running that hosts them and acknowledges writes'
        : 'it has yet to hear from its peers and a majority of the voters, or its disk refuses writes'
    // In a mesh that does without keepers every stop is like this, and so is that of a whole mesh.
    logger[(areKnown() || isKeeper()) && !this.stopsWithOthers ? 'warn' : 'info'](
      { partition: name },
      `this server stops with its rights, because ${cause}. Their items stay out of reach until it returns`,
    )
  }

  private beginHandOver(): void {
    if (++this.handOvers === 1) this.options.announce(true)
  }

  private endHandOver(): void {
    if (--this.handOvers === 0 && !this.isStopped) this.options.announce(false)
  }

  private createHandOver(absence: Omit<Absence, 'spare' | 'isAnnounced'>): HandOver {
    const { isKeeper, keepers } = this.options
    return new HandOver({
      ...this.options,
      openWithdrawals: () => [],
      receivers: keepers,
      absence: {
        ...absence,
        isAnnounced: isKeeper(),
        spare: (partition, entry) => this.spare(partition, entry),
      },
    })
  }

  private whyFailed(signal: AbortSignal | undefined): SiloMeshError {
    if (signal?.aborted) return new AbortedError('the signal fired before all rights were handed over')
    if (this.isStopped) return new NotRunningError('the node is stopping')
    if (!this.options.areKnown())
      return new HandOverFailedError('no other server is a keeper. Set `keeper` to true on one that stays up')
    if (!this.options.canGiveRights())
      return new HandOverFailedError(
        'it has yet to hear from its peers and a majority of the voters, or its disk refuses writes. See `silo-mesh doctor`',
      )
    return new HandOverFailedError(
      'a keeper is away, acknowledges no writes, or is handing over too. Repeat this when `silo-mesh members` shows one that stays',
    )
  }

  private tick(): void {
    const { beats, environment, partitions } = this.options
    const mayRest =
      beats && ![...partitions.values()].some((partition) => this.idleRightsOf(partition).isScanning)
    this.timer = nextPoll(environment.scheduler, mayRest ? WITH_BEATS.restMs : TICK_MS, () => this.tick())
    this.watch.look(environment.clock.monotonicMs())
    this.watch.askAgain()
    for (const partition of partitions.values())
      this.idleRightsOf(partition).tick(environment.clock.monotonicMs())
  }

  private mayMoveRights(partition: Partition): boolean {
    return this.options.canWrite() && this.options.canGiveRights() && partition.takes === 'everything'
  }

  private idleRightsOf(partition: Partition): IdleRights {
    const known = this.byPartition.get(partition)
    if (known) return known
    const { conditions, environment, groupOf, isKeeper, keepers, withdrawals } = this.options
    const { knowsNames } = conditions(partition)
    const ports: IdleRightsPorts = {
      keepers: () => keepers(partition).filter((keeper) => !this.watch.isSilent(serverOfReplica(keeper))),
      acknowledges: (keeper) => this.watch.confirm(serverOfReplica(keeper)),
      isKeeper: () => isKeeper() && this.handOvers === 0,
      // The game's own writes come first when the journal is behind.
      mayGrant: () => this.mayMoveRights(partition) && knowsNames() && partition.own.closedCount === 0,
      spare: (entry) => this.spare(partition, entry),
      inDemand: (entry) => withdrawals(partition).inDemand(entry),
      forgetDemand: (entry) => withdrawals(partition).forgetDemand(entry),
      activeItems: () => withdrawals(partition).escrow.activeItems,
      grant: (entry, receiver, amount) => {
        assertInvariant(
          amount <= this.spare(partition, entry),
          'P3',
          'a keeper would get rights that an undo needs',
        )
        grantUnasked(partition, { entry, receiver, amount }, environment.probe, 'idle')
        groupOf(partition)
      },
    }
    const idleRights = new IdleRights(partition, ports, this.options.beats ? WITH_BEATS.sweepEveryMs : 0)
    partition.sleepers.beforeSleep = (storage) => idleRights.beforeSleep(storage)
    this.byPartition.set(partition, idleRights)
    return idleRights
  }
}
