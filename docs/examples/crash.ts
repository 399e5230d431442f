// A server crashes while it saves a player. The player plays on elsewhere, and no diamond is doubled or lost.
import { log } from 'node:console'
import { type MeshNode, memorySaves, type SaveStore } from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

type Items = Record<string, number>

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

async function logIn(node: MeshNode, store: SaveStore<Items>) {
  const items: Items = {}
  const add = (item: string, amount: number) => {
    items[item] = (items[item] ?? 0) + amount
    return Math.abs(amount)
  }
  const opening = node.saves.open(
    { player: 'steve' },
    {
      ...store,
      takeOverAfterMs: 2_000,
      takeOverSilentAfterMs: 60_000,
      refuseOutdated: true,
      snapshot: () => items,
      apply: (saved) => Object.assign(items, saved ?? { 'minecraft:diamond': 64 }),
      inventory: {
        contents: () => Object.entries(items).map(([item, amount]) => ({ item, amount })),
        insert: (item, most) => add(item.text, most),
        extract: (item, most) => add(item.text, -most),
      },
    },
  )
  const vault = (await mesh.passUntil(opening)).storage('vault')
  return { vault, show: (when: string) => log(when, items, 'and in the vault', vault.quantity('diamond')) }
}
