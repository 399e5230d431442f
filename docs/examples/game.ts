// The game of docs/guide/production.md. It gives each name on its standard input a login, and banks one diamond.
import { log } from 'node:console'
import { stdin } from 'node:process'
import { createInterface } from 'node:readline'
import { startServer } from 'silo-mesh/server'

const server = await startServer({
  player: {
    create: () => ({ level: 1, bag: { 'minecraft:diamond': 64 } }),
    inventory: (hero) => hero.bag,
    identityComponent: 'serial',
  },
  chunk: { create: () => ({}), inventories: (machines) => machines },
})

async function visit(name: string): Promise<void> {
  const { session, state } = await server.logIn(name)
  session.storage(`bank:${name}`).insert('diamond', 1)
  await session.close()
  log(name, 'keeps', state.bag['minecraft:diamond'])
}

for await (const name of createInterface({ input: stdin }))
  await visit(name).catch((error) => log(String(error)))
