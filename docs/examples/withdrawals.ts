import { log } from 'node:console'
import { InsufficientRightsError } from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

// Two servers in one process, in real time: a test mesh can cut the network between them.
await using mesh = new TestMesh({ time: 'real' })
const north = await mesh.start('north')
const south = await mesh.start('south')
await south.ready

// The server that deposits has the rights to the items: it may withdraw them without asking another server.
await north.storage('vault').deposit('minecraft:emerald', 10).durable
await south.storage('vault').read('minecraft:emerald', { level: 'STRONG' })

// The application must be able to take items back from a player whose withdrawal lost a conflict.
for (const node of [north, south]) {
  node.on('compensated', (lost) => {
    log(`take ${lost.amount} ${lost.item} back from the player on ${lost.serverId}`)
    node.withdrawals.acknowledge(lost.id)
  })
}

// `withdraw` borrows the rights first, and fails with a clear error instead of taking a risk.
const safe = await south.storage('vault').withdraw('minecraft:emerald', 4)
log('south took', safe.amount, safe.kind)

// Cut the network. Each side continues within its rights.
mesh.cut('north', 'south')
const backed = north.storage('vault').tryWithdraw('minecraft:emerald', 6)
log('north took', backed?.amount, backed?.kind)
try {
  await south.storage('vault').withdraw('minecraft:emerald', 5, { timeoutMs: 200 })
} catch (error) {
  if (!(error instanceof InsufficientRightsError)) throw error
  log('south was refused, holders:', error.holders)
}
// The optimistic mode takes that risk. Six are visible here, so south takes them, provisionally. North has taken the same six.
const risky = south.storage('vault').withdrawNow('minecraft:emerald', 6, { mode: 'optimistic' })
log('south took', risky.amount, risky.kind)

// Heal the network. The provisional withdrawal loses, and south puts the items back, once.
mesh.heal()
log('settled:', await risky.settled)
log('left:', south.storage('vault').quantity('minecraft:emerald'))
