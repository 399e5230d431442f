// The second version of a game adds a field and an inventory, and loads a save of the first.
import { log } from 'node:console'
import type { ItemCounts } from 'silo-mesh/server'
import { TestMesh } from 'silo-mesh/testing'

await using mesh = new TestMesh()
const first = await mesh.startServer('lobby', {
  player: { create: () => ({ bag: { gold: 5 } }), inventory: (hero) => hero.bag },
})
await mesh.passUntil(first.logIn('ann'))
await mesh.passUntil(first.stop())

type Hero = { xp: number; bag: ItemCounts; pouch: ItemCounts }

const second = await mesh.startServer('lobby', {
  player: {
    create: (): Hero => ({ xp: 0, bag: { gold: 5 }, pouch: { rune: 1 } }),
    version: 1,
    revive: (saved): Hero => ({ xp: 0, pouch: {}, ...saved }),
    inventories: ({ bag, pouch }) => ({ bag, pouch }),
  },
})
log((await mesh.passUntil(second.logIn('ann'))).state)
