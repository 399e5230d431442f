import assert from 'node:assert/strict'
import { deltaFromTuple, deltaToTuple } from '../../../src/state/codec/delta-codec.js'
import { CrdtCounter } from '../../../src/state/counter/crdt-counter.js'
import { counterOf } from '../../../src/state/counter/entry-counter.js'
import { FoldWriter, latest } from '../../../src/state/gc/fold-writer.js'
import { RightsReclaimer } from '../../../src/state/gc/rights-reclaimer.js'
import { CellKind, type Delta } from '../../../src/state/model/cell.js'
import { isUpTo } from '../../../src/state/model/fold.js'
import { GoneServers } from '../../../src/state/model/gone-servers.js'
import type { CellRow, EntryRow } from '../../../src/state/model/rows.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { Followed } from '../../items/events/core/followed.js'

/**
 * Six servers and one item over a long life. Servers die and come back as new replicas, links are cut one way, and rows
 * arrive in any order and size. The naive twin is the ledger of what was done: a write counts when any server that
 * lives on has it. Each server folds its own former replicas once nobody holds more of them.
 */
export const SERVERS = 6
export const ITEMS = ['x', 'y', 'z']

export class Node {
  partition: Partition
  fold: FoldWriter
  rights: RightsReclaimer
  /** Folds are no deposits and no withdrawals. */
  changes: Followed
  /** The servers that it has met, or knows from others. */
  readonly known: Set<string>
  /** The servers that have reported to it in this run how much of its former replicas they have. */
  readonly heard = new Set<string>()
  /** A memory-only server loses all of it when it dies, a durable one replays. */
  journal: Delta[] = []

  constructor(
    readonly name: string,
    readonly durable: boolean,
    /** Whom it dials by its configuration. */
    readonly peer: string,
    public starts = 1,
  ) {
    this.known = new Set([name])
    this.partition = new Partition('p')
    this.partition.writeAs(this.replica)
    this.fold = new FoldWriter(this.partition)
    this.rights = new RightsReclaimer(this.partition)
    this.changes = new Followed(this.partition)
  }

  get replica(): string {
    return `${this.name}@${String(this.starts).padStart(6, '0')}`
  }

  finds({ name }: Node): boolean {
    return name === this.peer || this.known.has(name)
  }

  entry(item: string): EntryRow {
    return this.partition.table.entry(this.partition.table.namespace(CellKind.counter, 's'), item)
  }

  restart(freshReplica: boolean): void {
    if (freshReplica) this.starts += 1
    this.partition = new Partition('p')
    this.heard.clear()
    if (!this.durable) {
      this.journal = []
      this.known.clear()
      this.known.add(this.name)
    }
    for (const delta of this.journal) assert.notEqual(this.partition.merge(delta), 'gap')
    this.partition.writeAs(this.replica)
    this.fold = new FoldWriter(this.partition)
    this.rights = new RightsReclaimer(this.partition)
    this.changes = new Followed(this.partition)
  }
}

/** What a cell includes: of each replica, the writes up to a number. */
type Contents = ReadonlyMap<string, number>

export class World {
  nodes: Node[]
  readonly gone = new GoneServers()
  readonly cut = new Set<string>()
  /** Per replica and item: what it did itself, less what it withdrew, up to each number. */
  readonly done = new Map<string, Map<number, bigint>>()
  /** Per replica and item: what its cell with that number includes. */
  readonly contents = new Map<string, Map<number, Contents>>()
  /** Copies of counters that an application has kept from any server at any time, merged; and what they include. */
  readonly kept = new Map(
    ITEMS.map((item) => [item, { counter: CrdtCounter.zero(), contents: new Map<string, number>() }]),
  )
  folds = 0
  freed = 0

  constructor(
    readonly random: (bound: number) => number,
    /** Who is asked before a fold begins: all servers there are, or those that the folding one knows. */
    readonly asks: 'all' | 'known' = 'all',
  ) {
    this.nodes = Array.from(
      { length: SERVERS },
      (_, place) => new Node(`s${place}`, place % 2 === 0, `s${(place + 1) % SERVERS}`),
    )
    // Most have never met when it begins.
    for (const { name } of this.nodes)
      for (const other of this.nodes) if (random(4) > 0) this.cut.add(`${name}${other.name}`)
  }

  step(): void {
    const { random } = this
    const at = this.pick()
    const other = this.pick()
    const action = random(20)
    const entry = at.entry(ITEMS[random(ITEMS.length)]!)
    if (action < 2) at.partition.own.deposit(entry, 1 + random(9))
    else if (action < 4) {
      const rights = Number(at.partition.own.rights(entry))
      if (rights > 0) at.partition.own.withdraw(entry, 1 + random(rights))
    } else if (action < 6) this.grant(at, entry, other)
    else if (action < 9) this.flush(at, random(8) === 0)
    else if (action < 15) this.pull(at, other, 1 + random(200))
    else if (action < 16) {
      const link = `${at.name}${other.name}`
      if (!this.cut.delete(link)) this.cut.add(link)
    } else if (action < 17) {
      if (random(3) === 0) this.die(at)
    } else this.moveOn(at)
    this.check(at)
    if (random(4) === 0) this.keep(at, ITEMS[random(ITEMS.length)]!)
  }

  protected pick(): Node {
    return this.nodes[this.random(this.nodes.length)]!
  }

  protected keep(at: Node, item: string): void {
    const { partition } = at
    const entry = at.entry(item)
    const counter = counterOf(partition, entry)
    assert.equal(
      counter.value,
      BigInt(partition.folds.books(entry).sum),
      'a counter has the value of its entry',
    )
    const kept = this.kept.get(item)!
    kept.counter = this.random(2) === 0 ? kept.counter.merge(counter) : counter.merge(kept.counter)
    for (const [replica, upTo] of this.contentsAt([at], item))
      kept.contents.set(replica, Math.max(upTo, kept.contents.get(replica) ?? 0))
    assert.equal(kept.counter.value, this.sumOf(item, kept.contents), `kept copies of ${item}`)
  }

  grant(at: Node, entry: EntryRow, other: Node): void {
    const { own } = at.partition
    const rights = Number(own.rights(entry))
    if (rights > 0 && own.canGrant(other.replica)) own.grant(entry, other.replica, 1 + this.random(rights))
  }

  /** The flush of a write that has not left the server may be lost with it. */
  flush(at: Node, dies: boolean): void {
    const { partition } = at
    const flush = partition.prepareFlush(1 + this.random(300))
    if (flush && !dies) {
      const cells = flush.deltas.flatMap((delta) => delta.cells)
      for (const [position, { entry, deposited, withdrawn }] of flush.changes.entries()) {
        const { number, key, kind } = cells[position]!
        if (kind === CellKind.counter)
          this.note(partition, entry, key, number, BigInt(deposited) - BigInt(withdrawn))
      }
      at.journal.push(...flush.deltas)
      partition.completeFlush(flush)
    }
    if (dies) this.die(at)
  }

  private note(partition: Partition, entry: EntryRow, item: string, number: number, net: bigint): void {
    const { ownReplica, table, folds } = partition
    const { replica, index } = ownReplica
    const row = table.findCell(entry, index)
    const before = row < 0 ? 0 : table.numberOf(row)
    const done = mapOf(this.done, `${replica} ${item}`)
    done.set(number, (done.get(before) ?? 0n) + net)
    const contents = new Map(mapOf(this.contents, `${replica} ${item}`).get(before) ?? [])
    contents.set(replica, number)
    for (const former of folds.rowsToReclaim(entry, number)) this.include(contents, partition, former, item)
    mapOf(this.contents, `${replica} ${item}`).set(number, contents)
  }

  private include(contents: Map<string, number>, partition: Partition, row: CellRow, item: string): void {
    const replica = partition.replicaAt(partition.table.replicaOf(row))
    const included = mapOf(this.contents, `${replica} ${item}`).get(partition.table.numberOf(row))!
    for (const [other, upTo] of included) contents.set(other, Math.max(upTo, contents.get(other) ?? 0))
  }

  /** Everything that the cells of some servers include. */
  private contentsAt(nodes: readonly Node[], item: string): Map<string, number> {
    const contents = new Map<string, number>()
    for (const node of nodes) {
      const { partition } = node
      for (const row of partition.table.cellsOf(node.entry(item)))
        this.include(contents, partition, row, item)
    }
    return contents
  }

  /** Drops what was folded. Another cell here includes all that a dropped cell included. */
  drop(at: Node): void {
    const before = ITEMS.map((item) => this.contentsAt([at], item))
    this.freed += at.partition.removeDropped(1 + this.random(3)).length
    for (const [position, item] of ITEMS.entries()) {
      const after = this.contentsAt([at], item)
      for (const [replica, upTo] of before[position]!)
        assert.ok((after.get(replica) ?? 0) >= upTo, `${at.name} loses ${item} of ${replica}`)
    }
  }

  /** The sum of everything that any cell on any server includes, counted once. */
  expected(item: string): bigint {
    return this.sumOf(item, this.contentsAt(this.nodes, item))
  }

  private sumOf(item: string, contents: ReadonlyMap<string, number>): bigint {
    let sum = 0n
    for (const [replica, upTo] of contents) sum += mapOf(this.done, `${replica} ${item}`).get(upTo)!
    return sum
  }

  die(at: Node): void {
    at.restart(!at.durable || this.random(3) === 0)
    this.tell(at)
  }

  /** What the strong keys say, which a server applies before anything else. */
  tell({ partition }: Node): void {
    partition.folds.gone = this.gone
    for (const last of this.gone.retired.values()) partition.forgetRetired(last)
  }

  pull(at: Node, from: Node, bytes: number): void {
    if (at === from || this.cut.has(`${at.name}${from.name}`)) return
    // Nobody finds a server that neither knows the other.
    if (!at.finds(from) && !from.finds(at)) return
    this.meet(at, from)
    const states = from.partition.replicas()
    const state = states[this.random(states.length)]!
    this.take(at, from, state.replica, bytes)
  }

  private meet(at: Node, from: Node): void {
    at.heard.add(from.name)
    for (const server of from.known) at.known.add(server)
    from.known.add(at.name)
  }

  take(at: Node, from: Node, replica: string, bytes: number): boolean {
    if (replica === at.partition.ownReplica.replica || at.partition.folds.isReleased(replica)) return false
    const delta = from.partition.deltaSince(replica, at.partition.known(replica), bytes)
    if (!delta) return false
    const letter = deltaFromTuple(deltaToTuple(delta))
    at.journal.push(letter)
    assert.equal(at.partition.merge(letter), 'applied')
    return true
  }

  /** What the driver does, with perfect knowledge of what those hold that it asks. */
  moveOn(at: Node): void {
    const { partition, fold, rights } = at
    const known = this.nodes.filter(({ name }) => at.known.has(name))
    const areAllHeard = known.every(({ name }) => name === at.name || at.heard.has(name))
    if (areAllHeard && this.holdsAll(at, known)) rights.step(3)
    const asked = this.asks === 'all' ? this.nodes : known
    const formers = fold.formers()
    const last = latest(formers.map(({ replica }) => replica))
    const isNew = last !== fold.last
    const mayBegin = areAllHeard && this.holdsAll(at, asked)
    if (last && isNew && mayBegin && formers.every((former) => this.complete(at, former, asked))) {
      fold.begin(last)
      this.folds += 1
    }
    fold.step(2, 0)
    const doneAt = fold.doneAt()
    const { replica } = partition.ownReplica
    const isHeld = asked.every((node) => node.partition.known(replica) >= (doneAt ?? 0))
    if (doneAt !== undefined && isHeld) fold.release()
    this.drop(at)
  }

  /** None of the others knows more of its former replicas. */
  holdsAll(at: Node, others: readonly Node[]): boolean {
    const formers = others.flatMap(({ partition }) =>
      partition.replicas().filter(({ replica }) => isUpTo(replica, at.replica) && replica !== at.replica),
    )
    const { partition } = at
    return formers.every(
      ({ replica, known }) => partition.folds.isReleased(replica) || known <= partition.known(replica),
    )
  }

  /** The holder of the rest may be gone: then what all others have makes up the former state. */
  complete(
    at: Node,
    { replica, known, horizon }: { replica: string; known: number; horizon: number },
    asked: readonly Node[],
  ): boolean {
    if (known >= horizon) return true
    for (const { partition } of asked) {
      if (partition === at.partition) continue
      const delta = partition.deltaSince(replica, 0, 1e9, true)
      if (!delta) continue
      at.journal.push(delta)
      at.partition.merge(delta)
    }
    const state = at.partition.replica(replica)!
    state.horizon = state.known
    return true
  }

  check(at: Node): void {
    at.changes.check()
    for (const item of ITEMS) this.checkItem(at, at.entry(item))
  }

  private checkItem({ partition }: Node, entry: EntryRow): void {
    let sum = 0n
    for (const held of partition.rightsOf(entry).values()) sum += BigInt(held)
    const underWay = BigInt(partition.own.grantsUnderWay(entry))
    assert.equal(sum + underWay, BigInt(partition.table.total(entry)), 'rights sum up to the quantity')
    let pending = 0n
    for (const generation of partition.generationsUnderWay()) {
      for (const change of generation) {
        if (change.entry !== entry) continue
        pending += BigInt(change.deposited) - BigInt(change.withdrawn) + BigInt(change.compensated)
        for (const amount of change.granted?.values() ?? []) pending -= BigInt(amount)
      }
    }
    const { own } = partition.folds.books(entry)
    assert.equal(BigInt(partition.own.rights(entry)), BigInt(own) + pending, 'own rights as from scratch')
  }

  catchUp(at: Node, from: Node): void {
    this.meet(at, from)
    for (const { replica } of [...from.partition.replicas()]) while (this.take(at, from, replica, 500)) {}
  }

  heal(): void {
    this.cut.clear()
    for (let round = 0; round < 60; round++) {
      for (const at of this.nodes) {
        while (!at.partition.own.isEmpty) this.flush(at, false)
        for (const from of this.nodes) if (from !== at) this.catchUp(at, from)
        this.moveOn(at)
        this.check(at)
      }
    }
  }
}

export function mapOf<Value>(maps: Map<string, Map<number, Value>>, name: string): Map<number, Value> {
  const known = maps.get(name)
  if (known) return known
  const fresh = new Map<number, Value>()
  maps.set(name, fresh)
  return fresh
}
