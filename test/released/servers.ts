import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import type { Given } from '../../src/admin/routes.js'
import type { MeshNode, MeshNodeOptions } from '../../src/index.js'
import type { GameServer, ServerOptions } from '../../src/server.js'
import { type Build, importFrom, runWithLog } from './releases.js'

/** The limit of every wait. It only keeps a failure from hanging. */
export const PATIENT = { timeoutMs: 45_000 }
export const LOOPBACK = { host: '127.0.0.1', port: 0 }

type Health = Given<'health'>
type Diagnosis = Pick<Health, 'findings' | 'verdict'> & { advice: NonNullable<Health['advice']> }

/** The servers of one test, of any build. A name keeps its data directory, so starting it again is an upgrade. */
export class Servers {
  /** Each command has a launcher of its own, since several may run at once. */
  #commands = 0
  readonly #started: { stop(): Promise<unknown> }[] = []

  constructor(
    t: Pick<Test, 'teardown'>,
    readonly directory: string = mkdtempSync(join(tmpdir(), 'silo-mesh-released-')),
  ) {
    t.teardown(async () => {
      await this.stop()
      rmSync(this.directory, { recursive: true, force: true })
    })
  }

  async start(build: Build, serverId: string, options: Partial<MeshNodeOptions> = {}): Promise<MeshNode> {
    const node = await build.library.MeshNode.start({
      ...this.#settingsOf(serverId),
      ...options,
    })
    this.#started.push(node)
    return node
  }

  /** Like `launchGame`, and waits until the server is ready. */
  async startGame<Player, Chunk>(
    build: Pick<Build, 'defaults' | 'folder'>,
    serverId: string,
    options: ServerOptions<Player, Chunk>,
  ): Promise<GameServer<Player, Chunk>> {
    const server = await this.launchGame(build, serverId, options)
    await server.node.ready
    return server
  }

  /** Calls `startServer` of a build, which leaves the variables, signals and exit of this process alone. */
  async launchGame<Player, Chunk>(
    { defaults, folder }: Pick<Build, 'defaults' | 'folder'>,
    serverId: string,
    options: ServerOptions<Player, Chunk>,
  ): Promise<GameServer<Player, Chunk>> {
    const { startServer } = await importFrom<typeof import('../../src/server.js')>(folder, 'server.js')
    const embedded = { logger: false, variables: {}, stopOnSignal: false, exit: () => {} } as const
    const server = await startServer({
      ...this.#settingsOf(serverId),
      ...embedded,
      ...(defaults && { defaults }),
      ...options,
    })
    this.#started.push(server)
    return server
  }

  /** Runs the command line of a build in the servers' directory, and returns what it has printed. */
  async command(build: Build, ...words: string[]): Promise<string> {
    return (await this.commandWithLog(build, ...words)).stdout
  }

  commandWithLog({ folder }: Build, ...words: string[]): ReturnType<typeof runWithLog> {
    // The package's own launcher needs a bundle, which a release lacks here.
    const launcher = join(this.directory, `silo-mesh-${this.#commands++}.mjs`)
    const program = JSON.stringify(pathToFileURL(join(folder, 'dist/src/cli/main.js')))
    writeFileSync(launcher, `(await import(${program})).main()`)
    return runWithLog(process.execPath, [launcher, ...words], this.directory)
  }

  /** What `doctor` of a build finds on a served server. Its exit code is the verdict, so it is no failure here. */
  async doctor(build: Build, serverId: string): Promise<Diagnosis> {
    const output = await this.command(build, 'doctor', '--json', '-d', serverId).catch(({ message }: Error) =>
      message.slice(message.indexOf('\n{')),
    )
    return JSON.parse(output)
  }

  /** Stops all servers, the founder last. */
  async stop(): Promise<void> {
    for (const node of this.#started.splice(0).reverse()) await node.stop()
  }

  #settingsOf(serverId: string) {
    return {
      clusterId: 'released',
      serverId,
      secret: new Uint8Array(32).fill(7),
      dataDir: join(this.directory, serverId),
      worlds: ['nether'],
      syncIntervalMs: 100,
      rejoinGraceMs: 100,
    }
  }
}

/** The address at which a stopped server's peers expect it again. */
export function listenAgain(node: MeshNode): { host: string; port: number } {
  return { ...LOOPBACK, port: node.identity.port }
}

export function anchorAt(node: MeshNode, storage: string, x: number) {
  return node.anchors.create({ storage, world: 'overworld', position: { x, y: 64, z: 0 } }, PATIENT)
}
