import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import type { Game, GameServer } from './game.js'
import { ForkedProgram } from './platform.js'
import { CHEST, type GameStack, MACHINES, type ServerRequest, type ServerSetup, VERSION } from './stage.js'

export const flyingSquid: Game = {
  title: 'flying-squid',
  version: VERSION,
  command: '/search',
  chest: CHEST,
  allowsDeals: true,
  stock: Object.values(MACHINES).flatMap((machine) => [...machine.stock]),
  // The mine does not listen, and dials the lobby's proxy.
  servers: (lobby, mine) => [new ServerProcess(lobby), new ServerProcess({ ...mine, mesh: lobby.mesh })],
  stackOf: ({ count, name, nbt }) => ({ name, count, nbt }),
}

class ServerProcess implements GameServer {
  isUp = false
  private readonly program
  private failStart: ((error: Error) => void) | undefined

  constructor(readonly setup: ServerSetup) {
    this.program = new ForkedProgram<Record<ServerRequest, () => GameStack[]>>({
      id: `server ${setup.name}`,
      module: new URL('./server.js', import.meta.url),
      onUnexpectedEnd: (error) => this.failStart?.(error),
    })
  }

  async start(): Promise<void> {
    const log = openSync(join(this.setup.directory, `${this.setup.name}.log`), 'a')
    // flying-squid reads commands from its standard input, and exits when that ends.
    this.program.launch([JSON.stringify(this.setup)], { stdio: ['pipe', log, log, 'ipc'] })
    closeSync(log)
    // A question would be lost before the server answers any, because flying-squid listens for messages too.
    await new Promise((resolve, reject) => {
      this.program.onNews = resolve
      this.failStart = reject
    })
    this.isUp = true
  }

  ask(request: ServerRequest): Promise<GameStack[]> {
    return this.program.ask(request)
  }

  kill(): Promise<void> {
    this.isUp = false
    return this.program.kill()
  }
}
