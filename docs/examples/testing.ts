import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type MeshNode, memorySaves, PLAYER_OPTIONS, plainInventory, type SaveStores } from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

// The code to test: a shop that sells diamonds on every server, even those whose rights are out of reach.
async function sell(node: MeshNode, amount: number): Promise<string> {
  const taken = await node.storage('shop').withdraw('minecraft:diamond', amount, { mode: 'optimistic' })
  return taken.settled
}

test('a sale takes diamonds that another server has put in', async () => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby-1')
  const mine = await mesh.start('mine-1')
  lobby.storage('shop').deposit('minecraft:diamond', 10)
  await mesh.pass(5_000) // five seconds of virtual time
  assert.equal(await mesh.passUntil(sell(mine, 4)), 'confirmed')
  assert.equal(mine.storage('shop').quantity('minecraft:diamond'), 6n)
})

test('two servers sell the same diamonds while the network is cut', async () => {
  await using mesh = new TestMesh({ seed: 7 })
  const lobby = await mesh.start('lobby-1')
  const mine = await mesh.start('mine-1')
  lobby.storage('shop').deposit('minecraft:diamond', 10)
  await mesh.pass(5_000)

  mesh.cut('lobby-1', 'mine-1')
  const sales = Promise.all([sell(lobby, 10), sell(mine, 10)])
  await mesh.pass(30_000)
  mesh.heal()
  assert.deepEqual(await mesh.passUntil(sales), ['confirmed', 'compensated'])

  mesh.crash('mine-1')
  const again = await mesh.start('mine-1')
  assert.equal(again.withdrawals.compensations().length, 1, 'the application has not acknowledged it')
})

test('a player plays on elsewhere after a crash', async () => {
  await using mesh = new TestMesh()
  const start = (name: string) =>
    mesh.startServer(name, {
      player: { create: () => ({ bag: { 'minecraft:diamond': 64 } }), inventory: (hero) => hero.bag },
    })
  const lobby = await start('lobby-1')
  const mine = await start('mine-1')
  const before = await mesh.passUntil(lobby.logIn('steve'))
  before.session.storage('vault').insert('diamond', 24)
  await mesh.pass(1_000)

  mesh.crash('lobby-1')
  const after = await mesh.passUntil(mine.logIn('steve'))
  assert.deepEqual(after.state.bag, { 'minecraft:diamond': 40 })
  assert.equal(mine.node.storage('vault').quantity('diamond'), 24n)
})

// More code to test: a login that is given its stores, so that a test can choose them.
async function logIn(node: MeshNode, players: SaveStores, player: string) {
  const items = { 'minecraft:diamond': 64 }
  const session = await node.saves.open(
    { player },
    { ...players.of(player), ...PLAYER_OPTIONS, ...plainInventory(items) },
  )
  return { items, session }
}

test('so does a player of a server that is assembled by hand', async () => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby-1')
  const mine = await mesh.start('mine-1')
  const players = memorySaves()
  const before = await mesh.passUntil(logIn(lobby, players, 'steve'))
  before.session.storage('vault').insert('diamond', 24)
  await mesh.pass(1_000)

  mesh.crash('lobby-1')
  const after = await mesh.passUntil(logIn(mine, players, 'steve'))
  assert.deepEqual(after.items, { 'minecraft:diamond': 40 })
  assert.equal(mine.storage('vault').quantity('diamond'), 24n)
})
