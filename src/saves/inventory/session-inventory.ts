import { ConflictError, InvalidArgumentError } from '../../base/model/errors.js'
import type { ItemKey, PreparedItem } from '../../base/model/items/item-key.js'
import type { Timer } from '../../base/ports/environment.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { checkActor, MAX_ACTOR_LENGTH } from '../../durable/ledger/entry.js'
import { type Container, checkContainer } from '../../items/containers/container.js'
import { directAccessTo } from '../../items/containers/direct-access.js'
import {
  type ContainerAudit,
  GuardedContainer,
  type Method,
} from '../../items/containers/guarded-container.js'
import { ContainerCounter, forOneMove, type ItemReader, type Tally } from '../../items/containers/tally.js'
import type { Amount } from '../../items/storage/amounts.js'
import { isUndecided } from '../../state/partition/provisional.js'
import { otherStatesOf } from '../core/item-identity.js'
import type { SaveDebt } from '../core/save-envelope.js'
import type { SessionOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import { asMachine, inRound, withOneLookup } from './container-lookup.js'
import { Custody } from './custody.js'
import { holderOf } from './holder.js'
import { InventoryChanges } from './inventory-changes.js'
import { hasNamespace, provideItemNames } from './item-names.js'
import { SavedStock } from './saved-stock.js'
import { isIgnored, type ProbedState } from './state-probe.js'

/** The game does not report changes of its inventory, so open debts are tried again at this interval. */
const SETTLE_EVERY_MS = 1_000

/** How many of an item the machine with the name `by` may put into storages at present. */
type MachineLimit = (by: string | undefined, item: PreparedItem) => number

/**
 * The containers of one save, and their *debts*: items that a correction could not give or take yet. `by` is the name
 * of a container. A debt counts as part of the inventory. The save has both, so *settling* a debt, which gives or takes
 * its items, involves no storage.
 */
export class SessionInventory {
  /** The `by` of moves for which the game names nobody. */
  readonly defaultName: string
  readonly changes: InventoryChanges
  readonly custody: Custody
  /** What the containers held before `clear`. */
  private clearedStock: SavedStock | undefined
  /** One entry for each container and item that a correction has named, until it is settled. */
  private readonly owed = new Map<string, SaveDebt>()
  /** The counter of each container, for as long as the game keeps the container. */
  private readonly counters = new WeakMap<Container<Amount>, ContainerCounter>()
  /** The containers that are known to be part of the saved state, until the game removes them. */
  private readonly proven = new Set<string | undefined>()
  private timer: Timer | undefined
  /** Whether a move is under way, so that a container and its storage may disagree. */
  isMoving = false
  private hasAlerted = false
  private omitsNamespace = false
  private machineLimit: MachineLimit | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly scope: string,
    private readonly containers: Container<Amount> | ReadonlyMap<string, Container<Amount>>,
    private readonly ending: AbortSignal,
    private readonly options: Pick<
      SessionOptions<unknown>,
      'deliverTo' | 'identityComponent' | 'onInventoryChanged'
    >,
  ) {
    this.changes = new InventoryChanges(options.onInventoryChanged, ending, (error) =>
      parts.alert({ scope, error }, `onInventoryChanged() has failed: ${String(error)}`),
    )
    this.custody = new Custody(scope, () =>
      withOneLookup(containers, () => this.names().map((by) => holderOf(this.containerOf(by)!))),
    )
    this.defaultName = scope.length <= MAX_ACTOR_LENGTH ? scope : scope.slice(scope.indexOf(':') + 1)
    if (!(containers instanceof Map)) requireSynchronous(containers as Container<Amount>)
  }

  /** Records whether the game leaves out the namespace when it names items, so that new items can be spelt in the same way. */
  noteItemSpelling(item: string | ItemKey): void {
    this.omitsNamespace ||= !hasNamespace(typeof item === 'string' ? item : item.id)
  }

  debts(): SaveDebt[] {
    return [...this.owed.values()].map((debt) => jsonSafe({ ...debt }))
  }

  /** Records a debt. It is settled with the next move or save, or within a second. */
  owe({ amount, by: name, text }: SaveDebt): void {
    const by = this.containers instanceof Map ? name : undefined
    const key = keyOf({ by, text })
    const sum = amount + (this.owed.get(key)?.amount ?? 0n)
    if (sum === 0n) this.owed.delete(key)
    else this.owed.set(key, { text, amount: sum, by })
  }

  /** As `SaveApplyContext.give`. @throws InvalidArgumentError */
  give(item: string | ItemKey, amount: number | bigint, by: string | undefined): void {
    if (typeof amount !== 'bigint' && !Number.isSafeInteger(amount))
      throw new InvalidArgumentError(`give: the amount must be a whole number, not ${String(amount)}`)
    if (this.containers instanceof Map) this.require(by)
    this.owe({ text: this.parts.prepare(item).text, amount: BigInt(amount), by })
  }

  /**
   * Turns reversed provisional withdrawals into debts. Each is acknowledged in the same turn, so that a save contains
   * both or neither.
   */
  collectCompensations(): void {
    const { acknowledge, describeItem, host, unfinishedWithdrawals } = this.parts
    if (!host.isWritable) return
    for (const { amount, caller, id, item, state } of unfinishedWithdrawals(this.scope)) {
      if (isUndecided(state)) continue
      const { text } = describeItem(item)
      if (acknowledge(id)) this.owe({ text, amount: -BigInt(amount), by: caller?.by })
    }
    this.settleLater(0)
  }

  /** @throws InvalidArgumentError unless the container belongs to this save */
  nameOf(container: Container<Amount>): string {
    if (container === this.containers) return this.defaultName
    if (this.containers instanceof Map)
      for (const [name, each] of this.containers) if (each === container) return checkActor(name)
    throw new InvalidArgumentError(
      `containers.attach: the container is not part of the inventory of ${this.scope}, so a crash could not be corrected in it`,
    )
  }

  /** Counts all containers, for a snapshot of the same moment. @throws InvalidArgumentError if another save has one of them */
  stock(): SavedStock {
    return withOneLookup(this.containers, () => {
      const tallies = this.count()
      this.custody.renew()
      return new SavedStock(tallies)
    })
  }

  /** Returns the name of a container whose items the state lacks. Each is probed once, when it first has items. */
  findIgnored({ tallies }: SavedStock, state: ProbedState): string | undefined {
    for (const [by, { kinds }] of tallies) {
      if (this.proven.has(by) || ![...kinds.values()].some(({ count = 0n }) => count > 0n)) continue
      if (isIgnored(this.containerOf(by)!, state)) return by ?? this.defaultName
      this.proven.add(by)
    }
    for (const by of this.proven) if (!tallies.has(by)) this.proven.delete(by)
    return undefined
  }

  /** What the game has at present, or had when the session ended. */
  lastStock(): SavedStock {
    return this.clearedStock ?? new SavedStock(this.count())
  }

  /**
   * Empties the containers of a session that will never be saved again, since the stored save still has their items. Freezing
   * them would not do, because code outside strict mode then skips a subtraction and still makes the addition.
   */
  clear(): void {
    const attempt = (step: () => void) => {
      try {
        step()
      } catch (error) {
        this.parts.alert(
          { scope: this.scope, error },
          `the session of ${this.scope} has ended, and its inventory cannot be emptied, so whatever is handed on from it is doubled: ${String(error)}`,
        )
      }
    }
    try {
      this.clearedStock = this.lastStock()
    } catch {
      // An inventory that cannot be counted may be why the session ends, which has been reported.
    }
    attempt(() => {
      for (const by of this.names())
        attempt(() => {
          if (!this.custody.isWithAnother(holderOf(this.containerOf(by)!))) this.require(by).clear()
        })
    })
  }

  /** Counts the items of each container, by its name. A single container has the name undefined. */
  count(): Map<string | undefined, Tally> {
    return withOneLookup(
      this.containers,
      () => new Map(this.names().map((by) => [by, this.require(by).count()])),
    )
  }

  /** As `count`, without the containers that are known to have no count below zero. */
  countOverdrawn(): Map<string | undefined, Tally> {
    const isSuspect = (by: string | undefined) =>
      directAccessTo(this.containerOf(by)!)?.mayBeOverdrawn() ?? true
    return withOneLookup(
      this.containers,
      () =>
        new Map(
          this.names()
            .filter(isSuspect)
            .map((by) => [by, this.require(by).count()]),
        ),
    )
  }

  private names(): (string | undefined)[] {
    return this.containers instanceof Map ? [...this.containers.keys()] : [undefined]
  }

  /** The containers that get an operator's gift, in order. @throws as `chosenFor` */
  receiversOfGift(item: string): readonly (string | undefined)[] {
    return this.chosenFor(item, undefined) ?? this.names()
  }

  /** Where the game wants an item, if it says so. @throws InvalidArgumentError, and what `deliverTo` throws */
  private chosenFor(item: string, origin: string | undefined): readonly string[] | undefined {
    const { deliverTo } = this.options
    if (!deliverTo || !(this.containers instanceof Map)) return undefined
    const names = deliverTo(this.parts.renamed(this.parts.prepare(item)), origin)
    // The origin may be a container that the game has removed since.
    if (Array.isArray(names) && names.every((name) => this.containerOf(name) || (name && name === origin)))
      return names
    throw new InvalidArgumentError(
      `deliverTo() must return a list of names of the inventories of ${this.scope}, not ${JSON.stringify(names)}`,
    )
  }

  limitMachines(limit: MachineLimit): void {
    this.machineLimit = limit
  }

  /**
   * Wraps a container for the transfers that are attached to it. The wrapper refuses moves once the game has removed
   * the container from the save.
   */
  attached(by: string): GuardedContainer {
    const { containers } = this
    // This checks the container, and tells it how to read the names of items.
    this.require(by)
    const container = this.containerOf(by)!
    const name = containers instanceof Map ? by : undefined
    const during: ContainerAudit['during'] = (exchange, { item, method }) => {
      if (inRound(containers, () => this.containerOf(by)) !== container)
        throw new InvalidArgumentError(
          `the container ${by} is no longer in the inventory of ${this.scope}; detach it`,
        )
      const moved = this.exclusively(exchange)
      this.changes.note(name, item, method === 'insert' ? moved.amount : -moved.amount)
      return moved
    }
    const audit = this.auditOf(by)
    const settle = () => inRound(containers, audit.settle)
    return new GuardedContainer(asMachine(containers, container), this.reader(), { ...audit, during, settle })
  }

  /** @throws InvalidArgumentError unless `by` selects a container */
  require(by: string | undefined): GuardedContainer {
    const container = this.find(by)
    if (container) return container
    throw new InvalidArgumentError(
      `the inventory of ${this.scope} is a map of containers, and by must be one of its names, not ${String(by)}`,
    )
  }

  /**
   * Runs a synchronous move on one container. Debts are settled first, so that a player cannot store items that are
   * owed, and again afterwards, when there may be space.
   * @throws ConflictError when called from one of the container's own methods, whose counts it would falsify
   */
  moving<Result>(by: string | undefined, move: (container: GuardedContainer) => Result): Result {
    const container = this.require(by)
    this.settle([by])
    try {
      return this.exclusively(() => move(container))
    } finally {
      this.settle([by])
    }
  }

  private exclusively<Result>(move: () => Result): Result {
    if (this.isMoving)
      throw new ConflictError(
        `a method of the inventory of ${this.scope} must not move items through its session`,
      )
    this.isMoving = true
    try {
      return move()
    } finally {
      this.isMoving = false
    }
  }

  /** Gives and takes as much of each debt as is possible. Beyond its own container, a debt searches those in `names`, or all. */
  settle(names?: readonly (string | undefined)[]): void {
    if (this.owed.size === 0 || this.isMoving) return
    this.settleSome(() => true, names ?? this.tryOrAlert(() => this.names()) ?? [])
    this.settleLater(SETTLE_EVERY_MS)
  }

  /** Settles what concerns one machine, and costs nothing for the debts of the others. */
  private settleMachine(by: string | undefined): void {
    if (this.owed.size === 0 || this.isMoving) return
    const mayPay = this.mayPay(by)
    const isOwn = (debt: SaveDebt) => debt.by === by || !(this.containers instanceof Map)
    this.settleSome((debt) => isOwn(debt) || mayPay(debt), [by])
  }

  /**
   * Settles the debts that `isDue` selects. Removals go first, because they make space. Items that are not in the
   * debt's own container are sought in `others`, since the game may have moved them. Matching by `identityComponent`
   * comes last, when every exact match is gone and the items that were due have arrived.
   */
  private settleSome(isDue: (debt: SaveDebt) => boolean, others: readonly (string | undefined)[]): void {
    const { identityComponent } = this.options
    const due = () => [...this.owed.values()].filter(isDue)
    const inOwn = (identity?: string) => {
      for (const debt of due())
        if (debt.amount < 0n) this.tryOrAlert(() => this.settleOne(debt, debt.by, identity))
    }
    const inOthers = (identity?: string) => {
      for (const by of this.payersAmong(others, due()))
        for (const debt of due().filter(this.mayPay(by)))
          this.tryOrAlert(() => this.settleOne(debt, by, identity))
    }
    this.isMoving = true
    inOwn()
    for (const debt of due()) if (debt.amount > 0n) this.tryOrAlert(() => this.deliver(debt))
    inOthers()
    if (identityComponent !== undefined) {
      inOwn(identityComponent)
      inOthers(identityComponent)
    }
    this.isMoving = false
  }

  private deliver(debt: SaveDebt): void {
    for (const by of this.chosenFor(debt.text, debt.by) ?? [debt.by]) {
      const rest = this.owed.get(keyOf(debt))
      if (rest) this.settleOne(rest, by, undefined)
    }
  }

  private payersAmong(
    names: readonly (string | undefined)[],
    debts: readonly SaveDebt[],
  ): readonly (string | undefined)[] {
    if (names.length <= 1) return names
    const search = () => names.filter((by) => debts.some(this.mayPay(by)))
    return this.tryOrAlert(() => withOneLookup(this.containers, search)) ?? []
  }

  /**
   * Returns a test of whether this container has an item with the id that another container owes. It counts the
   * container at most once.
   */
  private mayPay(by: string | undefined): (debt: SaveDebt) => boolean {
    const { prepare, renamed } = this.parts
    let ids: ReadonlySet<string> | undefined
    const holds = ({ text }: SaveDebt) => {
      ids ??= new Set([...(this.find(by)?.count().kinds.values() ?? [])].map(({ item }) => renamed(item).id))
      return ids.size > 0 && ids.has(renamed(prepare(text)).id)
    }
    return (debt) =>
      this.containers instanceof Map &&
      debt.amount < 0n &&
      debt.by !== by &&
      this.tryOrAlert(() => holds(debt)) === true
  }

  /** One faulty container must not keep the other debts from being settled. */
  private tryOrAlert<Result>(step: () => Result): Result | undefined {
    try {
      return step()
    } catch (error) {
      this.cannotSettle(error)
      return undefined
    }
  }

  private cannotSettle(error: unknown): void {
    if (!this.hasAlerted)
      this.parts.alert(
        { scope: this.scope, error },
        `a debt of ${this.scope} cannot be settled: ${String(error)}`,
      )
    this.hasAlerted = true
  }

  private settleOne(debt: SaveDebt, by: string | undefined, identityComponent: string | undefined): void {
    const { prepare, renamed } = this.parts
    const whole = this.find(by)
    if (!whole) return
    const item = renamed(prepare(debt.text))
    // A player's restore may give thousands of kinds back. Only a removal has to look at the other ones.
    const container = debt.amount > 0n ? whole.narrowedTo(item) : whole
    let left = forOneMove(debt.amount < 0n ? -debt.amount : debt.amount)
    // The game's `spaceFor` may renew the listing by which a narrowed container counts, so it has to come first.
    const space = debt.amount > 0n ? container.space(item, left) : 0
    let contents = container.count()
    const move = (method: Method, kind: PreparedItem, most: number) => {
      if (most <= 0) return
      const { after, amount, error } = container.exchange({ method, item: kind, most }, contents, (moved) =>
        this.owe({ ...debt, amount: BigInt(method === 'insert' ? -moved : moved) }),
      )
      contents = after
      left -= amount
      this.changes.note(by, kind, method === 'insert' ? amount : -amount)
      if (error !== undefined) throw error
    }
    if (debt.amount > 0n) {
      move('insert', item, space)
      return
    }
    const held = () => [...contents.kinds.values()].map((kind) => kind.item)
    const names =
      identityComponent === undefined
        ? contents.namesOf(item, renamed)
        : otherStatesOf(item, held(), identityComponent, renamed)
    for (const name of names) move('extract', name, Math.min(left, contents.requireHeld(name.key, 0)))
  }

  private settleLater(delayMs: number): void {
    this.timer?.cancel()
    if (this.owed.size === 0 || this.ending.aborted) return
    this.timer = this.parts.host.environment.scheduler.after(delayMs, () => {
      // After the last snapshot the game may already use the container for something else.
      if (!this.ending.aborted) this.settle()
    })
  }

  private containerOf(by: string | undefined): Container<Amount> | undefined {
    const { containers } = this
    return containers instanceof Map ? containers.get(by) : (containers as Container<Amount>)
  }

  private find(by: string | undefined): GuardedContainer | undefined {
    const container = this.containerOf(by)
    if (!container) return undefined
    checkContainer('inventory', container)
    requireSynchronous(container)
    const reader = this.reader()
    if (!this.counters.has(container))
      provideItemNames(container, { read: reader.prepare, omitsNamespace: () => this.omitsNamespace })
    const counter = this.counters.get(container) ?? new ContainerCounter(container, reader)
    this.counters.set(container, counter)
    return new GuardedContainer(container, reader, this.auditOf(by), counter)
  }

  private reader(): ItemReader {
    return { prepare: this.parts.prepare, itemScales: this.parts.settings.itemScales }
  }

  private auditOf(by: string | undefined): ContainerAudit {
    const stranded: ContainerAudit['stranded'] = ({ text }, amount) => {
      this.owe({ text, amount, by })
      this.settleLater(SETTLE_EVERY_MS)
    }
    const settle = () => this.settleMachine(by)
    const storable = (item: PreparedItem) => this.machineLimit?.(by, item) ?? Number.POSITIVE_INFINITY
    return { during: (exchange) => exchange(), settle, storable, stranded }
  }
}

function keyOf({ by, text }: Pick<SaveDebt, 'by' | 'text'>): string {
  return `${by ?? ''}\n${text}`
}

/** An `async` method would change the inventory after the session had counted it. @throws InvalidArgumentError */
function requireSynchronous(container: Container<Amount>): void {
  for (const name of ['contents', 'extract', 'insert', 'spaceFor'] as const)
    if (container[name]?.constructor.name === 'AsyncFunction')
      throw new InvalidArgumentError(
        `inventory: ${name}() must be synchronous, so that no save can split a move`,
      )
}
