import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { SeededRandom } from '../../base/util/seeded-random.js'
import { uuidV7 } from '../../base/util/uuid.js'
import { MOVED_FROM, type Operation } from '../core/history/records.js'
import type { Operations } from './operations.js'

/** The pause between two operations of one client. */
const THINK_MS = 40
const MAX_THINK_MS = 400
const PLAYERS = 12
const ITEMS = ['diamond', 'iron_ingot', 'elytra', 'beacon', 'bread'].map((name) => `minecraft:${name}`)
const VAULT = 'vault'
/**
 * Each item in this storage is deposited once and never withdrawn, so a missing item identifies the lost deposit.
 */
const MUSEUM = 'museum'
const LOCKS = ['market', 'auction']
export const STATE_KEYS = ['weather', 'motd']
const MOST = 16

/** An operation that a client has chosen and not yet begun. */
type Wish = Operation extends infer Kind ? (Kind extends Operation ? Omit<Kind, Common> : never) : never
type Common = 'id' | 'server' | 'client' | 'start' | 'end' | 'outcome' | 'error'

/**
 * The clients of one server. Players trade items, and the others use strong keys, locks, events, state and
 * checkpoints.
 */
export class Clients {
  private isResting = true
  private working: Promise<unknown> = Promise.resolve()
  private readonly anchors: string[] = []
  private transfer: string | undefined
  /** The deposit that the cashier takes out next. */
  private paid: string | undefined
  private readonly random: SeededRandom

  constructor(
    private readonly environment: Environment,
    private readonly operations: Operations,
    private readonly options: {
      readonly server: string
      /** A clone runs on a copy of the server's directory, and only deposits. */
      readonly isClone: boolean
      /** A disposable server refuses withdrawals outside sessions, so its clients only deposit too. */
      readonly isDisposable: boolean
      readonly seed: number
      /** The number of the last operation of this server's earlier processes. */
      readonly lastNumber: number
      readonly now: () => number
    },
  ) {
    const { server, seed, lastNumber } = options
    this.random = new SeededRandom(seed).fork(server).fork(lastNumber)
    this.number = lastNumber
  }

  private number: number

  play(): void {
    if (!this.isResting) return
    this.isResting = false
    const players = Array.from({ length: PLAYERS }, (_, player) =>
      this.work(`player-${player + 1}`, (random) => this.playerWish(random)),
    )
    const others =
      this.options.isClone || this.options.isDisposable
        ? []
        : [
            this.work('builder', (random) => this.builderWish(random)),
            this.work('clerk', (random) => ({
              type: random.pick(['write-key', 'read-key'] as const),
              key: random.pick(['anchor', 'transfer'] as const),
            })),
            this.work('game', (random) => this.gameWish(random)),
            this.work('cashier', () => this.cashierWish()),
          ]
    this.working = Promise.all([...players, ...others])
    // `rest` is always called, and reports the failure.
    this.working.catch(() => undefined)
  }

  async rest(): Promise<void> {
    this.isResting = true
    await this.working
    await this.operations.settled()
  }

  private async work(client: string, wish: (random: SeededRandom) => Wish): Promise<void> {
    const random = this.random.fork(client)
    while (!this.isResting) {
      const { server, now } = this.options
      this.number += 1
      const { id } = this
      const made = { ...wish(random), id, server, client, start: now(), outcome: 'unknown' } as Operation
      await this.operations.perform(made)
      await pause(this.environment.scheduler, random.delay(THINK_MS, MAX_THINK_MS))
    }
  }

  /** The id of the operation that is being chosen. */
  private get id(): string {
    return `${this.options.isClone ? 'clone-' : ''}${this.options.server}-${this.number}`
  }

  private cashierWish(): Wish {
    const coins = { storage: 'purse', item: `coin:${this.options.server}` }
    const within = this.paid
    this.paid = within === undefined ? this.id : undefined
    return within === undefined
      ? { type: 'deposit', ...coins, amount: 2 }
      : { type: 'withdraw', ...coins, amount: 1, mode: 'optimistic', within }
  }

  private gameWish(random: SeededRandom): Wish {
    return random.pick<Wish>([
      { type: 'publish' },
      { type: 'set-state', key: random.pick(STATE_KEYS) },
      { type: 'get-state', key: random.pick(STATE_KEYS) },
      { type: 'deposit', storage: MOVED_FROM, item: `parcel:${this.id}`, amount: 1 },
      { type: 'checkpoint', storage: 'barrel', item: `saved:${this.id}`, amount: 3 },
    ])
  }

  private playerWish(random: SeededRandom): Wish {
    const item = random.pick(ITEMS)
    const amount = random.integer(1, MOST)
    const kind = random.uniform()
    const { isClone, isDisposable } = this.options
    if (kind < 0.4 && !isClone) return { type: 'deposit', storage: VAULT, item, amount }
    if (kind < 0.5 || isClone || isDisposable) {
      const relic = `relic:${this.id}`
      return {
        type: 'deposit',
        storage: MUSEUM,
        item: relic,
        amount: 1,
        majority: !isClone && random.chance(0.3),
      }
    }
    if (kind < 0.75) return { type: 'withdraw', storage: VAULT, item, amount, mode: 'optimistic' }
    if (kind < 0.85) return { type: 'withdraw', storage: VAULT, item, amount, mode: 'backed' }
    // A trade.
    const other = random.pick(ITEMS.filter((each) => each !== item))
    const changes = [
      { storage: VAULT, item, amount: -amount },
      { storage: VAULT, item: other, amount },
    ]
    return { type: 'batch', changes }
  }

  private builderWish(random: SeededRandom): Wish {
    const kind = random.uniform()
    if (kind < 0.4) return { type: 'lock', lock: random.pick(LOCKS) }
    if (kind < 0.55) {
      const former = this.transfer
      this.transfer = former ? undefined : uuidV7(this.environment)
      return former
        ? { type: 'delete-transfer', transfer: former }
        : { type: 'create-transfer', transfer: this.transfer! }
    }
    if (kind < 0.9 || this.anchors.length === 0) {
      const anchor = uuidV7(this.environment)
      this.anchors.push(anchor)
      return { type: 'create-anchor', anchor }
    }
    return { type: 'delete-anchor', anchor: this.anchors.shift()! }
  }
}
