import t from 'tap'
import {
  DefinitionMissingError,
  gameText,
  InvalidArgumentError,
  type MeshNode,
  OverloadedError,
  parseItemKey,
} from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing.js'

function shulker(title: string, length = 4_000): string {
  return `minecraft:shulker_box[container=[{slot:0,item:{id:"minecraft:paper",components:{custom_name:"${title.padEnd(length, '.')}"}}}]]`
}

/** Counts the definitions that a node receives, by hash. */
function received(node: MeshNode): Map<string, number> {
  const counts = new Map<string, number>()
  const exchange = coreOf(node).gossip.replicator.definitions
  const original = exchange.onDefinition
  exchange.onDefinition = function (peer, definition, bytes) {
    counts.set(definition.hash, (counts.get(definition.hash) ?? 0) + 1)
    original.call(this, peer, definition, bytes)
  }
  return counts
}

t.test('a large item is stored, shown and moved by its key, with its text at hand', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('one')
  const vault = node.storage('vault')
  const text = shulker('mine')
  const item = node.item(text)
  vault.deposit(text, 5)
  vault.deposit(item, 2)
  t.match(item.key, /^minecraft:shulker_box#[0-9a-f]{40}$/)
  t.same(
    [...vault.items()].map(({ item, quantity }) => [item, quantity]),
    [[item.key, 7n]],
  )
  for (const given of [text, item, item.key, parseItemKey(item.text)]) t.equal(vault.quantity(given), 7n)
  t.ok(vault.tryWithdraw(item, 1))
  t.equal((await mesh.passUntil(vault.withdraw(text, 1))).amount, 1n)
  t.equal(node.item(gameText(node.item(item.key))).key, item.key)
  node.storage('bank').deposit(item.key, 1)
  vault.batch([
    { item: item.key, withdraw: 1 },
    { item: text, deposit: 1, storage: 'bank' },
  ])
  t.equal(node.storage('bank').quantity(text), 2n)
  for (const filter of [{ has: ['container'] }, { items: ['*shulker*'] }, { items: [text] }, {}])
    t.equal([...vault.items(filter)].length, 1, JSON.stringify(filter).slice(0, 40))
  t.equal([...vault.items({ has: ['damage'] })].length, 0)
  const once = { operationId: 'once' }
  for (const given of [shulker('other'), node.item(shulker('other'))]) vault.deposit(given, 3, once)
  t.equal(vault.quantity(shulker('other')), 3n)
})

t.test('what is refused changes nothing', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('one')
  const vault = node.storage('vault')
  const unknown = `minecraft:shulker_box#${'0123456789'.repeat(4)}`
  t.throws(() => vault.deposit(unknown, 1), DefinitionMissingError)
  t.throws(() => vault.batch([{ item: unknown, deposit: 1 }]), DefinitionMissingError)
  t.throws(() => node.item(unknown), DefinitionMissingError)
  t.throws(() => vault.deposit(shulker('x', 262_144), 1), InvalidArgumentError)
  t.throws(() => vault.deposit(shulker('x', 262_144), 1), { message: /has \d{6} bytes, at most 262144/ })
  t.equal(vault.quantity(unknown), 0n)
  t.equal(vault.tryWithdraw(unknown, 1), undefined)
  t.same([...vault.items()], [])
  const largest = shulker('x', 262_000)
  t.throws(() => {
    for (let number = 0; number < 100; number++) vault.deposit(largest.replace('x.', `${number}`), 1)
  }, OverloadedError)
  await mesh.pass(1_000)
  vault.deposit(largest, 1)
  t.equal(vault.quantity(largest), 1n)
})

t.test('each server receives a definition once, also after it was away and after crashes', async (t) => {
  await using mesh = new TestMesh()
  let one = await mesh.start('one')
  const two = await mesh.start('two')
  const three = await mesh.start('three')
  await mesh.pass(3_000)
  const [atTwo, atThree] = [received(two), received(three)]
  const boxes = Array.from({ length: 20 }, (_, number) => shulker(`box ${number}`))
  await mesh.passUntil(one.storage('vault').deposit(boxes[0]!, 1).reached('STRONG'))
  t.ok(two.item(one.item(boxes[0]!).key).text, 'who holds the item has its text')
  mesh.cut('one', 'three')
  mesh.cut('two', 'three')
  await mesh.pass(1_000)
  for (const box of boxes) one.storage('vault').deposit(box, 1)
  await mesh.passUntil(one.flush())
  mesh.crash('one', { losePower: true })
  one = await mesh.start('one')
  await mesh.pass(3_000)
  for (const box of boxes) two.storage('vault').deposit(box, 1)
  await mesh.pass(1_000)
  mesh.heal()
  await mesh.pass(30_000)
  for (const node of [one, two, three]) {
    t.equal(node.storage('vault').quantity(boxes[0]!), 3n)
    for (const box of boxes) t.equal(node.item(node.item(box).key).text, node.item(box).text)
    t.equal([...node.storage('vault').items()].length, boxes.length)
  }
  for (const counts of [atTwo, atThree]) t.same([...counts.values()], Array(boxes.length).fill(1))
})

t.test('a change is reported with the key, and its text is there', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one')
  const two = await mesh.start('two')
  await mesh.pass(3_000)
  const changes = two.storage('vault').changes()
  one.storage('vault').deposit(shulker('box'), 4)
  const { value } = await mesh.passUntil(changes.next())
  t.equal(value.quantity, 4n)
  t.equal(two.item(value.item).text, one.item(shulker('box')).text)
})
