import type { Holds, MeshServer } from './freeing-mesh.js'

/**
 * A small model of how cells of items that are gone everywhere are removed
 * (docs/internals/garbage-collection.md). A log holds what one server
 * wrote: rows with numbers. Servers pull rows from each other, a few at a time. Only a write of its own server
 * removes a row. So what a server has of a log depends only on how far it knows that log.
 */
export const ITEMS = ['x', 'y', 'z'] as const
export type Item = (typeof ITEMS)[number]

/** Items that a server has passed to another one's books: they count for the receiver until its row says that it took them. */
interface Part {
  readonly id: string
  readonly receiver: string
  readonly amount: number
}

interface Row {
  readonly number: number
  readonly net: number
  readonly granted: ReadonlyMap<string, number>
  readonly passed: readonly Part[]
  readonly taken: readonly string[]
}

/** A server says: all known servers hold my writes up to `upTo`; or: my rows up to `upTo` are gone. */
interface Mark {
  readonly number: number
  readonly upTo: number
}

/** What a server holds of one log. */
class Log {
  known = 0
  horizon = 0
  rows = new Map<Item, Row>()
  held: Mark = { number: 0, upTo: 0 }
  swept: Mark = { number: 0, upTo: 0 }

  copy(): Log {
    const copy = Object.assign(new Log(), this)
    copy.rows = new Map(this.rows)
    return copy
  }
}

/** Each rule may be missing, to see that the model notices. */
export interface Rules {
  /** Passed items are taken once all known servers hold the row that passes them. */
  readonly takesWhatAllHold: boolean
  /** They are done with once all known servers hold the row that took them. */
  readonly endsWhatAllHold: boolean
  /** A server forgets that it took them once all known servers hold that they are done with. */
  readonly forgetsWhatAllHold: boolean
  /** Rows that still say something are written again before the rows up to a number go. */
  readonly writesLiveRowsAgain: boolean
  /** The same amount passed twice is two parts. */
  readonly namesParts: boolean
}

export const RULES: Rules = {
  takesWhatAllHold: true,
  endsWhatAllHold: true,
  forgetsWhatAllHold: true,
  writesLiveRowsAgain: true,
  namesParts: true,
}

const TICKS_PER_SWEEP = 3
const NOTHING: Omit<Row, 'number'> = { net: 0, granted: new Map(), passed: [], taken: [] }

export class ModelServer implements MeshServer {
  private held = new Map<string, Log>()
  readonly members = new Set<string>()
  private ticks = 0

  constructor(
    readonly name: string,
    private readonly rules: Rules,
    private readonly holds: Holds,
  ) {
    this.members.add(name)
  }

  private log(name: string): Log {
    const log = this.held.get(name) ?? new Log()
    this.held.set(name, log)
    return log
  }

  private get own(): Log {
    return this.log(this.name)
  }

  logs(): Iterable<string> {
    return this.held.keys()
  }

  known(log: string): number {
    return this.held.get(log)?.known ?? 0
  }

  get isExact(): boolean {
    return [...this.held.values()].every(({ horizon, known }) => known >= horizon)
  }

  get rowCount(): number {
    return [...this.held.values()].reduce((sum, { rows }) => sum + rows.size, 0)
  }

  backUp(): () => void {
    const copy = [...this.held].map(([name, log]) => [name, log.copy()] as const)
    return () => {
      this.held = new Map(copy)
    }
  }

  private *rowsOf(item: Item): IterableIterator<[string, Row]> {
    for (const [name, { rows }] of this.held) {
      const row = rows.get(item)
      if (row) yield [name, row]
    }
  }

  rights(item: Item): Map<string, number> {
    const rights = new Map<string, number>()
    const add = (name: string, amount: number) => rights.set(name, (rights.get(name) ?? 0) + amount)
    const taken = new Set([...this.rowsOf(item)].flatMap(([, row]) => row.taken))
    for (const [name, { net, granted, passed }] of this.rowsOf(item)) {
      add(name, net)
      for (const [receiver, amount] of granted) {
        add(name, -amount)
        add(receiver, amount)
      }
      for (const { id, receiver, amount } of passed) if (!taken.has(id)) add(receiver, amount)
    }
    return rights
  }

  total(item: Item): number {
    return [...this.rights(item).values()].reduce((sum, amount) => sum + amount, 0)
  }

  change(item: Item, net: number, receiver?: string, grant = 0): void {
    const row = this.stripped(item)
    const granted = new Map(row.granted)
    if (receiver) granted.set(receiver, (granted.get(receiver) ?? 0) + grant)
    this.write(item, { ...row, net: row.net + net, granted })
  }

  private write(item: Item, row: Omit<Row, 'number'>): void {
    this.own.rows.set(item, { ...row, number: this.advance() })
  }

  private advance(): number {
    this.own.known += 1
    this.own.horizon = this.own.known
    return this.own.known
  }

  /** Takes up to `limit` cells of one log from another server. */
  pull(from: ModelServer, name: string, limit: number): void {
    const source = from.log(name)
    const log = this.log(name)
    if (name === this.name || source.known <= log.known) return
    const cells: { number: number; merge: () => void }[] = []
    for (const [item, row] of source.rows)
      cells.push({ number: row.number, merge: () => log.rows.set(item, row) })
    cells.push({ number: source.held.number, merge: () => (log.held = source.held) })
    cells.push({ number: source.swept.number, merge: () => this.sweep(log, source.swept) })
    const news = cells
      .filter(({ number }) => number > log.known)
      .sort((left, right) => left.number - right.number)
    const taken = news.slice(0, limit)
    log.known = taken.length < news.length ? taken.at(-1)!.number : source.known
    log.horizon = Math.max(log.horizon, source.horizon)
    for (const { merge } of taken) merge()
  }

  private sweep(log: Log, mark: Mark): void {
    log.swept = mark
    for (const [item, { number }] of log.rows) if (number <= mark.upTo) log.rows.delete(item)
  }

  /** All that a server does by itself to get rid of its rows. */
  tick(): void {
    this.sayWhatAllHold()
    for (const item of ITEMS) this.settle(item)
    // Seldom: a row that is written again has to reach everybody again before others go on.
    this.ticks += 1
    if (this.ticks % TICKS_PER_SWEEP === 0) this.sweepOwn()
  }

  private sayWhatAllHold(): void {
    const { held, known, rows, swept } = this.own
    let upTo = known
    for (const member of this.members) upTo = Math.min(upTo, this.holds(member, this.name))
    const isNews = (number: number) => held.upTo < number && number <= upTo
    const isWaitedFor = [...rows.values()].some(
      ({ number, passed, taken }) => passed.length + taken.length > 0 && isNews(number),
    )
    if (isWaitedFor || isNews(swept.number)) this.own.held = { number: this.advance(), upTo }
  }

  private isHeld(log: string, number: number): boolean {
    return this.log(log).held.upTo >= number
  }

  /** All known servers hold a row which says that the receiver took these items. */
  private isDone(item: Item, { id }: Part): boolean {
    for (const [name, { number, taken }] of this.rowsOf(item)) {
      if (taken.includes(id) && (!this.rules.endsWhatAllHold || this.isHeld(name, number))) return true
    }
    return false
  }

  /** No server that is known has the passed items any more. */
  private isForgotten(item: Item, id: string): boolean {
    for (const [, { passed }] of this.rowsOf(item)) if (passed.some((part) => part.id === id)) return false
    if (!this.rules.forgetsWhatAllHold) return true
    const giver = id.split(' ')[0]!
    const { rows, swept } = this.log(giver)
    return this.isHeld(giver, rows.get(item)?.number ?? swept.number)
  }

  /** The own row without what is done with. */
  private stripped(item: Item): Omit<Row, 'number'> {
    const row = this.own.rows.get(item) ?? NOTHING
    return {
      ...row,
      passed: row.passed.filter((part) => !this.isDone(item, part)),
      taken: row.taken.filter((id) => !this.isForgotten(item, id)),
    }
  }

  private isDead(item: Item): boolean {
    const { granted, net, passed, taken } = this.stripped(item)
    return net === 0 && granted.size + passed.length + taken.length === 0
  }

  /** Takes what was passed to this server. Passes what it has granted, where nothing is left of the item. */
  private settle(item: Item): void {
    const before = this.own.rows.get(item) ?? NOTHING
    const row = this.stripped(item)
    let { granted, net } = row
    const passed = [...row.passed]
    const taken = [...row.taken]
    const known = new Set([...this.rowsOf(item)].flatMap(([, other]) => other.taken))
    for (const [name, { number, passed: parts }] of this.rowsOf(item)) {
      if (this.rules.takesWhatAllHold && !this.isHeld(name, number)) continue
      for (const { amount, id, receiver } of parts) {
        if (receiver !== this.name || known.has(id)) continue
        net += amount
        taken.push(id)
      }
    }
    if (granted.size > 0 && this.total(item) === 0) {
      for (const [receiver, amount] of granted) {
        const id = `${this.name} ${receiver} ${this.rules.namesParts ? this.own.known : ''}`
        passed.push({ id, receiver, amount })
        net -= amount
      }
      granted = new Map()
    }
    const isNew = taken.length > row.taken.length || passed.length > row.passed.length
    // Others wait until parts that are done with are gone.
    const isLate = row.passed.length < before.passed.length && !this.isDead(item)
    if (isNew || isLate) this.write(item, { net, granted, passed, taken })
  }

  /** Rows up to a number go when at least half of them say nothing; the others are written again. */
  private sweepOwn(): void {
    const rows = [...this.own.rows].sort(([, left], [, right]) => left.number - right.number)
    let dead = 0
    let upTo = 0
    for (const [position, [item, { number }]] of rows.entries()) {
      if (this.isDead(item)) dead += 1
      if (2 * dead > position) upTo = number
    }
    if (upTo === 0) return
    const live = rows.filter(([item, { number }]) => number <= upTo && !this.isDead(item))
    if (this.rules.writesLiveRowsAgain) for (const [item] of live) this.write(item, this.stripped(item))
    this.sweep(this.own, { number: this.advance(), upTo })
  }
}
