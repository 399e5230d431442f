import { holdsWithin, pause } from '../../base/util/deadline.js'
import { SeededRandom } from '../../base/util/seeded-random.js'
import { ProcessFailure } from '../../platform/forked-program.js'
import { addItems, type Inventory, type Items } from '../core/history/plays.js'
import { PendingWork } from '../servers/pending-work.js'
import type { WorkloadContext } from '../servers/workload.js'
import type { ChaosGame } from './chaos-game.js'
import {
  buy,
  type Character,
  COIN,
  chooseMove,
  PRICE,
  SHOP,
  SHOP_STOCK,
  TILL,
  WARE,
  type Wish,
} from './habits.js'
import type { HopperChunk } from './hopper-chunk.js'
import type { LoggedIn, PlayerState } from './log-in.js'
import { fillOldVaults, pickOldVault } from './old-vaults.js'
import { PlayLog } from './play-log.js'

const MEAN_PAUSE_MS = 400
const GIFT_PAUSE_MS = 250
const RECONCILE_TIMEOUT_MS = 30_000
const HOPPER_TIMEOUT_MS = 30_000
const LOOK_MS = 50
const OLD_VAULT_SHARE = 0.25

/** A player's stay on this server. */
interface Visit extends LoggedIn {
  readonly login: string
  readonly character: Character
}

/** A player's visit to the vaults of `Chaos.putAway`, or to old vaults, which are opened. */
export interface Errand {
  readonly character: Character
  readonly kind: 'insert' | 'take' | 'open'
  readonly storages: readonly string[]
}

/** The players who are on one server. The harness sends them here and away again, as a network's proxy does. */
export class HostedPlayers {
  /** By the id of the login, each until its session ends. */
  private readonly visits = new Map<string, Visit>()
  private readonly log: PlayLog
  private readonly random: SeededRandom
  private readonly moves: PendingWork
  private isResting = true
  private chunk: HopperChunk | undefined
  /** Gifts are made one after the other, so that a save which has one also has all earlier ones of its player. */
  private giving: Promise<unknown> = Promise.resolve()

  constructor(
    private readonly context: WorkloadContext,
    readonly game: ChaosGame,
  ) {
    const { before, environment, params, witness } = context
    this.log = new PlayLog(witness, game.store, params.serverId, before)
    this.random = new SeededRandom(params.seed).fork(params.serverId).fork(`players ${this.log.nextNumber}`)
    this.moves = new PendingWork(environment)
  }

  get sessions(): number {
    return this.visits.size
  }

  async setUp(): Promise<void> {
    const { node, params } = this.context
    await node.storage(SHOP).deposit(WARE, SHOP_STOCK).reached('QUORUM')
    await fillOldVaults(node, params.oldVaults ?? 0)
  }

  play(): void {
    if (!this.isResting) return
    this.isResting = false
    this.moves.add(this.keepGiving())
  }

  /** Resolves when the hoppers have begun to move items. */
  async loadChunk(): Promise<void> {
    this.chunk = await this.game.loadChunk()
    await this.chunk.run()
    await this.awaitHoppers(this.chunk)
  }

  /** Unloads the chunk if it is loaded, and returns what its save holds. */
  async countChunk(): Promise<Items> {
    await this.chunk?.session.close()
    return (await this.game.loadChunk()).countAndClose()
  }

  /** The sessions stay open, since the node's stop has to save them. */
  async rest(): Promise<void> {
    this.isResting = true
    await this.moves.wait()
  }

  /** Returns the id of the login, or null if it was refused. The player then plays until the session ends. */
  async logIn(character: Character): Promise<string | null> {
    const visit = await this.open(character)
    if (!visit) return null
    const { login, session } = visit
    if (session.signal.aborted) return null
    this.visits.set(login, visit)
    session.signal.addEventListener('abort', () => this.visits.delete(login))
    this.moves.add(this.keepMoving(visit))
    return login
  }

  async logOut(login: string): Promise<void> {
    await this.visits
      .get(login)
      ?.session.close()
      .catch(() => undefined)
  }

  /** Cuts this server off from the store, and has these players put coins into the till. Returns false if none of them is here. */
  async strandMoves(names: readonly string[]): Promise<boolean> {
    const visits = [...this.visits.values()].filter(({ character }) => names.includes(character.name))
    if (visits.length === 0) return false
    this.game.store.cutOff()
    await Promise.all(
      visits.map((visit) => this.move(visit, { kind: 'insert', storage: TILL, item: COIN, amount: 1 })),
    )
    if (this.chunk) await this.awaitHoppers(this.chunk)
    await this.context.node.flush()
    return true
  }

  /**
   * Has half of the players give something to the other half, and returns the names of those who got it. These gifts are no deals,
   * which would be saved at once. They stay unsaved during a stall, and so are doubled if a save is taken over too early.
   */
  async handAround(): Promise<string[]> {
    const visits = [...this.visits.values()]
    const receivers: string[] = []
    while (visits.length >= 2) {
      const [from, to] = visits.splice(0, 2)
      if (await this.give(from!, to!, { isDeal: false })) receivers.push(to!.character.name)
    }
    return receivers
  }

  /**
   * Moves one coin to or from each storage. Returns false if the errand must be repeated: the player could not log in, or a
   * slow save has held up an insertion, whose vault would later seem to be out of reach.
   */
  async runErrand({ character, kind, storages }: Errand): Promise<boolean> {
    const visit = await this.open(character)
    if (!visit) return false
    const isEmpty = (storage: string) => this.context.node.storage(storage).visible(COIN) === 0n
    const succeeded = await Promise.all(
      (kind === 'insert' ? storages.filter(isEmpty) : storages).map((storage) =>
        kind === 'open'
          ? this.openOldVault(visit, storage)
          : this.move(visit, { kind, storage, item: COIN, amount: 1 }, kind === 'take'),
      ),
    )
    await visit.session.close().catch(() => undefined)
    return kind !== 'insert' || succeeded.every(Boolean)
  }

  /** Loads a player's save, lets absent servers reconcile it, and returns what it holds. Returns null if that fails. */
  async count(character: Character): Promise<Inventory | null> {
    const visit = await this.open(character)
    if (!visit) return null
    const { login, session, state } = visit
    const isReconciled = () => session.awaitedServers.length === 0
    await holdsWithin(this.context.environment, isReconciled, RECONCILE_TIMEOUT_MS, LOOK_MS)
    const debts: Items = {}
    for (const { amount, text } of session.debts) addItems(debts, text, Number(amount))
    const found = { items: { ...state.items }, debts, awaited: session.awaitedServers }
    return session.close().then(
      () => ({ type: 'inventory', player: character.name, login, ...found }),
      () => null,
    )
  }

  private async awaitHoppers(chunk: HopperChunk): Promise<void> {
    const before = chunk.contents
    if (!(await holdsWithin(this.context.environment, () => chunk.contents !== before, HOPPER_TIMEOUT_MS)))
      throw new ProcessFailure('the hoppers move no items')
  }

  private async open(character: Character): Promise<Visit | undefined> {
    const { log } = this
    const { witness } = this.context
    const { name: player } = character
    let visit: Visit | undefined
    await log.attempt({ type: 'login', player }, async (login) => {
      const onLoaded = async (state: PlayerState) => {
        // The log comes first, since the judge must find the origin of every login that a save names.
        await log.add(login, { loadedAt: witness.now(), loaded: state.point })
        state.point = { login, gift: 0 }
      }
      const opened = await this.game.logIn(player, onLoaded)
      const { isAccepted, session } = opened
      // However the session ends, a further `close` tells whether its last save is stored.
      session.signal.addEventListener('abort', () =>
        session.close().then(
          () => log.add(login, { savedAt: witness.now() }),
          () => undefined,
        ),
      )
      visit = { ...opened, login, character }
      return { awaited: session.awaitedServers, ...(isAccepted && { accepted: true }) }
    })
    return visit
  }

  private async keepMoving(visit: Visit): Promise<void> {
    const { signal } = visit.session
    for (;;) {
      await pause(this.context.environment.scheduler, this.random.integer(0, 2 * MEAN_PAUSE_MS), signal)
      if (this.isResting || signal.aborted) return
      const { oldVaults } = this.context.params
      if (oldVaults && this.random.chance(OLD_VAULT_SHARE))
        await this.openOldVault(visit, pickOldVault(this.random, oldVaults))
      else await this.move(visit, chooseMove(this.random, visit.character))
      if (this.context.params.added === 'disposable')
        visit.state.point = { ...visit.state.point!, movedAt: this.context.witness.now() }
    }
  }

  /** Looks into a vault that is known to be full, and takes a coin. */
  private openOldVault({ login, session }: Visit, storage: string): Promise<boolean> {
    const { standing } = this.context.node.status()
    return this.log.attempt(
      { type: 'take', login, storage, asked: { [COIN]: 1 }, isFull: true, standing },
      async () => {
        const vault = session.storage(storage)
        const [page, { amount, shortfall }] = await Promise.all([vault.list(), vault.take(COIN, 1)])
        const isShownEmpty = page.entries.length === 0 && !page.incomplete
        const isSaidEmpty = shortfall?.reason === 'storage-lacks' && !shortfall.loading
        return {
          moved: Number(amount),
          shortfall: shortfall?.message,
          toldEmpty: isShownEmpty || isSaidEmpty,
        }
      },
    )
  }

  private move({ login, session }: Visit, wish: Wish, isDue = false): Promise<boolean> {
    if (wish.kind === 'trade')
      return this.log.attempt(
        { type: 'trade', login, storage: SHOP, asked: { [COIN]: PRICE, [WARE]: 1 } },
        () => buy(session).then(() => ({ moved: 1 })),
      )
    const { amount, item, kind, storage } = wish
    const intent = { type: kind, login, storage, asked: { [item]: amount }, ...(isDue && { isDue }) }
    return this.log.attempt(intent, async () => {
      const receipt = await session.storage(storage)[kind](item, amount)
      return { moved: Number(receipt.amount), shortfall: receipt.shortfall?.message }
    })
  }

  private async keepGiving(): Promise<void> {
    while (!this.isResting) {
      const [from, to] = this.random.shuffle([...this.visits.values()])
      if (from && to) await this.give(from, to, { isDeal: true })
      await pause(this.context.environment.scheduler, GIFT_PAUSE_MS)
    }
  }

  private give(from: Visit, to: Visit, { isDeal }: { readonly isDeal: boolean }): Promise<boolean> {
    const given = this.giving.then(() => {
      const item = this.random.pick(Object.keys(from.state.items))
      const amount = this.random.integer(1, 16)
      const number = this.log.nextNumber
      const handOver = () => {
        addItems(from.state.items, item, -amount)
        addItems(to.state.items, item, amount)
        for (const { state } of [from, to]) state.point = { ...state.point!, gift: number }
      }
      return this.log.attempt(
        { type: 'gift', number, from: from.login, to: to.login, item, amount, isDeal },
        async () => {
          if (from.session.signal.aborted || to.session.signal.aborted || from.state.items[item]! < amount)
            return { outcome: 'failed' }
          if (isDeal) this.context.node.saves.together([from.session, to.session], handOver)
          else handOver()
          return {}
        },
      )
    })
    this.giving = given
    return given
  }
}
