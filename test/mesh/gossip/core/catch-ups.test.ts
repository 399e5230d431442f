import t from 'tap'
import { SeededRandom } from '../../../../src/base/util/seeded-random.js'
import {
  IDLE_ROUNDS,
  MAX_CATCH_UP_BYTES,
  MAX_CATCH_UP_ROUNDS,
} from '../../../../src/mesh/gossip/core/catch-ups.js'
import { CellKind } from '../../../../src/state/model/cell.js'
import { Network, type Server } from './network.js'

function move(server: Server, from: string, to: string, amount: number): void {
  const { own, table } = server.partition()
  const entry = (key: string) => table.entry(table.namespace(CellKind.counter, 'vault'), key)
  own.batch([
    { entry: entry(from), withdrawn: amount },
    { entry: entry(to), deposited: amount },
  ])
  server.flush()
  server.sync()
}

/** Writes other items, which fill pieces. */
function pad(server: Server, count: number, name = 'other'): void {
  for (let item = 0; item < count; item++) server.deposit(`${name}${item}`.padEnd(1000, '_'))
  server.flush(100_000)
  server.sync()
}

/** b has missed a move of 10. The first piece has one half of it; a later write has overwritten the other one. */
function behind(padding = 10): { network: Network; a: Server; b: Server; seen: () => bigint[] } {
  const network = Network.of('ab')
  const [a, b] = network.servers as [Server, Server]
  network.connect(a, b)
  a.write('left', 10)
  network.settle()
  network.cut(a, b)
  move(a, 'left', 'right', 10)
  pad(a, padding)
  a.write('left', 1)
  // After a start it has no recent deltas, which would omit nothing.
  network.crash(a)
  return { network, a, b, seen: () => [b.quantity('left'), b.quantity('right')] }
}

/** Delivers so many further deltas from a to b, or all; b gets no turn. */
function deliver(network: Network, a: Server, b: Server, count = Number.POSITIVE_INFINITY): void {
  network.connect(a, b)
  const end = network.deltas + count
  while (network.deltas < end && (network.deliver(b, a) || network.deliver(a, b))) a.turn()
}

t.test('a sender that is lost during a catch-up leaves no half of a batch', async (t) => {
  const { network, a, b, seen } = behind()
  const journalled = b.records.length
  deliver(network, a, b, 2)
  network.cut(a, b)
  network.settle()
  t.same([seen(), b.records.length], [[10n, 0n], journalled])
  deliver(network, a, b)
  network.settle()
  t.same(seen(), [1n, 10n])
})

t.test('a whole catch-up is merged in turns, also without its link and after a full journal', async (t) => {
  const { network, a, b, seen } = behind(300)
  deliver(network, a, b)
  t.not(b.state(), a.state(), 'one turn does not merge all')
  network.cut(a, b)
  b.full = true
  network.settle()
  b.full = false
  b.replicator.exchangeDigests()
  network.settle()
  t.same([seen(), b.state()], [[1n, 10n], a.state()])
})

t.test('a digest does not make the sender begin again', async (t) => {
  const { network, a, b } = behind()
  network.connect(a, b)
  network.told()
  while (network.deliver(b, a) || network.deliver(a, b));
  b.replicator.exchangeDigests()
  network.settle()
  t.equal(b.state(), a.state())
  const starts = network.told('delta').map((line) => /\((\d+),/.exec(line)![1])
  t.same(starts, [...new Set(starts)])
})

t.test('links that break after each piece still bring everything', async (t) => {
  const { network, a, b } = behind()
  for (let round = 0; round < MAX_CATCH_UP_ROUNDS + 10; round++) {
    deliver(network, a, b, 1)
    network.cut(a, b)
    b.replicator.exchangeDigests()
  }
  t.equal(b.state(), a.state())
})

t.test('pieces whose rest was refused are requested again', async (t) => {
  const { network, a, b } = behind()
  deliver(network, a, b, 1)
  b.partition().takes = 'nothing'
  network.settle()
  b.partition().takes = 'everything'
  for (let round = 0; round <= IDLE_ROUNDS; round++) {
    b.replicator.exchangeDigests()
    network.settle()
  }
  t.equal(b.state(), a.state())
})

t.test('a catch-up beyond the bound is merged as it comes', async (t) => {
  const { network, a, b } = behind(MAX_CATCH_UP_BYTES / 1000 + 500)
  const known = () => b.partition().known(a.replica)
  while (known() === 1) deliver(network, a, b, 1)
  t.ok(network.direction(a, b).bulk.length > 0, 'before its last piece')
  network.settle()
  t.equal(b.state(), a.state())
})

t.test('random histories: moves keep their sum, whenever their writer is lost', async (t) => {
  const places = ['p', 'q', 'r', 's']
  for (let seed = 1; seed <= 40; seed++) {
    const random = new SeededRandom(seed)
    const network = Network.of('abc')
    const [a, b, c] = network.servers as [Server, Server, Server]
    network.connectAll()
    for (const place of places) a.write(place, 1000)
    network.settle()
    for (let round = 0; round < 3; round++) {
      network.crash(a)
      for (let step = 0; step < 6; step++) {
        const [from, to] = random.shuffle(places)
        move(a, from!, to!, random.integer(1, 50))
        pad(a, 2, `${step}.`)
      }
      network.crash(a)
      for (const other of [b, c]) deliver(network, a, other, random.integer(0, 6))
    }
    network.crash(a)
    b.replicator.exchangeDigests()
    network.settle()
    const sums = [b, c].map((server) => places.reduce((sum, place) => sum + server.quantity(place), 0n))
    t.same([sums, b.state()], [[4000n, 4000n], c.state()], `seed ${seed}`)
  }
})
