import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { Run } from '../../run/run.js'
import { STARTING_ITEMS, TRAVELLERS_ITEM, TRAVELLERS_STORAGES } from '../../run/travellers.js'
import type { GameLane } from '../game-lane.js'
import { PASSING, type Result } from './results.js'

const RETRY_MS = 100
const MOST_WRITE_MS = 300
const CHEAT_SHARE = 0.03
const SCOPES = ['player', 'player', 'world'] as const

/** What the engine writes for a player or a chest. */
interface Save {
  /** Includes the items that are on their way to a storage. */
  readonly held: number
  readonly mark?: string
  readonly position?: number
  readonly number?: string
}

interface Holder {
  readonly scope: Readonly<Record<string, string>>
  stored: Save
  live: Save
  stage: 'loading' | 'opening' | 'ready'
  isMoving: boolean
  /** A cheat keeps the engine from writing his state, until the next start. */
  isUnsaveable: boolean
  hasMissedSave: boolean
}

/**
 * A game whose engine writes two players, a chest with a hopper and a plain chest in whole autosaves. They hand items to
 * each other without a session knowing, so a debt may fall on somebody who has nothing.
 */
export class EngineGame {
  private readonly holders: readonly Holder[]
  private plain = { stored: STARTING_ITEMS, live: STARTING_ITEMS }
  private starts = 0
  private isSaving = false
  private unconfirmed = 0

  constructor(
    private readonly run: Run,
    public lane: GameLane,
    private readonly random: SeededRandom,
  ) {
    const save = { held: STARTING_ITEMS }
    this.holders = SCOPES.map((kind, number) => ({
      scope: { [kind]: `${lane.server.name}-${number}` },
      stored: save,
      live: save,
      stage: 'loading',
      isMoving: false,
      isUnsaveable: false,
      hasMissedSave: false,
    }))
    this.load()
  }

  /** The items with which the game has begun. */
  get kit(): number {
    return (this.holders.length + 1) * STARTING_ITEMS
  }

  get storedItems(): number {
    return this.holders.reduce((sum, { stored }) => sum + stored.held, this.plain.stored)
  }

  /** Whether all sessions are open, and the node knows that their saves are on disk. */
  get isAtRest(): boolean {
    return this.unconfirmed === 0 && !this.isSaving && !this.needsAutosave
  }

  get needsAutosave(): boolean {
    return this.holders.some(({ live, stage, stored }) => stage === 'loading' || stored !== live)
  }

  /** The game is killed, and loads its saves in any order. So is the `other` one, and the two change servers. */
  crash(other: EngineGame = this): void {
    const { lane } = this
    this.lane = other.lane
    other.lane = lane
    for (const game of new Set([this, other])) {
      game.lane.restart()
      game.load()
    }
  }

  act(): void {
    const { plain, random } = this
    const [one, other] = [random.pick(this.holders), random.pick(this.holders)]
    // A cheat who hands items to somebody who gets saved doubles them with any engine, so this one only banks.
    const hands = !one.isMoving && !one.isUnsaveable && !other.isUnsaveable
    const amount = random.integer(0, one.live.held)
    const action = random.pick(['insert', 'insert', 'take', 'take', 'hand', 'put', 'fetch'] as const)
    if (action === 'insert' || action === 'take')
      this.move(one, action, action === 'take' ? STARTING_ITEMS : amount)
    else if (hands && action === 'hand') {
      add(one, -amount)
      add(other, amount)
    } else if (hands) {
      const put = action === 'put' ? amount : -random.integer(0, plain.live)
      add(one, -put)
      plain.live += put
    }
  }

  /** Writes everything in one step, after a while, and confirms it unless a crash comes between. */
  autosave(mayCheat: boolean): void {
    if (this.isSaving) return
    const { random, starts } = this
    const plain = this.plain.live
    const saves = this.holders.map((holder) => ({
      holder,
      save: holder.isUnsaveable ? undefined : holder.live,
    }))
    this.isSaving = true
    for (const holder of this.holders)
      holder.isUnsaveable ||= mayCheat && holder.stage === 'ready' && random.chance(CHEAT_SHARE)
    this.run.cluster.after(random.integer(0, MOST_WRITE_MS), () => {
      if (starts !== this.starts) return
      this.isSaving = false
      this.plain.stored = plain
      for (const { holder, save } of saves) {
        holder.hasMissedSave = !save
        holder.stored = save ?? holder.stored
        if (save && holder.stage !== 'loading' && save.mark === holder.live.mark) this.confirm(holder, save)
      }
    })
  }

  private load(): void {
    const starts = ++this.starts
    this.plain.live = this.plain.stored
    this.isSaving = false
    this.unconfirmed = 0
    for (const holder of this.holders) {
      const fresh = { stage: 'loading', isMoving: false, isUnsaveable: false, hasMissedSave: false } as const
      Object.assign(holder, fresh, { live: holder.stored })
      this.open(holder, starts, this.random.integer(0, 3 * RETRY_MS))
    }
  }

  private open(holder: Holder, starts: number, afterMs: number): void {
    this.run.cluster.after(afterMs, () => {
      if (starts !== this.starts) return
      const { held: _held, ...stamp } = holder.live
      const operation = { op: 'saves.open', scope: holder.scope, ...stamp, timeoutMs: 1_000 }
      this.lane.call<Result>(
        operation,
        ({ corrections = [], count, error, mark, number, position, ready }) => {
          if (count) this.fail('U22', 'a save that is up to date is corrected')
          if (error && !PASSING.has(error.code)) this.fail('U2', `a save cannot be loaded: ${error.message}`)
          if (mark === undefined) return this.open(holder, starts, RETRY_MS)
          if (corrections.length > 0)
            this.fail('U15', `${JSON.stringify(holder.scope)} is corrected by ${corrections[0]!.amount}`)
          holder.live = { held: holder.live.held, mark, position: position!, number: number! }
          holder.stage = ready ? 'ready' : 'opening'
        },
      )
    })
  }

  private confirm(holder: Holder, { mark, position }: Save): void {
    this.unconfirmed++
    this.lane.call<Result>({ op: 'saves.confirm', session: mark, position }, ({ error }) => {
      this.unconfirmed--
      if (error) this.fail('U2', `an autosave cannot be confirmed: ${error.message}`)
      holder.stage = 'ready'
    })
  }

  private move(holder: Holder, op: 'insert' | 'take', amount: number): void {
    if (holder.stage !== 'ready' || holder.isMoving || holder.hasMissedSave || amount === 0) return
    const place = { storage: this.random.pick(TRAVELLERS_STORAGES), item: TRAVELLERS_ITEM }
    const operation = {
      op,
      ...place,
      amount,
      session: holder.live.mark,
      ...(op === 'take' && { timeoutMs: 200 }),
    }
    holder.isMoving = true
    this.lane.call<Result>(operation, ({ amount: moved = '0', error, position = 0 }) => {
      if (error && !PASSING.has(error.code)) this.fail('U2', `${op} has failed: ${error.message}`)
      holder.isMoving = false
      add(holder, Number(moved) * (op === 'take' ? 1 : -1))
      holder.live = { ...holder.live, position: Math.max(holder.live.position!, position) }
    })
  }

  private fail(invariant: string, message: string): void {
    this.run.fail(invariant, message, this.lane.server.number)
  }
}

function add(holder: Holder, amount: number): void {
  holder.live = { ...holder.live, held: holder.live.held + amount }
}
