import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { AttachedContainer } from '../../src/items/containers/attached-container.js'
import type { Container } from '../../src/items/containers/container.js'
import { rollbackAccess } from '../../src/node/access/rollback.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { cutLedger } from '../../src/node/rollback/cut-ledger.js'
import type { SaveSession } from '../../src/saves/session/save-session.js'
import { checkLinesOfSave, checkUnsavedLines } from '../checkers/container-lines.js'
import type { Server } from '../cluster/server.js'
import { MemorySave, sumOfDebts } from '../run/memory-save.js'
import { type Run, textOf } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import { comeAbout, inTurn } from './come-about.js'
import { countedItems } from './counted-items.js'
import { hasCode } from './counters.js'
import type { Workload } from './workload.js'

const ITEM = 'sim:conveyed'
const STORAGE = 'vault'
const STARTING_ITEMS = 200
const CHEST_SPACE = 40
/** The stock levels of the transfers. */
const LEVELS = { hopper: 4, chest: 30, storage: 10 } as const
const SLOTS = ['hopper', 'chest'] as const
const STEP_MS = 300
const SLOW_WRITE_MS = 1_500
const SETTLED_WITHIN_MS = 30_000
const ANCHOR = uuidOf(0)
const HOPPER = { x: 1, y: 64, z: 0 }
const CHEST = { x: 2, y: 64, z: 0 }

/** What a game has to expect of `open` and `save` while faults are injected. */
const REFUSALS = new Set([
  'SAVE_OWNER_UNAVAILABLE',
  'SCOPE_CLOSED',
  'NOT_RUNNING',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
])

const LEDGER_REFUSALS = new Set([...REFUSALS, 'DISK_FAILED', 'LEVEL_NOT_REACHED', 'OUTCOME_UNKNOWN'])

interface Slots {
  hopper: number
  chest: number
}

interface State extends Slots {
  /** How many items each container has exchanged with the storage, by moves and corrections. */
  readonly moved: Slots
}

/** The world of one server. Its save survives crashes, and everything since that save does not. */
interface World {
  readonly id: string
  readonly hasLevels: boolean
  readonly save: MemorySave<State>
  isClosed: boolean
  /** Whether its server has lost its ledger with its disk. No keeper copies the lines of machines. */
  hasLostLines: boolean
}

const worldsOfRuns = new WeakMap<Run, World[]>()

/**
 * Every server has a hopper that feeds one shared storage and a chest that is filled from it. The game carries items
 * from the chest back to the hopper, saves now and then, unloads its chunk, and has callbacks that throw. In the end
 * the saves and the storage together hold exactly the items that there were at the start (T4). The transfers of
 * every second world have stock levels. Some servers turn off `batchContainers`, and all ledgers must agree with the saves (G7).
 */
export const containers: Workload = {
  name: 'containers',
  finishMs: SETTLED_WITHIN_MS + 5_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-containers')
    const worlds = run.options.names.map((name, number) => ({
      id: `world-${name}`,
      hasLevels: number % 2 === 0,
      save: new MemorySave<State>(),
      isClosed: false,
      hasLostLines: false,
    }))
    run.onLostDisk(({ number }) => {
      worlds[number]!.hasLostLines = true
    })
    worldsOfRuns.set(run, worlds)
    const untilUs = run.nowUs + run.options.safetyMs * 1_000
    const transfers = worlds.flatMap(({ hasLevels, id: world }) => [
      {
        world,
        position: HOPPER,
        direction: 'input' as const,
        ...(hasLevels && { keepInContainer: LEVELS.hopper }),
      },
      {
        world,
        position: CHEST,
        direction: 'output' as const,
        ...(hasLevels && { keepInContainer: LEVELS.chest, leaveInStorage: LEVELS.storage }),
      },
    ])
    inTurn(run, [
      (node) => node.anchors.create({ id: ANCHOR, storage: STORAGE, world: 'spawn', position: HOPPER }),
      (node) =>
        Promise.all(
          transfers.map((transfer, index) =>
            node.containerTransfers.create({ ...transfer, id: uuidOf(index + 1), anchor: ANCHOR, rate: 40 }),
          ),
        ),
    ])
    const begin = (server: Server<MeshNode>) =>
      new Game(
        run,
        server,
        worlds[server.number]!,
        untilUs,
        random.fork(`${server.number} ${server.generation}`),
      ).step()
    for (const server of run.cluster.servers) if (server.node) begin(server)
    run.onRunning(begin)
  },
  finish(run) {
    const worlds = worldsOfRuns.get(run)!
    comeAbout(run, 'T4', 'the items were not all accounted for', SETTLED_WITHIN_MS, () => {
      const open = worlds.find(({ isClosed }) => !isClosed)
      if (open) return `${open.id} is still open`
      const saved = worlds
        .map(({ save }) => save.contents!)
        .reduce((sum, { debts, state }) => sum + state.hopper + state.chest + sumOfDebts(debts), 0)
      const expected = STARTING_ITEMS * worlds.length
      for (const { name, node } of run.cluster.servers) {
        const stored = Number(node?.storage(STORAGE).visible(ITEM))
        run.checked('T4')
        if (saved + stored !== expected)
          return `the saves hold ${saved} and ${name} sees ${stored}, of ${expected}`
      }
      return undefined
    })
  },
}

/** One process of a game server. */
class Game {
  private readonly generation: number
  private slots: Slots = { hopper: 0, chest: 0 }
  private moved: Slots = { hopper: 0, chest: 0 }
  private session: SaveSession | undefined
  private attached: AttachedContainer[] = []
  private isBusy = false

  constructor(
    private readonly run: Run,
    private readonly server: Server<MeshNode>,
    private readonly world: World,
    private readonly untilUs: number,
    private readonly random: SeededRandom,
  ) {
    this.generation = server.generation
  }

  step(): void {
    const { random, run, server, world } = this
    run.cluster.after(STEP_MS, () => {
      if (server.generation === this.generation && !world.isClosed && !run.over) this.step()
    })
    run.cluster.within(server, (node) => {
      const { session, slots } = this
      if (this.isBusy || world.isClosed || server.generation !== this.generation) return
      if (!session || session.signal.aborted) return this.awaiting('open', this.open(node))
      if (run.nowUs > this.untilUs) return this.awaiting('close', this.close(session))
      const carried = random.integer(0, slots.chest)
      slots.chest -= carried
      slots.hopper += carried
      if (this.attached.length === 0) this.loadChunk(node, session)
      else if (random.chance(0.05)) for (const container of this.attached.splice(0)) container.detach()
      // A rollback begins with a cut, which writes the lines of the unsaved moves.
      if (random.chance(0.03)) this.readLedger(() => cutLedger(rollbackAccess(node), {}))
      if (random.chance(0.2)) this.readLedger(() => checkUnsavedLines(run, server, node, `world:${world.id}`))
      if (random.chance(0.2)) this.awaiting('save', session.save())
    })
  }

  private async open(node: MeshNode): Promise<void> {
    const { world } = this
    this.attached = []
    this.session = await node.saves.open<State>(
      { world: world.id },
      {
        ...world.save.options,
        inventory: new Map(
          SLOTS.map((name) => [
            name,
            countedItems(
              ITEM,
              () => this.slots[name],
              (amount) => this.change(name, amount),
            ),
          ]),
        ),
        apply: (state) => {
          this.slots = { hopper: state?.hopper ?? STARTING_ITEMS, chest: state?.chest ?? 0 }
          this.moved = { hopper: 0, chest: 0, ...state?.moved }
        },
        snapshot: () => ({ ...this.slots, moved: { ...this.moved } }),
        write: async (save, context) => {
          // The containers go on meanwhile, so this save lacks their latest moves when it is stored.
          if (this.random.chance(0.3)) await pauseOf(node, this.random.uniform() * SLOW_WRITE_MS)
          world.save.options.write(save, context)
        },
      },
    )
  }

  private async close(session: SaveSession): Promise<void> {
    const { run, server, world } = this
    await session.close()
    world.isClosed = true
    const { debts, state } = world.save.contents!
    const owedTo = (name: keyof Slots) => sumOfDebts(debts.filter(({ by }) => by === name))
    const moved = {
      hopper: state.moved.hopper - owedTo('hopper'),
      chest: state.moved.chest + owedTo('chest'),
    }
    this.readLedger((node) => checkLinesOfSave(run, server, node, moved, world.hasLostLines))
  }

  private readLedger(task: (node: MeshNode) => Promise<unknown>): void {
    attempt(this.run, this.server, 'reading the ledger', task, LEDGER_REFUSALS)
  }

  private change(name: keyof Slots, amount: number): void {
    this.slots[name] += amount
    this.moved[name] += name === 'chest' ? amount : -amount
  }

  private loadChunk(node: MeshNode, { scope, signal }: SaveSession): void {
    const common = { world: this.world.id, scope, signal }
    this.attached = [
      node.containers.attach(this.container('hopper'), { ...common, position: HOPPER, by: 'hopper' }),
      node.containers.attach(this.container('chest'), { ...common, position: CHEST, by: 'chest' }),
    ]
  }

  /** What a transfer sees of a slot. Corrections go through the session's inventory, since no stock level holds for them. */
  private container(name: keyof Slots): Container {
    const change = (amount: number) => {
      if (this.random.chance(0.02)) throw new Error('the game failed before it changed the container')
      this.change(name, amount)
      if (this.random.chance(0.02)) throw new Error('the game failed after it changed the container')
      return Math.abs(amount)
    }
    const held = () => this.slots[name]
    const space = () => Math.max(0, CHEST_SPACE - held())
    return {
      contents: () => [{ item: ITEM, amount: held() }],
      extract: (_, most) => {
        if (name === 'hopper') this.requireLevel(name, held() - most >= LEVELS.hopper)
        return change(-Math.min(most, held()))
      },
      insert: (_, most) => {
        if (name === 'chest') {
          this.requireLevel(name, held() + most <= LEVELS.chest)
          this.requireLevel(
            'storage',
            this.server.node!.storage(STORAGE).visible(ITEM) >= most + LEVELS.storage,
          )
        }
        return change(Math.min(most, space()))
      },
      ...(this.random.chance(0.5) && { spaceFor: space }),
    }
  }

  /** The node never asks for a move that would pass a stock level (T6). */
  private requireLevel(name: keyof typeof LEVELS, holds: boolean): void {
    const { run, server, world } = this
    if (!world.hasLevels) return
    run.checked('T6')
    if (!holds) run.fail('T6', `a move in ${world.id} passes the level of the ${name}`, server.number)
  }

  private awaiting(what: string, work: Promise<unknown>): void {
    const { run, server, world } = this
    this.isBusy = true
    run.ask(server, `${what} ${world.id}`, work, (error) => {
      this.isBusy = false
      if (error !== undefined && !hasCode(error, REFUSALS))
        run.fail('O2', `cannot ${what} ${world.id}: ${textOf(error)}`, server.number)
    })
  }
}

export function uuidOf(number: number): string {
  return `00000000-0000-7000-8000-${String(number).padStart(12, '0')}`
}
