// A server crashes while it saves a player. The player plays on elsewhere, and no diamond is doubled or lost.
import { log } from 'node:console'
import {
  type ItemCounts,
  type MeshNode,
  memorySaves,
  PLAYER_OPTIONS,
  plainInventory,
  type SaveStore,
} from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

await using mesh = new TestMesh()
const lobby = await mesh.start('lobby')
const mine = await mesh.start('mine')
const store = memorySaves().of('steve')

// On lobby, the database stops answering just before the crash.
let isStalled = false
const before = await logIn(lobby, {
  ...store,
  write: (save, context) => (isStalled ? new Promise(() => undefined) : store.write(save, context)),
})
before.vault.insert('diamond', 24)
await mesh.pass(1_000)
isStalled = true
before.vault.insert('diamond', 30) // The vault gets these, and Steve's save still has them too.
await mesh.pass(1_000)
before.show('before the crash:')
mesh.crash('lobby')

// The vault still shows the 30, but nobody can take them, because their rights are on lobby.
const after = await logIn(mine, store)
after.show('while lobby is away:')

await mesh.start('lobby')
await mesh.pass(10_000)
after.show('lobby has undone the unsaved move:')

async function logIn(node: MeshNode, store: SaveStore<ItemCounts>) {
  const items = { 'minecraft:diamond': 64 }
  const opening = node.saves.open(
    { player: 'steve' },
    { ...store, ...PLAYER_OPTIONS, ...plainInventory(items) },
  )
  const vault = (await mesh.passUntil(opening)).storage('vault')
  return { vault, show: (when: string) => log(when, items, 'and in the vault', vault.quantity('diamond')) }
}
