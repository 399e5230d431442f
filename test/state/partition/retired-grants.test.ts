import assert from 'node:assert/strict'
import t from 'tap'
import { DEFAULT_TUNING } from '../../../src/base/model/tuning.js'
import { RightsReclaimer } from '../../../src/state/gc/rights-reclaimer.js'
import { CellKind, type CounterValue, type Delta } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { RetiredGrants } from '../../../src/state/partition/retired-grants.js'

const [GIVER, GONE, OTHER] = ['giver@000001', 'gone@000001', 'other@000001']
const BYTES = 1_000_000

/** One server and one item, with the journal of its own writes. */
class Server {
  readonly partition = new Partition('p')
  readonly journal: Delta[] = []
  private readonly grants = new RetiredGrants(this.partition)

  constructor(replica: string, merged: readonly Delta[] = []) {
    for (const delta of merged) assert.equal(this.partition.merge(delta), 'applied')
    this.partition.writeAs(replica)
  }

  get entry() {
    const { table } = this.partition
    return table.entry(table.namespace(CellKind.counter, 's'), 'x')
  }

  /** Without those who have none. */
  rights(): Record<string, number> {
    const rights = [...this.partition.rightsOf(this.entry)].filter(([, held]) => held !== 0)
    return Object.fromEntries(rights.map(([replica, held]) => [replica, Number(held)]))
  }

  /** Numbers what was written. The result makes it durable. */
  beginFlush(): () => void {
    const flush = this.partition.prepareFlush(BYTES)
    return () => {
      if (flush === undefined) return
      this.journal.push(...flush.deltas)
      this.partition.completeFlush(flush)
    }
  }

  flush(): void {
    while (!this.partition.own.isEmpty) this.beginFlush()()
  }

  hearOfRetirement(): void {
    this.partition.folds.gone.retired.set('gone', GONE)
    this.partition.forgetRetired(GONE)
  }

  look(): void {
    if (this.grants.isDue) this.grants.step(1_000)
  }
}

function giverOf(grants: Readonly<Record<string, number>>): Server {
  const giver = new Server(GIVER)
  giver.partition.own.deposit(giver.entry, 1_000)
  for (const [receiver, amount] of Object.entries(grants))
    giver.partition.own.grant(giver.entry, receiver, amount)
  return giver
}

/** The giver, its next start and another server agree, and nothing is left to write. */
function requireRights(giver: Server, expected: Record<string, number>): void {
  giver.look()
  giver.flush()
  for (const server of [giver, new Server(GIVER, giver.journal), new Server(OTHER, giver.journal)]) {
    assert.deepEqual(server.rights(), expected)
    assert.equal(server.partition.table.total(server.entry), 1_000)
  }
  giver.hearOfRetirement()
  giver.look()
  assert.ok(giver.partition.own.isEmpty)
}

t.test('a grant to a retired server goes back to its giver, and other grants stay', async () => {
  const giver = giverOf({ [GONE]: 20, [OTHER]: 5 })
  giver.flush()
  giver.hearOfRetirement()
  requireRights(giver, { [GIVER]: 995, [OTHER]: 5 })
})

t.test('also one that waits for its number', async () => {
  const giver = giverOf({ [GONE]: 20 })
  giver.hearOfRetirement()
  requireRights(giver, { [GIVER]: 1_000 })
})

t.test('also one that is on its way to the disk', async () => {
  const giver = giverOf({ [GONE]: 20 })
  const complete = giver.beginFlush()
  giver.hearOfRetirement()
  giver.look()
  complete()
  requireRights(giver, { [GIVER]: 1_000 })
})

t.test('also one on a page', async () => {
  const names = Array.from(
    { length: DEFAULT_TUNING.listedGrants.inMainCell + 1 },
    (_, place) => `s${place}@000001`,
  )
  const others = Object.fromEntries(names.map((name) => [name, 1]))
  const giver = giverOf({ [GONE]: 20, ...others })
  giver.flush()
  assert.equal(giver.journal[0]!.cells.length, 2)
  giver.hearOfRetirement()
  requireRights(giver, { [GIVER]: 1_000 - names.length, ...others })
})

t.test('items that were passed to it count for their giver, until a successor has taken them', async (t) => {
  const counter = (replica: string, value: CounterValue): Delta => {
    const cells = [{ kind: CellKind.counter, number: 1, namespace: 's', key: 'x', value }] as const
    return { partition: 'p', replica, from: 0, to: 1, horizon: 1, repair: false, cells }
  }
  const nothing = { deposited: 0, withdrawn: 0, compensated: 0, granted: [] }
  const name = { giver: GIVER, number: 1 }
  const passed = counter(GIVER, { ...nothing, passed: [{ ...name, receiver: GONE, amount: 1_000 }] })
  const giver = new Server(GIVER, [passed])
  giver.journal.push(passed)
  giver.hearOfRetirement()
  requireRights(giver, { [GIVER]: 1_000 })
  giver.partition.merge(counter(OTHER, { ...nothing, deposited: 1_000, taken: [name] }))
  t.same(giver.rights(), { [OTHER]: 1_000 })
  t.equal(giver.partition.table.total(giver.entry), 1_000)
})

t.test('a server that returns under the retired name does not claim these rights as well', async (t) => {
  const giver = giverOf({ [GONE]: 20 })
  giver.flush()
  const returned = new Server('gone@000002', giver.journal)
  returned.hearOfRetirement()
  const claims = new RightsReclaimer(returned.partition)
  for (let pass = 0; pass < 3; pass++) claims.step(1_000)
  t.ok(returned.partition.own.isEmpty)
})

t.test(
  'a successor gives up a late grant when the retirement ends, because its giver takes it back',
  async (t) => {
    const fold = { kind: CellKind.fold, number: 1, namespace: '', key: '0', value: [0, OTHER, GONE] } as const
    const value = { deposited: 0, withdrawn: 0, compensated: 0, granted: [] }
    const counter = { kind: CellKind.counter, number: 2, namespace: 's', key: 'x', value } as const
    const span = { from: 0, to: 2, horizon: 2, repair: false }
    const heir = new Server(OTHER, [{ partition: 'p', replica: OTHER, ...span, cells: [fold, counter] }])
    const giver = giverOf({ [GONE]: 4 })
    giver.flush()
    for (const delta of giver.journal) heir.partition.merge(delta)
    t.equal(heir.partition.own.rights(heir.entry), 4)
    heir.hearOfRetirement()
    t.equal(heir.partition.own.rights(heir.entry), 0)
  },
)

t.test(
  'a successor gives up a grant that reached it through a fold of the server that it forgets',
  async (t) => {
    const MIDDLE = 'middle@000001'
    const folding = (replica: string, last: string): Delta => {
      const fold = {
        kind: CellKind.fold,
        number: 1,
        namespace: '',
        key: '0',
        value: [0, replica, last],
      } as const
      const value = { deposited: 0, withdrawn: 0, compensated: 0, granted: [] }
      const counter = { kind: CellKind.counter, number: 2, namespace: 's', key: 'x', value } as const
      return { partition: 'p', replica, from: 0, to: 2, horizon: 2, repair: false, cells: [fold, counter] }
    }
    const heir = new Server(OTHER, [folding(MIDDLE, GONE), folding(OTHER, MIDDLE)])
    const giver = giverOf({ [GONE]: 4 })
    giver.flush()
    for (const delta of giver.journal) heir.partition.merge(delta)
    t.equal(heir.partition.own.rights(heir.entry), 4)
    heir.partition.folds.gone.retired.set('middle', MIDDLE)
    heir.partition.forgetRetired(MIDDLE)
    t.equal(heir.partition.own.rights(heir.entry), 0)
  },
)
