import assert from 'node:assert/strict'
import test from 'tap'
import { AwaitedTimes } from '../../../src/mesh/gc/core/awaited-times.js'
import { ExpirySweep } from '../../../src/state/gc/expiry.js'
import { type Cell, CellKind } from '../../../src/state/model/cell.js'
import { isUpTo } from '../../../src/state/model/fold.js'
import { isAmong } from '../../../src/state/partition/fold-index.js'
import { generator } from '../../items/withdrawals/core/model.js'
import { nonEmpty } from '../../non-empty.js'
import { ITEMS, Node, SERVERS, World } from './folding-mesh.js'

/** What the strong keys say of a server that is gone for good. */
interface Retirement {
  readonly last: string
  successor: string
  /** Had the task before, and is gone: what it had begun, its own successor goes on with. */
  before: string | undefined
}

/** The mesh of folding-mesh.ts, in which servers go for good, and others come in their place. */
class RetiringWorld extends World {
  readonly retirements: Retirement[] = []
  over = 0

  override step(): void {
    if (this.random(40) === 0 && this.nodes.length > 2)
      this.retire(this.nodes[this.random(this.nodes.length)]!)
    if (this.random(30) === 0) this.comeBack()
    super.step()
  }

  /** A copy that an application has kept may have more of a server than anybody who is left. */
  protected override keep(): void {
    return
  }

  private retire(gone: Node): void {
    // One at a time of each name.
    if (this.gone.fenced.has(gone.name)) return
    const last = gone.partition.ownReplica.replica
    const inherited = this.retirements.filter(({ successor }) => successor === gone.name)
    const successor = this.heir(last, ...inherited.map((one) => one.last))
    if (successor === undefined) return
    this.nodes = this.nodes.filter((node) => node !== gone)
    for (const node of this.nodes) node.known.delete(gone.name)
    this.gone.fenced.set(gone.name, last)
    this.retirements.push({ last, successor, before: undefined })
    for (const one of inherited) Object.assign(one, { successor, before: last })
  }

  /** Not one that has come back, and whose former replicas are being reclaimed. */
  private heir(...lasts: readonly string[]): string | undefined {
    const isTaken = (name: string) => lasts.some((last) => last.startsWith(`${name}@`))
    const others = this.nodes.filter(({ name }) => !isTaken(name) && !this.gone.fenced.has(name))
    return others[this.random(others.length)]?.name
  }

  /** Under a name that is free, as a new incarnation that knows nothing. */
  private comeBack(): void {
    const gone = new Map([...this.gone.retired, ...this.gone.fenced])
    const name = [...gone.keys()].find((server) => this.nodes.every((node) => node.name !== server))
    if (name === undefined) return
    const starts = Number(gone.get(name)!.split('@')[1])
    const node = new Node(name, starts % 2 === 0, this.pick().name, starts + 1)
    this.tell(node)
    this.nodes.push(node)
  }

  override moveOn(at: Node): void {
    for (const { before, last, successor } of this.retirements) {
      if (successor !== at.name || at.fold.formers().length > 0 || !this.holdsAll(at, this.nodes)) continue
      const isNext = before === undefined || isAmong(before, at.partition.ownReplica.folds)
      if (!isNext && !at.partition.folds.isRetired(before)) continue
      const states = () => at.partition.replicas().filter(({ replica }) => isUpTo(replica, last))
      if (!this.hasAll(at, last) || !states().every((state) => this.complete(at, state, this.nodes))) continue
      at.fold.begin(last)
    }
    super.moveOn(at)
    for (const last of at.fold.others()) {
      const doneAt = at.fold.doneAt(last)
      if (doneAt !== undefined && this.isHeld(at, doneAt)) at.fold.release(last)
      if (this.isOver(at, last)) this.end(last)
    }
  }

  private hasAll(at: Node, last: string): boolean {
    return this.nodes.every(({ partition }) =>
      partition
        .replicas()
        .every(({ replica, known }) => !isUpTo(replica, last) || known <= at.partition.known(replica)),
    )
  }

  private isHeld(at: Node, number: number): boolean {
    const { replica } = at.partition.ownReplica
    return this.nodes.every(({ partition }) => partition.known(replica) >= number)
  }

  /** Nobody has any of it, or names it. */
  private isOver(at: Node, last: string): boolean {
    const releasedAt = at.fold.releasedAt(last)
    if (releasedAt === undefined || !this.isHeld(at, releasedAt)) return false
    return this.nodes.every(({ partition }) => {
      if (partition.replicas().some(({ replica }) => isUpTo(replica, last))) return false
      for (const row of partition.table.counters.awakeRowsWithGrants())
        for (const [receiver] of partition.table.counterValue(row).granted)
          if (isUpTo(receiver, last)) return false
      return true
    })
  }

  private end(last: string): void {
    const server = last.split('@')[0]!
    this.over += 1
    this.retirements.splice(
      this.retirements.findIndex((one) => one.last === last),
      1,
    )
    if (this.gone.fenced.get(server) === last) this.gone.fenced.delete(server)
    this.gone.retired.set(server, last)
    for (const { partition } of this.nodes) partition.forgetRetired(last)
  }
}

test.test('unsent writes of a retired server go, also when its successor writes meanwhile', async (t) => {
  const node = new Node('witness', true, 'heir')
  const { partition } = node
  const [gone, heir] = ['gone@000001', 'heir@000001']
  const merge = (replica: string, cell: Cell) => {
    const span = { from: cell.number - 1, to: cell.number, horizon: cell.number }
    partition.merge({ partition: 'p', replica, ...span, repair: false, cells: [cell] })
  }
  const deposit = (number: number, deposited: number): Cell => {
    const value = { deposited, withdrawn: 0, compensated: 0, granted: [] }
    return { kind: CellKind.counter, number, namespace: 's', key: 'x', value }
  }
  // The heir has never seen this cell, so its fold does not write the entry.
  merge(gone, deposit(1, 100))
  merge(heir, { kind: CellKind.fold, number: 1, namespace: '', key: '0', value: [0, heir, gone] })
  partition.folds.gone.retired.set('gone', gone)
  partition.forgetRetired(gone)
  merge(heir, deposit(2, 5))
  t.same(partition.removeDropped(100), [gone])
  t.equal(partition.table.total(node.entry('x')), 5)
})

test.test('nobody awaits the clock of a retired server that is dropped during a sweep', async (t) => {
  const { partition } = new Node('witness', true, 'heir')
  const [gone, heir] = ['gone@000001', 'heir@000001']
  const merge = (replica: string, cell: Cell) =>
    partition.merge({ partition: 'p', replica, from: 0, to: 1, horizon: 1, repair: false, cells: [cell] })
  merge(gone, { kind: CellKind.operation, number: 1, namespace: 's', key: 'id', value: [60_000, 'result'] })
  merge(heir, { kind: CellKind.fold, number: 1, namespace: '', key: '0', value: [0, heir, gone] })
  const sweep = new ExpirySweep(partition, 0)
  t.equal(sweep.work(100), false)
  const awaited = () =>
    [...new AwaitedTimes(partition, sweep.waiting).leftMs.keys()].map(({ replica }) => replica)
  t.strictSame(awaited(), [gone])
  partition.folds.gone.retired.set('gone', gone)
  partition.forgetRetired(gone)
  t.strictSame(awaited(), [])
})

const HISTORIES = Number(process.env.HISTORIES ?? 30)

test.test('a new server keeps no row for the release of a retirement that is over', async (t) => {
  const { partition } = new Node('witness', true, 'heir')
  const [gone, heir] = ['gone@000001', 'heir@000001']
  partition.folds.gone.retired.set('gone', gone)
  const cell: Cell = { kind: CellKind.freed, number: 1, namespace: '', key: '0', value: [0, heir, gone] }
  partition.merge({ partition: 'p', replica: heir, from: 0, to: 1, horizon: 1, repair: false, cells: [cell] })
  t.strictSame([partition.folds.isReleased(gone), partition.folds.lastReleased('gone')], [true, undefined])
})

test.test('an outdated swept cell can be removed although a dropped replica still has cells', async (t) => {
  const { partition } = new Node('witness', true, 'heir')
  const [gone, heir, giver] = ['gone@000001', 'heir@000001', 'giver@000001']
  const merge = (replica: string, from: number, cell: Cell) => {
    const span = { from, to: cell.number, horizon: cell.number }
    partition.merge({ partition: 'p', replica, ...span, repair: false, cells: [cell] })
  }
  const value = { deposited: 1, withdrawn: 0, compensated: 0, granted: [] }
  merge(giver, 0, { kind: CellKind.counter, number: 1, namespace: 's', key: 'sword', value })
  merge(gone, 0, { kind: CellKind.counter, number: 1, namespace: 's', key: 'dirt', value })
  merge(heir, 0, { kind: CellKind.freed, number: 1, namespace: '', key: '0', value: [0, heir, gone] })
  // The giver's write 2 has emptied its cell, and is left out of a catch-up.
  merge(giver, 1, { kind: CellKind.swept, number: 3, namespace: '', key: '', value: [0, giver, 2] })
  const entry = partition.table.findNamespace(CellKind.counter, 's')!.entries.get('sword')!
  t.equal(partition.table.total(entry), 1)
  t.ok([...partition.finishSweeps(1)].length > 1, 'in slices')
  t.equal(partition.table.total(entry), 0)
})

test.test('random lives: servers that are gone for good are reclaimed, once, and forgotten', async () => {
  let over = 0
  for (let seed = 1; seed <= HISTORIES; seed++) {
    try {
      over += live(seed)
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
    }
  }
  assert.ok(over > HISTORIES, `${over} servers reclaimed`)
})

function live(seed: number): number {
  const world = new RetiringWorld(generator(seed))
  for (let step = 0; step < 400; step++) world.step()
  // Folds wait for each other.
  for (let round = 0; round < 3; round++) world.heal()
  assert.deepEqual(world.retirements, [], 'all are reclaimed')
  for (const item of ITEMS) {
    const expected = world.expected(item)
    for (const node of world.nodes) {
      const { partition, name } = node
      const entry = node.entry(item)
      assert.equal(BigInt(partition.table.total(entry)), expected, `${item} at ${name}`)
      for (const [replica, held] of nonEmpty(partition.rightsOf(entry)))
        assert.ok(held >= 0 && !partition.folds.isRetired(replica), `${replica} holds ${held}`)
      assert.ok(partition.replicas().length <= SERVERS, `${name} keeps too many replicas`)
    }
  }
  return world.over
}
