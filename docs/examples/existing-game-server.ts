// Runs the game of existing-game.ts.
import { log } from 'node:console'
import { setTimeout as sleep } from 'node:timers/promises'
import { startServer } from 'silo-mesh/server'
import {
  COIN,
  collectMail,
  importGuild,
  logIn,
  openBank,
  player,
  sendMail,
  trade,
  type World,
} from './existing-game.js'

const server = await startServer({
  player,
  stopOnSignal: false, // This game has a shutdown of its own, which ends with `await server.stop()`.
})
await importGuild(server, 'guild/wolves')

const world: World = { server, characters: new Set(), sleep }
const connection = {
  closed: new AbortController().signal,
  kick: (reason: string) => log('kicked:', reason),
  sendSlots: () => log('the slots have changed'),
}
const [ann, bob] = [await logIn(world, 'Ann', connection), await logIn(world, 'bob', connection)]
await logIn(world, 'ANN ', connection).catch((error) => log('refused:', error.code))

for (const { state } of [ann, bob]) state.offer.push(...state.bag.splice(0))
await trade(server, ann, bob)
sendMail(ann, '2', COIN, 20)
await collectMail(bob, '2')
openBank(ann, 'bank:guild/wolves').deposit(COIN, 30)
log('bag of ann:', ann.state.bag, 'bank of bob:', bob.state.bank)
log('guild:', openBank(bob, 'bank:guild/wolves').list())
await server.stop()
