/**
 * Tells which deed has moved which items on one server. The game's code runs in turns: an action begins, or a `sleep` ends, and the turn
 * lasts until the promise reactions of that event have run. Whatever differs after a turn is its deed's work. Hoppers, corrections and
 * takes that have waited change items between turns.
 */

import { countingAccess } from '../../node/access/counting.js'
import { afterReactions, currentLabel } from '../../platform/async-trace.js'
import type { GameServer } from '../../server/game-server.js'
import { Deed } from './deed.js'
import type { Stage } from './hosts.js'
import type { ItemCounter } from './item-counter.js'
import { ItemSums } from './item-sums.js'
import type { SaveKind } from './tallies.js'
import { requireNoProfit } from './worth.js'

/** A second login leaves the game with two states of one save. */
const STATES_A_SAVE = 2
const TABLES = "the game's tables"

interface Watched {
  readonly kind: SaveKind
  readonly id: string
  readonly state: unknown
  fingerprint: string
  items: ItemSums
}

export class MoveWatcher {
  private watched: Watched[] = []
  /** What the last look has found in the storages and in the game's own tables. */
  private elsewhere = new Map<string, ItemSums>()
  private turn: Deed | undefined

  constructor(
    private readonly stage: Stage,
    private readonly serverId: string,
    private readonly server: GameServer,
    private readonly counter: ItemCounter,
  ) {}

  loaded(kind: SaveKind, id: string, state: unknown): void {
    const outdated = this.watched.filter((each) => each.kind === kind && each.id === id).at(-STATES_A_SAVE)
    this.watched = this.watched.filter((each) => each !== outdated)
    const items = attempt(() => this.counter.byInventory(kind, state).items) ?? new ItemSums()
    this.watched.push({ kind, id, state, fingerprint: fingerprintOf(state), items })
  }

  kindOf(state: unknown): SaveKind | undefined {
    return this.watched.find((each) => each.state === state)?.kind
  }

  /** The deed whose code is about to run, or is running. */
  get caller(): Deed {
    const label = currentLabel()
    if (label instanceof Deed) return label
    return this.turn && !this.turn.action ? this.turn : new Deed(`${this.serverId} ticks`)
  }

  /** Begins a turn before any of its code has run. */
  begin(deed: Deed): void {
    this.look(() => this.turn)
    this.open(deed)
  }

  /**
   * Begins a turn whose code has run already, as after an awaited take. This has to guess, and gives the deed only the changes of
   * its own states since the last look.
   */
  resumed(deed: Deed): void {
    if (this.turn === deed) return
    this.look((state) => (deed.states.has(state) ? deed : this.turn))
    this.open(deed)
  }

  private open(deed: Deed): void {
    const { stage, turn } = this
    if (turn) requireNoProfit(stage, this.counter, turn)
    this.turn = deed
    if (turn) return
    afterReactions(() => {
      this.look(() => this.turn)
      requireNoProfit(stage, this.counter, this.turn!)
      this.turn = undefined
    })
  }

  /** @param doerOf names the deed that has changed a state, or with undefined the places outside saves */
  private look(doerOf: (state: unknown) => Deed | undefined): void {
    if (this.stage.isGameOver) return
    for (const each of this.watched) this.lookAtSave(each, doerOf(each.state))
    const [before, deed] = [this.elsewhere, doerOf(undefined)]
    this.elsewhere = this.countElsewhere()
    if (!deed) return
    for (const place of new Set([...before.keys(), ...this.elsewhere.keys()]))
      this.credit(deed, place, new ItemSums(this.elsewhere.get(place)).add(before.get(place) ?? [], -1n))
  }

  private lookAtSave(save: Watched, deed: Deed | undefined): void {
    const fingerprint = fingerprintOf(save.state)
    if (fingerprint === save.fingerprint) return
    save.fingerprint = fingerprint
    const counted = attempt(() => this.counter.byInventory(save.kind, save.state))
    if (!counted) return
    const { items, uncounted } = counted
    const change = new ItemSums(items).subtract(save.items)
    save.items = items
    if (!deed) return
    this.credit(deed, deed.action && [...deed.states][0] === save.state ? '' : save.id, change)
    // Later loot may cover an overdraft, and a save that is refused takes a NaN back, so the final count can miss both.
    const { story, test } = this.stage
    for (const item of uncounted)
      story.fail('uncountable', `${save.id} has an amount of ${item} that is no count`)
    const overdrawn = new ItemSums([...items].filter(([, amount]) => amount < 0n))
    if (!overdrawn.isEmpty && !test.allowOverdrafts)
      story.fail('overdrawn', `${save.id} is overdrawn, with ${overdrawn.describe()}`)
  }

  /** Storages are compared by their totals, which cost the same however many kinds they have. */
  private countElsewhere(): Map<string, ItemSums> {
    const { shared, test } = this.stage
    const places = new Map([
      [TABLES, attempt(() => this.counter.declared(test.itemsIn(shared))) ?? new ItemSums()],
    ])
    for (const { name, totalItems, world } of countingAccess(this.server.node).storages())
      places.set(
        `storage ${[world ?? [], name].flat().join('/')}`,
        new ItemSums([['items', BigInt(totalItems)]]),
      )
    return places
  }

  private credit(deed: Deed, place: string, change: ItemSums): void {
    if (change.isEmpty) return
    deed.hasMovedItems = true
    this.stage.story.moved(deed, place, change)
  }
}

/** A state that JSON cannot hold is for its save to refuse. */
export function fingerprintOf(state: unknown): string {
  try {
    return JSON.stringify(state)
  } catch (error) {
    return String(error)
  }
}

/** A game's items may be unreadable between two of its turns. If they stay so, the session or the final count reports it. */
function attempt<Result>(count: () => Result): Result | undefined {
  try {
    return count()
  } catch {
    return undefined
  }
}
