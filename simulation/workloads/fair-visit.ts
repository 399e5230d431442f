import {
  InsufficientQuantityError,
  OutcomeUnknownError,
  SaveUnverifiableError,
} from '../../src/base/model/errors.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { unwrapState } from '../../src/saves/core/save-envelope.js'
import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import { type ItemCounts, plainInventory } from '../../src/saves/inventory/plain-inventory.js'
import type { NewSave } from '../../src/saves/save-options.js'
import type { SaveSession } from '../../src/saves/session/save-session.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import type { ReplicatedRow } from './replicated-row.js'

export const STALL = 'stall'
const COIN = 'sim:coin'
const STARTING_COINS = 10_000
const MOST_PAUSE_MS = 120
const MOST_STORE_MS = 30
/** How soon a server crashes after an insertion, and for how long. */
const CRASH_MS = 300
const REFUSALS = new Set([
  'ABORTED',
  'CONFLICT',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'NOT_RUNNING',
  'OUTCOME_UNKNOWN',
  'OVERLOADED',
  'SAVE_CALLBACK_FAILED',
  'SAVE_OWNER_UNAVAILABLE',
  'SAVE_WRITE_STALLED',
  'SCOPE_CLOSED',
])

/** The ranks are the game's own state, and each has cost a coin. */
interface Belongings {
  readonly items: ItemCounts
  readonly ranks: number
}

/** A player who begins with the sword of this serial number. */
export interface Fairgoer {
  readonly name: string
  readonly serial: number
  readonly row: ReplicatedRow<Belongings>
}

const sword = (serial: number, wear: number) => `sim:sword{serial:${serial},wear:${wear}}`

/** Undefined for anything but a sword. */
export function serialOf(item: string): number | undefined {
  const found = /serial:(\d+)/.exec(item)
  return found ? Number(found[1]) : undefined
}

/** The items and the debts of a save. */
export function contentsOf(envelope: unknown) {
  const { debts, state } = unwrapState(envelope, 'a fairgoer')
  return { ...(state as Belongings), debts }
}

/** One login, in which the player buys ranks, wears swords out and passes them on through the stall. */
export class FairVisit {
  /** Whether the last save is stored. */
  hasLeft = false
  private readonly generation: number
  private readonly items: ItemCounts
  private ranks = 0
  /** The coins and ranks after the login's corrections, which no purchase changes. */
  private worth: number | undefined
  private isOver: boolean

  constructor(
    private readonly run: Run,
    private readonly player: Fairgoer,
    readonly server: Server<MeshNode>,
    private readonly random: SeededRandom,
    private readonly leavesAtUs: number,
  ) {
    this.generation = server.generation
    this.items = { [COIN]: STARTING_COINS, [sword(player.serial, 0)]: 1 }
    this.isOver = server.node === undefined
    const end = () => {
      this.isOver = true
    }
    attempt(run, server, `${player.name} visits the fair`, (node) => this.stay(node).finally(end), REFUSALS)
  }

  get isActive(): boolean {
    return !this.isOver && this.server.generation === this.generation && this.server.node !== undefined
  }

  get isOpening(): boolean {
    return this.isActive && this.worth === undefined
  }

  private async stay(node: MeshNode): Promise<void> {
    const { player, random, run, server } = this
    const session = await this.open(node).catch((error: unknown) => {
      if (error instanceof SaveUnverifiableError)
        run.fail('U10', `a failover has cost ${player.name} a save: ${textOf(error)}`, server.number)
      throw error
    })
    run.checked('U10')
    this.worth = this.items[COIN]! + this.ranks
    while (run.nowUs < this.leavesAtUs && !session.signal.aborted) {
      attempt(run, server, `${player.name} acts`, () => this.act(node, session), REFUSALS)
      await pauseOf(node, random.uniform() * MOST_PAUSE_MS)
    }
    await session.close()
    this.hasLeft = true
  }

  private open(node: MeshNode): Promise<SaveSession> {
    const { name, row } = this.player
    const plain = plainInventory(this.items)
    const travel = () => pauseOf(node, this.random.uniform() * MOST_STORE_MS)
    return node.saves.open<Belongings>(
      { player: name },
      {
        comparesAndSwaps: true,
        read: () => travel().then(() => row.visible),
        write: async (save, { replaces }) => {
          if (save.mark !== replaces) this.check(save)
          await travel()
          row.swap(save, replaces)
        },
        inventory: plain.inventory,
        identityComponent: 'serial',
        snapshot: () => ({ items: plain.snapshot(), ranks: this.ranks }),
        apply: (saved) => {
          plain.apply(saved?.items)
          this.ranks = saved?.ranks ?? 0
        },
        autosaveMs: 700,
        takeOverAfterMs: undefined,
        timeoutMs: 3_000,
        callbackTimeoutMs: 1_000,
      },
    )
  }

  private async act(node: MeshNode, session: SaveSession): Promise<void> {
    const { items, random } = this
    const stall = session.storage(STALL)
    const held = Object.keys(items).find((item) => item !== COIN)
    const kind = random.uniform()
    if (kind < 0.3) await Promise.all([this.buyRank(session), random.chance(0.3) && session.save()])
    else if (kind < 0.6) {
      const [offer] = node.storage(STALL).visibleItems()
      if (!offer) return
      if (this.run.options.backedOnly || random.chance(0.5))
        await stall.take(offer.item, 1, { timeoutMs: 500 })
      else this.snatch(node, session, offer.item)
    } else if (held && kind < 0.8) {
      const worn = held.replace(/wear:(\d+)/, (_, wear) => `wear:${Number(wear) + 1}`)
      items[worn] = (items[worn] ?? 0) + items[held]!
      delete items[held]
    } else if (held) {
      stall.insert(held, 1)
      if (this.player.row.isApart) this.crashSoon()
    }
  }

  /** Only a provisional withdrawal gets at a sword whose insertion is not saved, and so can leave somebody owing it. */
  private snatch(node: MeshNode, { scope }: SaveSession, item: string): void {
    try {
      node.storage(STALL).withdrawNow(item, 1, { scope, mode: 'optimistic' })
    } catch (error) {
      // The rights of a lost disk are out of everybody's reach until its successor has reclaimed them.
      const isStranded = error instanceof InsufficientQuantityError && error.attainable < error.visible
      if (isStranded && this.run.options.lostDisk) return
      throw error
    }
    this.items[item] = (this.items[item] ?? 0) + 1
  }

  /** Another player has the time to take a sword whose insertion cannot be saved. */
  private crashSoon(): void {
    const { leavesAtUs, run, server } = this
    if (run.nowUs + 2 * CRASH_MS * 1_000 >= leavesAtUs) return
    run.cluster.after(CRASH_MS, () => {
      if (!this.isActive) return
      server.kill()
      run.cluster.after(CRASH_MS, () => server.start())
    })
  }

  private async buyRank(session: SaveSession): Promise<void> {
    try {
      await session.storage('till').trade([{ item: COIN, insert: 1 }])
    } catch (error) {
      // The coin has moved, and the disk has yet to accept that.
      if (!(error instanceof OutcomeUnknownError)) throw error
    }
    this.ranks += 1
  }

  private check({ mark, state }: NewSave<Belongings>): void {
    const { player, run, server, worth } = this
    if (worth === undefined) return
    const { debts, items, ranks } = contentsOf(state)
    run.checked('U8')
    if (!parseSaveMark(mark)!.isClean && items[COIN]! + ranks !== worth)
      run.fail('U8', `a save of ${player.name} has a payment without its rank`, server.number)
    run.checked('U9')
    const serials = Object.keys(items).flatMap((item) => serialOf(item) ?? [])
    const missed = debts.find(({ amount, text }) => amount < 0n && serials.includes(serialOf(text)!))
    if (missed) run.fail('U9', `${player.name} owes ${missed.text}, and keeps that sword`, server.number)
  }
}
