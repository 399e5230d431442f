import {
  ConflictError,
  SaveCallbackError,
  SaveOwnerRetiredError,
  SaveOwnerUnavailableError,
  SaveUnverifiableError,
} from '../../src/base/model/errors.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { WithdrawalCase } from '../../src/items/withdrawals/withdrawal.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { takeOverFactsOf } from '../../src/saves/core/save-envelope.js'
import type { NewSave, SaveWriteContext, StoredSave } from '../../src/saves/save-options.js'
import type { SaveSession } from '../../src/saves/session/save-session.js'
import { EventKind } from '../../src/virtual/kernel/event.js'
import { requireDurableMark } from '../checkers/marks-durable.js'
import type { Server } from '../cluster/server.js'
import { isDisposable } from '../run/guests.js'
import { type Run, textOf } from '../run/run.js'
import {
  STARTING_ITEMS,
  TRAVELLERS_DEN,
  TRAVELLERS_ITEM,
  TRAVELLERS_STORAGES,
  type Traveller,
} from '../run/travellers.js'
import { hasCode } from './counters.js'
import { type Stay, TakeOverJudge } from './take-over-judge.js'
import { GAME_FAILED, gameFailure, TravellersInventory } from './travellers-inventory.js'

/** The errors that a game has to expect from sessions and operations while faults are injected. */
export const SESSION_REFUSALS = new Set([
  GAME_FAILED,
  'SAVE_CALLBACK_FAILED',
  'SAVE_WRITE_STALLED',
  'SAVE_OVERDUE',
  'TRADE_REFUSED',
  'OUTCOME_UNKNOWN',
  'SAVE_OWNER_UNAVAILABLE',
  'NO_LASTING_SERVER',
  'SCOPE_CLOSED',
  'ABORTED',
  'NOT_RUNNING',
  'NOT_LOADED',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
  'INSUFFICIENT_RIGHTS',
  'INSUFFICIENT_QUANTITY',
  // The server is about to drop the world of the den.
  'WORLD_NOT_HOSTED',
])
const STEP_MS = { least: 5, most: 200 } as const
const MOST_STORE_MS = 60
/** The longest time between a withdrawal and the arrival of its items in the inventory. */
const MOST_DELIVERY_MS = 150
const CALLBACK_TIMEOUT_MS = 400
/** A stalled call goes on after so long at most, which is time enough for a login elsewhere. */
const MOST_STALL_MS = 5_000
const AUTOSAVE_MS = 700
const OPEN_TIMEOUT_MS = 3_000
const WITHDRAW_TIMEOUT_MS = 1_000
/** The remaining steps move one side by hand, and bring about compensations. */
const TWO_SIDED_SHARE = 0.7
const COMPENSATION_CRASH_SHARE = 0.4
const NO_TAKE_OVER_SHARE = 0.1
/** The share of take-overs after which the new server loses its power, and of long stalls in which the writer crashes. */
const POWER_CUT_SHARE = 0.15
const LOCK_SHARE = 0.3
/** Either happens within so long, and lasts for so long at most. */
const BLOW = { withinMs: 200, mostMs: 2_000 } as const

/** How the store of the saves behaves. */
export interface SaveStore {
  /** The share of writes that report a failure, half of them after storing the save. Other callbacks fail more rarely. */
  readonly failureShare: number
  /** The share of reads and writes that outlast their time limit. */
  readonly stallShare: number
  /** The times at which it refuses all writes, and all reads too unless it is read-only. */
  readonly outages?: readonly {
    readonly fromUs: number
    readonly toUs: number
    readonly isReadOnly: boolean
  }[]
}

/** The stay of a traveller in one server process, from the attempt to log in to the end of the session. */
export class Visit implements Stay {
  readonly takeOverSilentAfterMs: number | undefined
  private readonly abort = new AbortController()
  private readonly generation: number
  private session: SaveSession | undefined
  private readonly inventory: TravellersInventory
  private readonly takeOverAfterMs: number | undefined
  private readonly judge: TakeOverJudge
  private isLogoutDelayed = false
  private playsUntilUs = 0
  /** The store goes out of reach with the next write, which may still be stored, and stays so until this time. */
  private storeLoss: { readonly untilUs: number; hasBegun: boolean } | undefined
  private isSettled = false
  /** The writes of the open session that the store has yet to commit or refuse. */
  private readonly onTheirWay = new Set<{ readonly mark: string; readonly replaces: string | null }>()

  constructor(
    private readonly run: Run,
    private readonly traveller: Traveller,
    readonly server: Server<MeshNode>,
    private readonly store: SaveStore,
    private readonly random: SeededRandom,
  ) {
    this.generation = server.generation
    this.inventory = new TravellersInventory(random.fork('inventory'), store.failureShare / 3)
    const lacksTakeOver =
      random.fork('plugin').chance(NO_TAKE_OVER_SHARE) && !isDisposable(run, server.number)
    this.takeOverAfterMs = lacksTakeOver ? undefined : traveller.takeOverAfterMs
    this.takeOverSilentAfterMs = this.usesTakeOver ? traveller.takeOverSilentAfterMs : undefined
    this.judge = new TakeOverJudge(run, this)
  }

  get player(): string {
    return this.traveller.scope.player
  }

  get usesTakeOver(): boolean {
    return this.takeOverAfterMs !== undefined
  }

  get owesLogout(): boolean {
    const { failureShare } = this.store
    return this.isLogoutDelayed && failureShare === 0 && this.isAlive && this.server.state === 'running'
  }

  /** Whether `open` may still write the save. */
  get isOpening(): boolean {
    return this.isAlive && !this.isSettled
  }

  get isPlaying(): boolean {
    return this.isAlive && this.session?.signal.aborted === false
  }

  private get isAlive(): boolean {
    return this.server.generation === this.generation && this.server.state !== 'down'
  }

  /** Logs in, and plays until `untilUs`. `opened` is called in the server's process if the login succeeds. */
  begin(untilUs: number, opened: () => void = () => undefined): void {
    const { node } = this.server
    this.playsUntilUs = untilUs
    if (!node) {
      this.isSettled = true
      return
    }
    this.later(0, () =>
      this.watch('open a save', async () => {
        this.session = await this.open(node).finally(() => {
          this.isSettled = true
        })
        if (this.session.awaitedServers.length > 0) this.run.checked('U4')
        this.crashAfterCompensations(node, this.session)
        this.play(node, this.session, untilUs)
        opened()
      }),
    )
  }

  /** The player disconnects. `closed` is called if a last save was written. */
  leave(closed: () => void = () => undefined): void {
    this.later(0, () => {
      this.abort.abort()
      const { session } = this
      if (session) this.watch('close a save', () => this.close(session).then(closed))
    })
  }

  loseStore(forMs: number): void {
    this.storeLoss = { untilUs: Math.min(this.playsUntilUs, this.run.nowUs + forMs * 1_000), hasBegun: false }
  }

  private async close(session: SaveSession): Promise<void> {
    try {
      await session.close()
    } catch (error) {
      this.isLogoutDelayed = this.usesTakeOver && error instanceof SaveCallbackError
      if (this.owesLogout) this.run.checked('U6')
      throw error
    }
  }

  private open(node: MeshNode): Promise<SaveSession> {
    const { inventory, traveller } = this
    return node.saves.open<number>(traveller.scope, {
      read: <State>() => this.read() as Promise<StoredSave<State> | undefined>,
      write: (save, context) => this.write(save, context),
      comparesAndSwaps: true,
      inventory,
      snapshot: () => {
        this.failRarely('snapshot')
        return inventory.items
      },
      apply: (state = STARTING_ITEMS) => {
        inventory.items = state
        this.failRarely('apply')
      },
      autosaveMs: AUTOSAVE_MS,
      takeOverAfterMs: this.takeOverAfterMs,
      takeOverSilentAfterMs: this.takeOverSilentAfterMs,
      timeoutMs: OPEN_TIMEOUT_MS,
      callbackTimeoutMs: CALLBACK_TIMEOUT_MS,
      signal: this.abort.signal,
      accept: traveller.accepted,
    })
  }

  private failRarely(callback: string): void {
    if (this.random.chance(this.store.failureShare / 10)) throw gameFailure(`${callback} failed`)
  }

  private async read(): Promise<StoredSave<unknown> | undefined> {
    await new Promise<void>((resolve) => this.later(this.drawStoreMs(), resolve))
    const { stored } = this.traveller
    await this.delay(MOST_STORE_MS)
    this.failRarely('read')
    if (this.outage?.isReadOnly === false || this.presentLoss?.hasBegun)
      throw gameFailure('the store is away')
    this.judge.read(stored)
    return stored
  }

  /**
   * The process may die before the write takes effect, or after that and before it learns so. The store is a database,
   * which commits a write that it has received whatever becomes of the sender.
   */
  private async write(save: NewSave<unknown>, { replaces }: SaveWriteContext): Promise<void> {
    const { random, run, store } = this
    requireDurableMark(run, this.server.number, save.mark)
    this.requireEarlierWritesSettled(save.mark)
    const sent = { mark: save.mark, replaces }
    if (this.isPlaying && save.mark !== replaces) this.onTheirWay.add(sent)
    const failure = await new Promise<Error | undefined>((resolve) => {
      run.cluster.after(this.behindLock(this.drawStoreMs()), () => {
        this.onTheirWay.delete(sent)
        const outcome = this.commit(save, replaces)
        this.later(0, () => resolve(outcome))
      })
    })
    // The store may never answer, and the session has to get past that by itself.
    if (random.chance(store.stallShare / 2)) await new Promise(() => undefined)
    await this.delay(MOST_STORE_MS)
    if (failure) throw failure
  }

  /** A session that gave up on such a write could not tell which of its saves is stored, and so what it may undo (U2). */
  private requireEarlierWritesSettled(mark: string): void {
    if (!this.isPlaying) return
    const stored = this.traveller.stored?.mark ?? null
    if ([...this.onTheirWay].some((earlier) => earlier.mark !== mark && earlier.replaces === stored))
      this.run.fail(
        'U2',
        `a save of ${this.player} is sent while an earlier one can still take effect`,
        this.server.number,
      )
  }

  /** Returns the error that the store reports. Only a conflict tells whether it has stored the save. */
  private commit(save: NewSave<unknown>, replaces: string | null): Error | undefined {
    const { random, store, traveller } = this
    const loss = this.presentLoss
    const isLost = loss && (loss.hasBegun || random.chance(0.5))
    if (loss) loss.hasBegun = true
    if (this.outage || isLost) return new SaveCallbackError('the store takes no writes')
    const { stored } = traveller
    const isOutdated = (stored?.mark ?? null) !== replaces
    const fails = isOutdated || random.chance(store.failureShare)
    // Writing a save back over itself leaves it that of the same visit.
    if ((!fails || (!isOutdated && random.chance(0.5))) && save.mark !== replaces) {
      traveller.stored = save
      this.judge.stored(save, stored)
      const { carried } = takeOverFactsOf(save.state, `player:${this.player}`)
      if (carried.some(({ text }) => text === replaces) && random.chance(POWER_CUT_SHARE))
        this.strikeSoon(() => this.server.losePower())
    }
    if (loss) return new SaveCallbackError('the answer of the store is lost')
    // The package's stores name a conflict, and a game's own store may not. The code keeps it apart from a conflict in the mesh.
    if (isOutdated && this.usesTakeOver)
      return Object.assign(new ConflictError('the save has been replaced'), { code: GAME_FAILED })
    return fails ? gameFailure('the store refused the save') : undefined
  }

  /** Sometimes a stalled write holds the row, so that later ones wait behind it, and its server crashes meanwhile. */
  private behindLock(delayMs: number): number {
    const { random, run, traveller } = this
    const lockedMs = ((traveller.lockedUntilUs ?? 0) - run.nowUs) / 1_000
    if (lockedMs > 0) return lockedMs + delayMs
    if (this.usesTakeOver && this.isPlaying && delayMs > BLOW.mostMs && random.chance(LOCK_SHARE)) {
      traveller.lockedUntilUs = run.nowUs + delayMs * 1_000
      this.strikeSoon(() => this.server.kill())
    }
    return delayMs
  }

  private strikeSoon(blow: () => void): void {
    const { random, run, server } = this
    const [afterMs, forMs] = [random.integer(0, BLOW.withinMs), random.integer(1, BLOW.mostMs)]
    if (run.nowUs + (afterMs + forMs) * 1_000 >= this.playsUntilUs) return
    run.cluster.after(afterMs, () => {
      if (!this.isAlive) return
      blow()
      run.cluster.after(forMs, () => server.start())
    })
  }

  private get presentLoss(): Visit['storeLoss'] {
    return this.storeLoss && this.run.nowUs < this.storeLoss.untilUs ? this.storeLoss : undefined
  }

  private get outage(): NonNullable<SaveStore['outages']>[number] | undefined {
    const { nowUs } = this.run
    return this.store.outages?.find(({ fromUs, toUs }) => fromUs <= nowUs && nowUs < toUs)
  }

  private drawStoreMs(): number {
    const mostMs = this.random.chance(this.store.stallShare) ? MOST_STALL_MS : MOST_STORE_MS
    return this.random.uniform() * mostMs
  }

  private play(node: MeshNode, session: SaveSession, untilUs: number): void {
    if (this.run.nowUs > untilUs) return
    this.later(this.random.integer(STEP_MS.least, STEP_MS.most), () => {
      if (session.signal.aborted) return
      this.watch('act in a session', () =>
        this.random.chance(TWO_SIDED_SHARE) ? this.move(node, session) : this.act(node, session),
      )
      this.play(node, session, untilUs)
    })
  }

  private async move(node: MeshNode, session: SaveSession): Promise<void> {
    const { random } = this
    const [one, other] = random.shuffle([...TRAVELLERS_STORAGES])
    const storage = session.storage(one!)
    const item = TRAVELLERS_ITEM
    const amount = random.integer(1, 60)
    const wait = { timeoutMs: WITHDRAW_TIMEOUT_MS }
    const kind = random.uniform()
    const { storage: den, world } = TRAVELLERS_DEN
    const isInDen =
      this.takeOverAfterMs !== undefined && node.worlds.list().includes(world) && random.chance(0.4)
    const near = isInDen ? session.storage(den, { world }) : storage
    if (kind < 0.15) this.inventory.changeOtherLoot()
    else if (kind < 0.45) near.insert(item, amount)
    else if (kind < 0.75) await near.take(item, amount, wait)
    else
      await storage.trade(
        [
          { item, insert: random.integer(1, 30), storage: other! },
          { item, take: amount },
        ],
        wait,
      )
  }

  private async act(node: MeshNode, session: SaveSession): Promise<void> {
    const { random } = this
    const [one, other] = random.shuffle([...TRAVELLERS_STORAGES])
    const storage = node.storage(one!)
    const item = TRAVELLERS_ITEM
    const amount = random.integer(1, 30)
    const options = { scope: session.scope, by: this.traveller.scope.player }
    const kind = random.uniform()
    if (kind < 0.1) await session.save()
    else if (kind < 0.4) {
      if (this.inventory.items < amount) return
      storage.deposit(item, amount, options)
      this.inventory.items -= amount
    } else if (kind < 0.5) {
      if (storage.tryWithdraw(item, amount, options)) this.inventory.items += amount
    } else if (kind < 0.6) {
      storage.batch(
        [
          { item, withdraw: amount + 1 },
          { item, deposit: 1, storage: other! },
        ],
        options,
      )
      this.inventory.items += amount
    } else if (kind < 0.8 && !this.run.options.backedOnly && this.takeOverAfterMs === undefined) {
      storage.withdrawNow(item, amount, { ...options, mode: 'optimistic' })
      this.inventory.items += amount
    } else {
      await session.run(async () => {
        await storage
          .withdraw(item, amount, { ...options, mode: 'backed', timeoutMs: WITHDRAW_TIMEOUT_MS })
          .catch((error: unknown) => {
            // With durability 'sync' this means that the items were taken and the disk has yet to accept the write.
            if (!hasCode(error, new Set(['OUTCOME_UNKNOWN']))) throw error
          })
        await this.delay(MOST_DELIVERY_MS)
        this.inventory.items += amount
      })
    }
  }

  /** The session takes the items back at once, and a crash before its next save must not return them. */
  private crashAfterCompensations(node: MeshNode, { signal }: SaveSession): void {
    const strike = ({ by }: WithdrawalCase) => {
      if (by === this.player && this.random.chance(COMPENSATION_CRASH_SHARE))
        this.strikeSoon(() => this.server.kill())
    }
    node.on('compensated', strike)
    signal.addEventListener('abort', () => node.off('compensated', strike))
  }

  private watch(what: string, action: () => Promise<unknown>): void {
    const { run, server, traveller } = this
    run.ask(server, what, action(), (error) => {
      if (error instanceof SaveOwnerUnavailableError && error.reason !== 'busy' && this.judge.isLockout())
        run.fail(
          'U4',
          `a silent server has locked ${traveller.scope.player} out: ${textOf(error)}`,
          server.number,
        )
      // A server leaves only if no stored save lacks its moves, so the operator may accept the saves that it has left open.
      // If its name is in use again, the new server answers that it does not know the save.
      const isOfNamesake =
        error instanceof SaveUnverifiableError &&
        run.ledger.hasDeparted(run.options.names.indexOf(error.serverId))
      if (error instanceof SaveOwnerRetiredError || isOfNamesake) traveller.accepted = error.mark
      else if (error !== undefined && !hasCode(error, SESSION_REFUSALS))
        run.fail('U2', `${traveller.scope.player} cannot ${what}: ${textOf(error)}`, server.number)
    })
  }

  private delay(mostMs: number): Promise<void> {
    return new Promise((resolve) => this.later(this.random.uniform() * mostMs, resolve))
  }

  /** Runs a task in the process of this visit, unless that dies first. */
  private later(delayMs: number, task: () => void): void {
    if (this.isAlive)
      this.server.machine.process?.schedule(Math.floor(delayMs * 1_000), EventKind.harness, task)
  }
}
