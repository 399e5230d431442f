// Carries the players of a lone server over from its folder to a database, as in docs/guide/save-stores.md.
import { log } from 'node:console'
import { setTimeout } from 'node:timers/promises'
import { folderSaves, SaveStoreForeignError, startServer } from 'silo-mesh/server'

const former = folderSaves('data/saves/players')
const server = await startServer({
  player: {
    create: () => ({ level: 1, bag: { 'minecraft:diamond': 64 } }),
    inventory: (hero) => hero.bag,
    from: (id) => former.of(id),
  },
})

async function carryOver(id: string): Promise<void> {
  try {
    await (await server.logIn(id)).session.close()
  } catch (error) {
    if (!(error instanceof SaveStoreForeignError)) throw error
    log(error.message)
    await setTimeout(5_000)
    await carryOver(id)
  }
}

for await (const id of former.list()) await carryOver(id)
await server.stop()
