import { log } from 'node:console'
import type { ConflictResolver } from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

// The larger withdrawal wins. Every server must name the same winner, so the ids decide a tie.
const resolver: ConflictResolver = {
  resolve(local, remote) {
    if (local.amount === remote.amount) return local.id < remote.id ? local : remote
    return local.amount > remote.amount ? local : remote
  },
  requiresManualResolution: () => false,
}

await using mesh = new TestMesh()
const lobby = await mesh.start('lobby', { resolver })
const mine = await mesh.start('mine', { resolver })
const arena = await mesh.start('arena', { resolver })
lobby.storage('vault').deposit('diamond', 10)
await mesh.pass(5_000)
const before = lobby.storage('vault').counter('diamond')

// Both servers see ten diamonds, and neither has heard of the other's withdrawal.
const small = mine.storage('vault').withdrawNow('diamond', 7, { mode: 'optimistic' })
const large = arena.storage('vault').withdrawNow('diamond', 8, { mode: 'optimistic' })
log('mine:', await mesh.passUntil(small.settled))
log('arena:', await mesh.passUntil(large.settled))

// Merging an outdated copy of a counter brings no item back.
await mesh.pass(5_000)
log('left:', before.merge(mine.storage('vault').counter('diamond')).value)
