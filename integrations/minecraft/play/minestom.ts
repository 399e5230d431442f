import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Game, GameServer } from './game.js'
import type { GameStack, ServerRequest, ServerSetup } from './stage.js'

const VERSION = '26.1'
const ofBots = createRequire(import.meta.resolve('mineflayer'))

/** How a stack differs from its type, as the protocol has it. */
interface Patch {
  readonly components: readonly {
    readonly type: string
    readonly data: { enchantments?: { id: number }[] }
  }[]
  readonly removedComponents: readonly { readonly type: string }[]
}

/**
 * The servers of integrations/minestom, which `command` starts.
 *
 * The bots also drop items, leave with a stack on the cursor, and log in on both servers at once. One JVM is frozen for ten
 * seconds just after a drop, while that player logs in on the other server. Each server is killed together with its node,
 * and what lies on its ground is counted before that, when the drops are saved. Writing a save takes an extra 400 ms, so
 * that the kills meet unsaved moves, and a silent server keeps its saves for 20 seconds.
 */
export function minestom(command: readonly string[]): Game {
  return {
    title: 'Minestom',
    version: VERSION,
    command: '/vault',
    allowsDrops: true,
    stock: [],
    servers(lobby, mine) {
      const founder = new MinestomServer(lobby, command)
      return [founder, new MinestomServer(mine, command, founder)]
    },
    stackOf: (item) => stackOf(item.name, item.count, item as unknown as Patch),
  }
}

class MinestomServer implements GameServer {
  isUp = false
  private child: ChildProcess | undefined
  private lines!: AsyncIterator<string>
  private invite: string | undefined

  constructor(
    readonly setup: ServerSetup,
    private readonly command: readonly string[],
    private readonly founder?: MinestomServer,
  ) {}

  async start(): Promise<void> {
    const { checkpoints, directory, gamePort, mesh, name } = this.setup
    const cwd = join(directory, name)
    mkdirSync(join(cwd, 'silo-mesh'), { recursive: true })
    writeFileSync(
      join(cwd, 'silo-mesh', 'silo-mesh.properties'),
      `server=${name}\nlisten=127.0.0.1:${mesh.port}\nadvertise=${mesh.proxy}\nkeeper=${!this.founder}\n`,
    )
    this.invite ??= (await this.founder?.request<string>('invite')) ?? 'found'
    const log = openSync(join(directory, `${name}.log`), 'a')
    const [program, ...words] = this.command
    this.child = spawn(program!, [...words, String(checkpoints)], {
      cwd,
      env: { ...process.env, INVITE: this.invite, PORT: String(gamePort), DROPS: 'true' },
      stdio: ['pipe', 'pipe', log],
      detached: true,
    })
    closeSync(log)
    // The end of its output reports that a server has gone.
    this.child.stdin!.on('error', () => undefined)
    this.lines = createInterface(this.child.stdout!)[Symbol.asyncIterator]()
    await this.request('started')
    this.isUp = true
  }

  /** The bots' own parser reads the stacks, so the verdict compares what a client would see. */
  async ask(request: ServerRequest | 'sweep'): Promise<GameStack[]> {
    const { proto } = ofBots('minecraft-protocol').createDeserializer({ state: 'play', version: VERSION })
    const { items } = ofBots('minecraft-data')(VERSION)
    return (await this.request<{ slot: string; count: number }[]>(request)).map(({ count, slot }) => {
      const { data } = proto.parsePacketBuffer('Slot', Buffer.from(slot, 'base64'))
      const { components = [], itemId = 0, removeComponents: removedComponents = [] } = data
      return stackOf(items[itemId].name, count, { components, removedComponents })
    })
  }

  sweep(): Promise<GameStack[]> {
    return this.ask('sweep')
  }

  async stall(ms: number): Promise<void> {
    const { child } = this
    child!.kill('SIGSTOP')
    await sleep(ms)
    child!.kill('SIGCONT')
  }

  /** Kills the whole process group, since the node would otherwise stop in an orderly way. */
  async kill(): Promise<void> {
    const { child } = this
    this.isUp = false
    if (!child || child.exitCode !== null || child.signalCode !== null) return
    process.kill(process.platform === 'win32' ? child.pid! : -child.pid!, 'SIGKILL')
    await once(child, 'exit')
  }

  private async request<Answer>(request: string): Promise<Answer> {
    this.child!.stdin!.write(`${request}\n`)
    const { done, value } = await this.lines.next()
    if (done) throw new Error(`server ${this.setup.name} has exited`)
    const { answer, error } = JSON.parse(value)
    if (error !== undefined) throw new Error(`server ${this.setup.name}: ${error}`)
    return answer
  }
}

/** Neither components nor enchantments have an order. */
function stackOf(name: string, count: number, { components, removedComponents }: Patch): GameStack {
  for (const { data } of components) data?.enchantments?.sort((left, right) => left.id - right.id)
  const value = Object.fromEntries([
    ...components.map(({ data, type }) => [type, data]),
    ...removedComponents.map(({ type }) => [type, 'removed']),
  ])
  return { name, count, nbt: { type: 'compound', value } }
}
