import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { SaveSession } from '../../src/saves/session/save-session.js'
import { type Buyer, orderId, type Purse, SHOP, STARTING_ITEMS } from '../checkers/ids-follow-saves.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import { countedItems } from './counted-items.js'

const MOST_PAUSE_MS = 150
const OPEN_TIMEOUT_MS = 3_000
const SAVE_SHARE = 0.08

/** One login of a buyer. It ends with a logout, with another login of the buyer, or with the server's process. */
export class Shopping {
  private readonly generation: number
  private readonly purse: Purse = { items: STARTING_ITEMS, next: 0 }
  private isOpen = false
  private isOver: boolean
  private isLeaving = false
  /** Whether the last save has been written. */
  hasLeft = false

  constructor(
    private readonly run: Run,
    private readonly buyer: Buyer,
    readonly server: Server<MeshNode>,
    private readonly random: SeededRandom,
    /** The buyer logs out at this time at the latest, even from a session that no later login has fenced. */
    private readonly untilUs: number,
  ) {
    this.generation = server.generation
    this.isOver = server.node === undefined
    attempt(run, server, `${buyer.name} shops`, (node) =>
      this.stay(node).finally(() => {
        this.isOver = true
      }),
    )
  }

  get isActive(): boolean {
    return !this.isOver && this.server.generation === this.generation && this.server.node !== undefined
  }

  get isOpening(): boolean {
    return this.isActive && !this.isOpen
  }

  leave(): void {
    this.isLeaving = true
  }

  private async stay(node: MeshNode): Promise<void> {
    const { buyer, purse, random } = this
    const session = await node.saves.open<Purse>(
      { player: buyer.name },
      {
        ...buyer.save.options,
        inventory: countedItems(
          buyer.item,
          () => purse.items,
          (amount) => {
            purse.items += amount
          },
        ),
        apply: (state) => Object.assign(purse, state),
        snapshot: () => purse,
        // A session with take-over refuses operation ids.
        takeOverAfterMs: undefined,
        timeoutMs: OPEN_TIMEOUT_MS,
      },
    )
    this.isOpen = true
    const isHost = buyer.world === undefined || node.worlds.list().includes(buyer.world)
    try {
      while (!this.isLeaving && this.run.nowUs < this.untilUs && !session.signal.aborted) {
        if (random.chance(SAVE_SHARE)) await session.save()
        else if (isHost) this.order(node, session)
        await pauseOf(node, random.uniform() * MOST_PAUSE_MS)
      }
    } finally {
      await session.close()
    }
    this.hasLeft = true
  }

  /** An order is the same call whenever it is placed, so a server that still holds its id answers without complaint. */
  private order(node: MeshNode, { scope }: SaveSession): void {
    const { buyer, purse, run } = this
    const { next } = purse
    const operationId = orderId(buyer, next)
    const draw = run.cluster.kernel.random.fork(operationId)
    const amount = draw.integer(1, 9)
    const shop = node.storage(SHOP, buyer.world === undefined ? {} : { world: buyer.world })
    buyer.attempted = Math.max(buyer.attempted, next + 1)
    // Others may have emptied the shop, and then the buyer fills it first.
    const isWithdrawal = draw.chance(0.5)
    if (isWithdrawal && shop.visible(buyer.item) < amount) {
      shop.deposit(buyer.item, amount, { scope })
      purse.items -= amount
      return
    }
    if (isWithdrawal) shop.withdrawNow(buyer.item, amount, { scope, operationId, mode: 'optimistic' })
    else shop.deposit(buyer.item, amount, { scope, operationId })
    purse.items += isWithdrawal ? amount : -amount
    purse.next += 1
  }
}
