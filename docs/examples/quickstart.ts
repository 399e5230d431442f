import { log } from 'node:console'
import { type ItemCounts, startServer } from 'silo-mesh/server'

// Describe a player once. Without further settings, the server runs alone and keeps everything in ./data.
await using server = await startServer({
  defaults: '0.10',
  player: {
    create: () => ({ level: 1, bag: { 'minecraft:diamond': 64 } as ItemCounts }),
    inventory: (hero) => hero.bag,
  },
})

// A login loads the player's save. Each move changes the bag and the vault together.
const { state: steve, session } = await server.logIn('steve')
const vault = session.storage('vault:steve')
log('inserted:', vault.insert('diamond', 24).amount, steve.bag)
log('taken:', (await vault.take('diamond', 64)).amount, steve.bag)
