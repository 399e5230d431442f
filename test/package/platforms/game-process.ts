/** A game with one player online, which the test plays over HTTP. It is copied into a project that has installed the package. */
import { createServer } from 'node:http'
import { startServer } from 'silo-mesh/server'

const server = await startServer({
  player: {
    create: () => ({ bag: { 'minecraft:diamond': 64 } }),
    inventory: (hero) => hero.bag,
  },
})
let player: Awaited<ReturnType<typeof server.logIn>>
const vault = () => player.session.storage('vault')

const calls = {
  links: () => server.node.status().links,
  awaited: () => player.session.awaitedServers,
  count: () => ({
    bag: player.state.bag['minecraft:diamond'] ?? 0,
    vault: Number(server.node.storage('vault').quantity('diamond')),
  }),
  async logIn(name: string) {
    player = await server.logIn(name)
    return calls.count()
  },
  async insert(amount: string) {
    vault().insert('diamond', Number(amount))
    await player.session.save()
    return calls.count()
  },
  async takeAll() {
    await vault().take('diamond', 1000)
    return calls.count()
  },
  /** Dies with a move that the journal holds and the player's save may lack. */
  async die() {
    await vault().insert('diamond', 7).durable
    process.kill(process.pid, 'SIGKILL')
  },
}

export type Call = keyof typeof calls

createServer(async (request, response) => {
  const [, name, argument = ''] = request.url!.split('/').map(decodeURIComponent)
  try {
    response.end(JSON.stringify(await calls[name as Call](argument)))
  } catch (error) {
    response.writeHead(500).end(String(error))
  }
}).listen(Number(process.env.GAME_PORT), '127.0.0.1', () => console.log('the game is ready'))
