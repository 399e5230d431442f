import fc from 'fast-check'
import t from 'tap'
import { type Arrival, Arrivals, LOOK_AGAIN_US } from '../../../../src/items/transfers/core/arrivals.js'
import { CellKind } from '../../../../src/state/model/cell.js'
import { Partition } from '../../../../src/state/partition/partition.js'
import { transitName } from '../../../../src/state/table/namespace.js'
import { flushAll, pull } from '../../../state/replicate.js'

const WORLD = 'nether'
const TRANSIT = transitName({ target: { world: WORLD, storage: 'chest' } })
const ORE = 'ore:iron'

/** A server with the shared partition. What it puts into the chest is written down. */
class Server {
  readonly shared = new Partition('')
  readonly arrivals: Arrivals
  readonly trace: string[] = []
  hosts = false
  /** Linked servers that host the world, as this one knows. */
  others: Server[] = []
  delivered = 0
  nowUs = 0

  constructor(readonly name: string) {
    this.shared.writeAs(`${name}@1`)
    this.arrivals = new Arrivals({
      partition: this.shared,
      hosts: () => this.hosts,
      receiver: () => this.others[0]?.replica,
      fits: ({ amount }) => amount,
      deliver: ({ amount, entry, target: { storage } }) => {
        this.shared.own.withdraw(entry, amount)
        this.delivered += amount
        this.trace.push(`${name} puts ${amount} into ${storage}`)
      },
      isAbandoned: () => false,
      sendBack: () => t.fail('nothing is abandoned'),
      passOn: ({ amount, entry }: Arrival, receiver) => {
        this.shared.own.grant(entry, receiver, amount)
        this.trace.push(`${name} refuses ${amount}: ${receiver} is next`)
      },
    })
  }

  get replica(): string {
    return this.shared.ownReplica.replica
  }

  send(amount: number, receiver: Server): void {
    const { own, table } = this.shared
    const entry = table.entry(table.namespace(CellKind.counter, TRANSIT), ORE)
    own.batch([{ entry, deposited: amount, granted: [receiver.replica, amount] }])
  }

  /** Its journal has what was written. */
  flush(): void {
    flushAll(this.shared)
  }

  hear(from: Server): void {
    pull(this.shared, from.shared)
    const { entries } = this.shared.table.namespace(CellKind.counter, TRANSIT)
    for (const entry of entries.values()) this.arrivals.changed(entry)
  }

  look(): void {
    this.nowUs += LOOK_AGAIN_US
    this.arrivals.step(this.nowUs)
    this.flush()
  }
}

t.test('items in transit: one receiver, and another one only after a refusal', async (t) => {
  const [a, b, c] = [new Server('a'), new Server('b'), new Server('c')]
  const all = [a, b, c]
  const exchange = () => {
    for (const to of all) for (const from of all) if (from !== to) to.hear(from)
  }
  const look = () => {
    for (const server of all) server.look()
    return all.flatMap(({ trace }) => trace.splice(0))
  }
  const steps: [what: string, does: () => void, trace: string[]][] = [
    ['a names b, which has not heard yet', () => a.send(10, b), []],
    ['c hosts the world as well', () => (c.hosts = true), []],
    ['all hear of the items, and b does not host the world', exchange, []],
    ['b learns that c does', () => (b.others = [c]), ['b refuses 10: c@1 is next']],
    ['b hosts it again: too late', () => (b.hosts = true), []],
    ['c knows of its rights', exchange, ['c puts 10 into chest']],
    ['all hear of it, and nothing is left', exchange, []],
    ['a names b again', () => a.send(5, b), []],
    ['and b hosts the world', exchange, ['b puts 5 into chest']],
  ]
  for (const [what, does, trace] of steps) {
    a.flush()
    does()
    a.flush()
    t.same(look(), trace, what)
  }
  exchange()
  look()
  t.same(
    all.map(({ arrivals }) => arrivals.nextUs),
    [undefined, undefined, undefined],
    'nothing to do costs nothing',
  )
})

t.test('random histories: every item arrives once', async () => {
  const server = fc.nat(3)
  const step = fc.oneof(
    fc.record({ send: server, to: server, amount: fc.integer({ min: 1, max: 9 }) }),
    fc.record({ hear: server, from: server }),
    fc.record({ look: server }),
    fc.record({ host: server, knows: server, hosts: fc.boolean() }),
  )
  fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 60 }), (steps) => {
      const servers = ['a', 'b', 'c', 'd'].map((name) => new Server(name))
      let sent = 0
      const arrived = () => servers.reduce((sum, { delivered }) => sum + delivered, 0)
      for (const each of steps) {
        if ('send' in each) {
          if (each.send === each.to) continue
          servers[each.send]!.send(each.amount, servers[each.to]!)
          servers[each.send]!.flush()
          sent += each.amount
        } else if ('hear' in each) servers[each.hear]!.hear(servers[each.from]!)
        else if ('look' in each) servers[each.look]!.look()
        else {
          servers[each.host]!.hosts = each.hosts
          servers[each.host]!.others = servers.filter(
            (_, index) => index === each.knows && index !== each.host,
          )
        }
        if (arrived() > sent) return false
      }
      for (const [index, each] of servers.entries()) {
        each.hosts = index === 0
        each.others = index === 0 ? [] : [servers[0]!]
      }
      for (let round = 0; round < 6; round++) {
        for (const to of servers) for (const from of servers) if (from !== to) to.hear(from)
        for (const each of servers) each.look()
      }
      return arrived() === sent
    }),
    { numRuns: 300 },
  )
})
