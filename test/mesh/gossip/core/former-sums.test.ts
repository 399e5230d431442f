import t from 'tap'
import { SeededRandom } from '../../../../src/base/util/seeded-random.js'
import { encodeDelta } from '../../../../src/state/codec/delta-encoder.js'
import { CellKind, type Delta } from '../../../../src/state/model/cell.js'
import { Partition } from '../../../../src/state/partition/partition.js'
import { isComplete } from '../../../../src/state/partition/replica-state.js'
import { Network, type Server } from './network.js'

const DEAD = 'z@1'

/** A server without a disk: what it has not sent dies with it. */
class Writer {
  readonly partition = new Partition('')

  constructor() {
    this.partition.writeAs(DEAD)
  }

  write(...items: string[]): this {
    for (const item of items) {
      const { own, table } = this.partition
      own.deposit(table.entry(table.namespace(CellKind.counter, 'vault'), item), 1)
      this.partition.completeFlush(this.partition.prepareFlush(1000)!)
    }
    return this
  }

  /** Sends the first part of what the server lacks, or all. */
  send(server: Server, maxBytes = 1): void {
    take(server, this.partition.deltaSince(DEAD, server.partition().known(DEAD), maxBytes))
  }
}

function take(server: Server, delta: Delta | undefined): void {
  if (!delta) return
  server.partition().merge(delta)
  server.durable = server.records.push(encodeDelta(delta))
}

/** The writer is dead, and all who know it know that. */
function meshOf(names: string): Network {
  const network = Network.of(names)
  for (const server of network.servers) server.formers = new Set([DEAD])
  return network
}

/** Pieces below the horizon wait until a digest of their sender shows that it has no more. */
function linkAll(network: Network): void {
  network.connectAll()
  network.settle()
  for (const server of [...network.servers, ...network.servers]) {
    server.replicator.exchangeDigests()
    network.settle()
  }
}

function compare(network: Network, rounds = 3): void {
  for (let round = 0; round < rounds; round++) {
    for (const server of network.servers) {
      server.replicator.exchangeDigests()
      server.formerSums.ask(round === 0)
    }
    network.settle()
  }
}

function completeness(network: Network): (boolean | undefined)[] {
  return network.servers.map((server) => {
    const state = server.partition().replica(DEAD)
    return state && isComplete(state)
  })
}

/** b had everything up to write 2, and c only the first part of what there was later: the writes up to 3, of 4. */
function halfDead(names: string): { network: Network; writer: Writer; b: Server; c: Server } {
  const network = meshOf(names)
  const [b, c] = [network.get('b'), network.get('c')]
  const writer = new Writer().write('x', 'y')
  writer.send(b, 1000)
  writer.write('x', 'y')
  writer.send(c)
  return { network, writer, b, c }
}

t.test('the last holder dies: what is left is joined, and then it is complete', async (t) => {
  const { network, b, c } = halfDead('bc')
  t.equal(c.quantity('y'), 0n, 'overwritten by a write that nobody has')
  linkAll(network)
  t.same(completeness(network), [false, false])
  compare(network)
  t.same(completeness(network), [true, true])
  t.equal(b.state(), c.state())
  t.same([c.quantity('x'), c.quantity('y')], [2n, 1n], 'as far as anybody has it')
  t.same([b.mismatches, c.undecided], [[], []], 'no defect')
})

t.test('nothing is complete before every known server has said what it holds', async (t) => {
  const { network, writer } = halfDead('bcd')
  const [b, c, d] = network.servers as [Server, Server, Server]
  writer.send(d, 1000)
  network.connect(b, c)
  network.settle()
  compare(network)
  t.same(completeness(network), [false, false, true])
  t.equal(b.state(), c.state(), 'those that are there hold the same')
  t.same(b.formerSums.awaited(b.partition(), b.partition().replica(DEAD)!), ['d'])
  linkAll(network)
  t.same(completeness(network), [true, true, true])
  t.equal(b.quantity('y'), 2n, 'it had everything')
})

t.test('a server that nobody knew brings more: all compare again', async (t) => {
  const { network, writer, b, c } = halfDead('bcd')
  const d = network.get('d')
  writer.write('w', 'v', 'u')
  writer.send(d)
  writer.send(d)
  t.equal(d.partition().known(DEAD), 4)
  for (const server of [b, c]) server.mesh = ['b', 'c']
  network.connect(b, c)
  network.settle()
  compare(network)
  t.same(completeness(network), [true, true, false])
  for (const server of [b, c]) server.mesh = ['b', 'c', 'd']
  linkAll(network)
  t.same(completeness(network), [false, false, false], 'there were later writes')
  compare(network)
  t.same(completeness(network), [true, true, true])
  t.equal(b.quantity('y'), 2n)
})

t.test('a restarted server compares again, and a live writer is waited for', async (t) => {
  const { network, b, c } = halfDead('bc')
  linkAll(network)
  for (const server of network.servers) server.formers = new Set()
  compare(network)
  t.same(completeness(network), [false, false], 'the rest may come')
  for (const server of network.servers) server.formers = new Set([DEAD])
  compare(network)
  b.sync()
  c.sync()
  network.crash(b)
  t.same(completeness(network), [false, true])
  linkAll(network)
  compare(network)
  t.same(completeness(network), [true, true])
})

t.test('random histories: all end complete and equal, and nothing that anybody had is lost', async (t) => {
  const items = ['p', 'q', 'r', 's']
  for (let seed = 1; seed <= 60; seed++) {
    const random = new SeededRandom(seed)
    const network = meshOf('bcde')
    const writer = new Writer()
    for (let step = 0; step < 30; step++) {
      if (random.chance(0.6)) writer.write(random.pick(items))
      else writer.send(random.pick(network.servers), random.pick([1, 1, 1000]))
    }
    const most = new Map(
      items.map((item) => [
        item,
        network.servers
          .map((server) => server.quantity(item))
          .sort()
          .at(-1)!,
      ]),
    )
    for (let step = 0; step < 12; step++) {
      const [one, other] = [random.pick(network.servers), random.pick(network.servers)]
      if (random.chance(0.5)) network.connect(one, other)
      else network.cut(one, other)
      one.formerSums.ask(false)
      for (let count = 0; count < 5; count++) network.deliver(one, other)
    }
    linkAll(network)
    compare(network, 8)
    const [first] = network.servers
    const isKnown = first!.partition().known(DEAD) > 0
    const wrong =
      network.servers.some((server) => server.state() !== first!.state()) ||
      (isKnown && completeness(network).some((complete) => complete !== true)) ||
      items.some((item) => first!.quantity(item) < most.get(item)!)
    if (wrong) t.fail(`seed ${seed}: ${network.servers.map((server) => server.state()).join(' / ')}`)
  }
})
