import assert from 'node:assert/strict'
import { CrdtCounter } from '../../../src/state/counter/crdt-counter.js'
import { generator } from '../../items/withdrawals/core/model.js'
import { ITEMS, type Item } from './freeing-model.js'

/**
 * Random histories of a small mesh. Items come and go, and rows arrive in any order. Servers are away, join late, and
 * are put back to an older state. The twin is what the servers would have if no row were ever removed.
 */
const FOUNDERS = ['a@1', 'b@1', 'c@1', 'd@1']
const LATE = 'e@1'
const STEPS = 1_500

/** What a server did with an item, up to each of its numbers. */
interface Done {
  readonly number: number
  readonly net: number
  readonly granted: ReadonlyMap<string, number>
}

/** A server of the model, or one with a real partition. Logs and servers have the names of replicas. */
export interface MeshServer {
  readonly name: string
  /** The servers that it knows, itself included. */
  readonly members: Set<string>
  logs(): Iterable<string>
  known(log: string): number
  /** Nothing is missing of what it knows of. */
  readonly isExact: boolean
  /** Cells of items, by all servers. */
  readonly rowCount: number
  /** What every server may spend, as this one sees it. */
  rights(item: Item): Map<string, number>
  /** Puts items in, takes some out, or grants rights to another server. */
  change(item: Item, net: number, receiver?: string, grant?: number): void
  /** Takes about so many cells of a log. */
  pull(from: this, log: string, limit: number): void
  tick(): void
  /** Keeps what it has. The result puts that back. */
  backUp(): () => void
  /** A copy of the counter of an item. */
  counter?(item: Item): CrdtCounter
}

/** How far a server holds a log. */
export type Holds = (server: string, log: string) => number

export class Mesh<Server extends MeshServer> {
  readonly servers = new Map<string, Server>()
  private readonly away = new Set<string>()
  private readonly done = new Map<string, Done[]>()
  private readonly backups = new Map<string, { readonly known: number; readonly restore: () => void }>()
  /** Servers that others did not know from the beginning, or that were put back: exact in the end only. */
  private readonly strangers = new Set([LATE])

  /** Copies of counters that an application has kept, merged, and how far the servers knew each log. */
  private readonly kept = new Map(
    ITEMS.map((item) => [item, { counter: CrdtCounter.zero(), known: new Map<string, number>() }]),
  )

  constructor(
    private readonly next: (bound: number) => number,
    create: (name: string, holds: Holds) => Server,
  ) {
    const holds: Holds = (server, log) => this.servers.get(server)?.known(log) ?? 0
    for (const name of [...FOUNDERS, LATE]) this.servers.set(name, create(name, holds))
    for (const name of FOUNDERS) for (const other of FOUNDERS) this.servers.get(name)!.members.add(other)
  }

  private pick<Value>(values: readonly Value[]): Value {
    return values[this.next(values.length)]!
  }

  private key(name: string, item: Item): string {
    return `${name} ${item}`
  }

  private last(name: string, item: Item, upTo = Number.POSITIVE_INFINITY): Done {
    const none = { number: 0, net: 0, granted: new Map<string, number>() }
    return this.done.get(this.key(name, item))?.findLast(({ number }) => number <= upTo) ?? none
  }

  /** What every server may spend, as far as the given server knows the others. */
  private expected(item: Item, knows: (name: string) => number): Map<string, number> {
    const rights = new Map<string, number>()
    const add = (name: string, amount: number) => rights.set(name, (rights.get(name) ?? 0) + amount)
    for (const name of this.servers.keys()) {
      const { granted, net } = this.last(name, item, knows(name))
      add(name, net)
      for (const [receiver, amount] of granted) {
        add(name, -amount)
        add(receiver, amount)
      }
    }
    return rights
  }

  private change(server: Server, item: Item, net: number, receiver?: string, grant = 0): void {
    server.change(item, net, receiver, grant)
    const before = this.last(server.name, item)
    const granted = new Map(before.granted)
    if (receiver) granted.set(receiver, (granted.get(receiver) ?? 0) + grant)
    const key = this.key(server.name, item)
    const done = { number: server.known(server.name), net: before.net + net, granted }
    this.done.set(key, [...(this.done.get(key) ?? []), done])
  }

  /** Takes items as far as the server believes that it may. They must be there. */
  private withdraw(server: Server, item: Item, most: number): void {
    const amount = Math.min(most, server.rights(item).get(server.name) ?? 0)
    if (amount <= 0) return
    this.change(server, item, -amount)
    const left = this.expected(item, () => Number.POSITIVE_INFINITY).get(server.name)!
    assert(left >= 0, `${server.name} took ${-left} ${item} that were not there`)
  }

  private pull(server: Server, from: Server, logs: Iterable<string>, limit: number): void {
    for (const name of from.members) server.members.add(name)
    from.members.add(server.name)
    for (const name of logs) server.pull(from, name, limit)
  }

  step(): void {
    const server = this.servers.get(this.pick([...this.servers.keys()]))!
    const { name } = server
    const item = this.pick(ITEMS)
    const what = this.next(100)
    if (what < 1) {
      if (this.away.size > 0) this.away.clear()
      else if (this.next(3) === 0) this.away.add(name)
    } else if (what < 4) this.change(server, item, 1 + this.next(9))
    else if (what < 14) this.withdraw(server, item, 1 + this.next(12))
    else if (what < 18) {
      const rights = server.rights(item).get(name) ?? 0
      const receiver = this.pick([...server.members])
      if (rights > 0 && receiver !== name) this.change(server, item, 0, receiver, 1 + this.next(rights))
    } else if (what < 19) this.backUp(server)
    else if (what < 35) server.tick()
    else if (!this.away.has(name)) {
      const from = this.servers.get(this.pick([...this.servers.keys()]))!
      if (from !== server && !this.away.has(from.name))
        this.pull(server, from, [this.pick([...from.logs()])], 1 + this.next(9))
    }
    if (!this.strangers.has(name)) this.compare(server)
  }

  /** Keeps a copy of what a server has, or puts an earlier one back if none of its own writes are lost by that. */
  private backUp(server: Server): void {
    const known = server.known(server.name)
    const copy = this.backups.get(server.name)
    if (copy?.known === known) {
      copy.restore()
      this.strangers.add(server.name)
      this.backups.delete(server.name)
    } else this.backups.set(server.name, { known, restore: server.backUp() })
  }

  /** A server whose state is exact has what it would have if nothing had been removed. */
  private compare(server: Server): void {
    if (!server.isExact) return
    for (const item of ITEMS) {
      const expected = this.expected(item, (name) => server.known(name))
      const rights = server.rights(item)
      for (const name of this.servers.keys())
        assert.equal(
          rights.get(name) ?? 0,
          expected.get(name) ?? 0,
          `rights of ${name} to ${item} at ${server.name}`,
        )
    }
    this.keep(server, this.pick(ITEMS))
  }

  /** Copies that were made before cells went, and after that, merge to what they have seen together. */
  private keep(server: Server, item: Item): void {
    const counter = server.counter?.(item)
    const kept = this.kept.get(item)!
    if (!counter) return
    kept.counter = this.next(2) === 0 ? kept.counter.merge(counter) : counter.merge(kept.counter)
    for (const name of this.servers.keys())
      kept.known.set(name, Math.max(server.known(name), kept.known.get(name) ?? 0))
    const rights = this.expected(item, (name) => kept.known.get(name)!)
    const sum = [...rights.values()].reduce((total, amount) => total + amount, 0)
    assert.equal(kept.counter.value, BigInt(sum), `kept copies of ${item}`)
  }

  /** All are there, and exchange everything. Then the rest is taken out, and no row is left. */
  end(): void {
    this.away.clear()
    const exchange = () => {
      for (const server of this.servers.values())
        for (const from of this.servers.values())
          if (from !== server) this.pull(server, from, [...from.logs()], 1_000)
    }
    for (let round = 0; round < 3; round++) exchange()
    for (const server of this.servers.values()) this.compare(server)
    for (const item of ITEMS)
      for (const server of this.servers.values()) this.withdraw(server, item, 1_000_000)
    const isEmpty = () => [...this.servers.values()].every(({ rowCount }) => rowCount === 0)
    for (let round = 0; round < 100 && !isEmpty(); round++) {
      exchange()
      for (const server of this.servers.values()) server.tick()
    }
    for (let round = 0; round < 3; round++) exchange()
    for (const server of this.servers.values()) {
      this.compare(server)
      assert.equal(server.rowCount, 0, `${server.name} still has ${server.rowCount} rows`)
    }
  }
}

/** Plays a whole history. @throws AssertionError */
export function play<Server extends MeshServer>(
  seed: number,
  create: (name: string, holds: Holds) => Server,
): void {
  const mesh = new Mesh(generator(seed), create)
  for (let step = 0; step < STEPS; step++) mesh.step()
  mesh.end()
}
