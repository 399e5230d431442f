import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { freePort } from '../../src/platform/free-port.js'
import { Program } from './program.js'

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const COMMAND = join(ROOT, 'bin', 'silo-mesh.js')

/** How many items there are of each kind. */
export type Counts = Readonly<Record<string, number>>

/** A node that runs beside a game, started through the command line as an owner would start it, or by the game. */
export class Sidecar {
  readonly program: Program<unknown>
  readonly dataDir: string
  readonly tokenFile: string
  url: string
  isUp = false
  /** The process of a node that its game has started. */
  private processId: number | undefined

  private constructor(
    readonly name: string,
    /** The game's directory, which gets the token. */
    readonly directory: string,
    readonly apiPort: number,
    isOfGame: boolean,
  ) {
    this.dataDir = isOfGame ? join(directory, 'mesh', 'data') : join(directory, 'node')
    this.tokenFile = join(isOfGame ? this.dataDir : directory, 'game-api.token')
    this.url = `http://127.0.0.1:${apiPort}`
    this.program = new Program(`the node of ${name}`, join(directory, 'node.log'), () => {
      this.isUp = true
    })
  }

  static async create(name: string, directory: string, isOfGame = false): Promise<Sidecar> {
    return new Sidecar(name, directory, await freePort(), isOfGame)
  }

  startedByGame({ processId, url }: { readonly processId: number; readonly url: string }): void {
    this.processId = processId
    this.url = url
    this.isUp = true
  }

  /** The game has been killed, so its node stops by itself. */
  lostItsGame(): void {
    if (this.processId !== undefined) this.isUp = false
    this.processId = undefined
  }

  async kill(): Promise<void> {
    const { processId } = this
    this.processId = undefined
    this.isUp = false
    await this.program.kill()
    try {
      if (processId !== undefined) process.kill(processId, 'SIGKILL')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }

  /** Runs a command on this node's data directory, and returns its JSON. */
  async command(...args: string[]): Promise<Record<string, string>> {
    const all = [COMMAND, ...args, '--data-dir', this.dataDir, '--json']
    return JSON.parse((await promisify(execFile)(process.execPath, all)).stdout)
  }

  /** Starts the node. `isUp` tells when it serves the game API. */
  start(command = ['up'], input = ''): void {
    this.isUp = false
    const api = ['--game-api', `127.0.0.1:${this.apiPort}`, '--game-api-token-file', this.tokenFile]
    this.program.start(
      [process.execPath, COMMAND, ...command, ...api, '--data-dir', this.dataDir, '--json'],
      input,
    )
  }

  /** The content of a storage of at most 256 kinds, by key. */
  async content(storage: string): Promise<Counts> {
    const response = await fetch(`${this.url}/v1/operations`, {
      method: 'POST',
      headers: { authorization: `Bearer ${(await readFile(this.tokenFile, 'utf8')).trim()}` },
      body: JSON.stringify({ operations: [{ op: 'list', storage, limit: 256 }] }),
    })
    type Page = { entries: { item: { key: string }; quantity: string }[] }
    const { results } = (await response.json()) as { results: [Page] }
    return Object.fromEntries(results[0].entries.map(({ item, quantity }) => [item.key, Number(quantity)]))
  }
}
