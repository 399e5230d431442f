import assert from 'node:assert/strict'
import t from 'tap'
import { encodeMessage } from '../../../../src/base/codec/encode.js'
import { MessageType } from '../../../../src/base/codec/message-type.js'
import { FrameError } from '../../../../src/base/model/errors.js'
import { type PreparedItem, prepareItem } from '../../../../src/base/model/items/item-key.js'
import { definitionHash } from '../../../../src/base/model/items/large-item.js'
import { MAX_DEFINITIONS_WANTED } from '../../../../src/mesh/gossip/core/definition-exchange.js'
import { definitionFromTuple, encodeDefinition } from '../../../../src/state/codec/definition-codec.js'
import { Network, type Server } from './network.js'

function book(title: string, length = 2_000): PreparedItem {
  return prepareItem(`minecraft:book{text:"${title.padEnd(length, '.')}"}`)
}

const BOOK = book('one')
const HASH = definitionHash(BOOK.key)!

function linked(names: string): Network {
  const network = Network.of(names)
  network.connectAll()
  network.settle()
  network.told()
  return network
}

function has(server: Server, item = BOOK): boolean {
  return item.id + server.definitions.textOf(item.key) === item.text
}

t.test('a definition comes on request, once, and before the cell that names it', async (t) => {
  const network = linked('ab')
  const [a, b] = network.servers
  a!.write(BOOK, 5)
  network.deliver(a!, b!)
  t.equal(b!.quantity(BOOK.key), 0n, 'the delta waits')
  t.same(b!.withoutDefinition(), [])
  network.settle()
  t.same(network.told(), [
    'a>b delta a@1 (0,1] 1',
    'b>a definition-request 1',
    `a>b definition ${HASH.slice(0, 4)}`,
  ])
  t.equal(b!.quantity(BOOK.key), 5n)
  t.ok(has(b!))
  a!.write(BOOK)
  b!.write(BOOK)
  network.settle()
  t.same(network.told('definition', 'definition-request'), [], 'everybody has it')
  t.equal(a!.quantity(BOOK.key), 7n)
})

t.test('each definition comes once, whatever number of servers have the item', async (t) => {
  const network = linked('abcd')
  const [a, b, c, d] = network.servers
  for (const other of [a!, b!, c!]) network.cut(d!, other)
  const books = Array.from({ length: 50 }, (_, number) => book(`${number}`))
  for (const server of [a!, b!, c!]) {
    for (const each of books) server.write(each)
    network.settle()
  }
  network.connectAll()
  network.settle()
  for (const server of [b!, c!, d!]) {
    const twice = [...server.received].filter(([, times]) => times > 1)
    t.same(twice, [], server.name)
  }
  t.equal(d!.received.size, 50)
  for (const each of books) assert.equal(d!.quantity(each.key), 3n)
})

t.test('when the server that was asked is lost, another one is asked', async (t) => {
  const network = linked('abc')
  const [a, b, c] = network.servers
  network.cut(a!, c!)
  network.cut(b!, c!)
  a!.write(BOOK)
  network.settle()
  network.told()
  network.connect(a!, c!)
  network.connect(b!, c!)
  while (c!.peer(a!).waiting.length === 0) {
    network.deliver(c!, a!)
    network.deliver(a!, c!)
  }
  network.cut(a!, c!)
  network.settle()
  t.equal(c!.quantity(BOOK.key), 1n)
  t.ok(has(c!))
  t.same(network.told('definition'), [`b>c definition ${HASH.slice(0, 4)}`])
})

t.test('a crash between a definition and its cell, or before both, loses neither', async (t) => {
  const network = linked('ab')
  const [a, b] = network.servers
  a!.write(BOOK)
  while (!b!.definitions.has(HASH)) {
    network.deliver(a!, b!)
    network.deliver(b!, a!)
  }
  // Its journal has the definition, and lacks the cell.
  b!.durable = b!.records.findIndex((record) => record[2] === MessageType.definition) + 1
  network.crash(b!)
  t.ok(has(b!))
  t.equal(b!.quantity(BOOK.key), 0n)
  network.connectAll()
  network.settle()
  t.equal(b!.quantity(BOOK.key), 1n)
  t.equal(b!.received.get(HASH), 1)
  network.crash(b!, 0)
  network.connectAll()
  network.settle()
  t.equal(b!.quantity(BOOK.key), 1n)
  t.ok(has(b!))
})

t.test('while the journal takes no more, a definition is not taken; it is requested again', async (t) => {
  const network = linked('ab')
  const [a, b] = network.servers
  b!.full = true
  a!.write(BOOK)
  network.settle()
  t.notOk(has(b!))
  b!.full = false
  for (let round = 0; round < 3; round++) {
    for (const server of network.servers) server.replicator.exchangeDigests()
    network.settle()
  }
  t.equal(b!.quantity(BOOK.key), 1n)
  t.ok(has(b!))
})

t.test('a definition that nobody has does not hold anybody up either', async (t) => {
  const network = linked('ab')
  const [a, b] = network.servers
  a!.deposit(BOOK.key)
  a!.flush()
  a!.sync()
  network.settle()
  t.equal(b!.quantity(BOOK.key), 1n)
  t.notOk(b!.definitions.isShown(BOOK.key))
  t.same(network.told('definition'), [`a>b definition ${HASH.slice(0, 4)} missing`])
  a!.replicator.exchangeDigests()
  b!.replicator.exchangeDigests()
  network.settle()
  t.ok(network.told('definition-request').length <= 1, 'it is not requested again and again')
  const shown: number[] = []
  Object.assign(b!.partition(), { onChange: (entry: number) => shown.push(entry) })
  a!.definitions.keep(BOOK)
  b!.replicator.exchangeChecksums()
  b!.replicator.exchangeDigests()
  network.settle()
  t.ok(has(b!), 'once somebody has it, it comes')
  t.ok(b!.definitions.isShown(BOOK.key))
  t.equal(shown.length, 1, 'and the application gets a change')
})

t.test(
  'a text that does not fit its hash is refused, and one that nobody asked for is ignored',
  async (t) => {
    const dataOf = ({ id, text }: PreparedItem) => new TextEncoder().encode(text.slice(id.length))
    const other = dataOf(book('two'))
    t.throws(() => definitionFromTuple([MessageType.definition, HASH, other]), FrameError)
    t.throws(() => definitionFromTuple([MessageType.definition, HASH, other]), {
      message: new RegExp(`^definition ${HASH}: its text has the hash [0-9a-f]{40}$`),
    })
    const network = linked('ab')
    const [a, b] = network.servers
    const bytes = encodeDefinition({ hash: HASH, text: dataOf(BOOK) })
    b!.peer(a!).link.sendBulk(bytes)
    network.settle()
    t.notOk(a!.definitions.has(HASH))
    t.equal(a!.records.length, 0)
  },
)

t.test('a peer that asks for more than it can need is refused', async (t) => {
  const network = linked('ab')
  const [a, b] = network.servers
  network.direction(a!, b!).capacity = 0
  const hashes = Array.from({ length: MAX_DEFINITIONS_WANTED + 1 }, (_, number) => String(number))
  t.throws(() => a!.replicator.onDefinitionRequest(a!.peer(b!), hashes), FrameError)
  t.throws(() => encodeMessage([MessageType.definition, undefined as never]))
})
