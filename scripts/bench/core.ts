import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { folderSaves, MeshNode, type SaveSession } from '../../src/index.js'
import type { Benchmark } from './benchmark.js'
import { onDatabases } from './core-databases.js'
import { filledBox, plainItem, range, Stacks } from './core-game.js'
import { rounded } from './report.js'
import { median } from './statistics.js'
import { threadCpuMs } from './thread-time.js'
import { TurnWatch } from './turn-watch.js'

const TICK_MS = 50
const AUTOSAVE_MS = 5_000

type Figures = Record<string, number>

interface Server {
  readonly node: MeshNode
  readonly saves: ReturnType<typeof folderSaves>
  /** How long each load is measured. */
  readonly loadMs: number
}

/**
 * The calls that the README teaches, as CPU time of the game's thread, on one server with a journal, a ledger, `folderSaves` and take-over.
 *
 * It then plays on PostgreSQL and MariaDB, at the addresses in `SILO_TEST_POSTGRES` and `SILO_TEST_MARIADB` or on the default ports. Ten
 * players with a vault each make ten moves a login, and each move is stored before the next. The peer is what a game would write instead:
 * `BEGIN`, a prepared `UPDATE` of the vault and one of the player, and `COMMIT`, on the same PostgreSQL and the same pool.
 */
export const core: Benchmark = {
  description: "what sessions, windows and hoppers cost the game's thread",
  defaultSeconds: 3,
  async run(context) {
    const { report, seconds, workplace } = context
    report.line(
      `${this.description}, in CPU time; one server with journal, ledger, folderSaves and take-over`,
    )
    const figures: Figures = {}
    for (const part of [moves, logins, windows, hoppers]) {
      const dataDir = await workplace.directory('node')
      const names = { clusterId: 'bench', serverId: 'alone', secret: randomBytes(32) }
      await using node = await MeshNode.start({ ...names, dataDir, found: true })
      const saves = folderSaves(await workplace.directory('saves'))
      const measured = Object.entries(await part({ node, saves, loadMs: seconds * 1_000 }))
      for (const [name, value] of measured) figures[name] = rounded(value, 1)
      report.rows(measured.map(([name, value]) => [name.replaceAll('_', ' '), value.toFixed(1)]))
    }
    return { ...figures, ...(await onDatabases(context)) }
  },
}

function kitOf(player: number, boxes: number): Stacks {
  const filled = range(boxes).map((box) => filledBox(100 * player + box))
  return new Stacks(41).fill(range(38 - boxes).map(plainItem), 32).fill(filled, 1)
}

function logIn({ node, saves }: Server, player: string, inventory: Stacks): Promise<SaveSession> {
  const game = { inventory, snapshot: () => inventory.contents(), apply: () => undefined }
  return node.saves.open(
    { player },
    { ...saves.of(player), ...game, takeOverAfterMs: 2_000, autosaveMs: AUTOSAVE_MS },
  )
}

/** The median of each call in bursts of sixty, and of the save that follows a burst. */
async function moves(server: Server): Promise<Figures> {
  const players = []
  for (const [name, boxes] of [
    ['plain', 0],
    ['20_boxes', 20],
  ] as const) {
    const kit = kitOf(0, boxes)
    players.push({ name, kit, before: kit.total, session: await logIn(server, name, kit) })
  }
  const samples: Record<string, number[]> = {}
  for (const endMs = performance.now() + server.loadMs; performance.now() < endMs; ) {
    for (const { name, session } of players) {
      const time = async (call: string, work: () => unknown) => {
        const beganMs = threadCpuMs()
        await work()
        const spent = 1_000 * (threadCpuMs() - beganMs)
        samples[`${call}_${name}_us`] ??= []
        samples[`${call}_${name}_us`]!.push(spent)
      }
      const vault = session.storage(name)
      const [one, other] = [plainItem(0), plainItem(1)]
      for (const _lap of range(20)) {
        await time('insert', () => vault.insert(one, 1))
        await time('trade', () =>
          vault.trade([
            { item: other, insert: 1 },
            { item: one, take: 1 },
          ]),
        )
        await time('take', () => vault.take(other, 1))
      }
      await time('save', () => session.save())
    }
  }
  for (const { before, kit } of players) requireCount(kit.total, before)
  return Object.fromEntries(Object.entries(samples).map(([name, spent]) => [name, median(spent)]))
}

/** 500 players log in, 100 at once. All of them then pick something up, so that each autosave has to write. */
async function logins(server: Server): Promise<Figures> {
  const kits = range(500).map((player) => kitOf(player, 3))
  const rush = new TurnWatch(TICK_MS)
  for (const wave of range(5))
    await Promise.all(
      range(100).map((number) => logIn(server, `${wave}-${number}`, kits[100 * wave + number]!)),
    )
  const loginStallMs = rush.stop().longestMs
  for (const kit of kits) kit.fill([plainItem(0)], 33)
  const saving = new TurnWatch(TICK_MS)
  await sleep(AUTOSAVE_MS + 1_000)
  return { logins_stall_ms: loginStallMs, autosaves_stall_ms: saving.stop().longestMs }
}

/** 100 windows on one storage of 2,000 kinds, whose first page changes in every tick. */
async function windows({ loadMs, node }: Server): Promise<Figures> {
  const market = node.storage('market')
  for (const kind of range(2_000)) market.deposit(plainItem(kind), 64)
  let pages = 0
  const draw = async () => {
    for await (const _page of market.watch({ limit: 54 })) pages += 1
  }
  for (const _window of range(100)) void draw()
  const ticks = setInterval(() => market.deposit(plainItem(0), 1), TICK_MS)
  await sleep(1_000)
  pages = 0
  const percent = await percentOfCore(loadMs)
  clearInterval(ticks)
  return { windows_percent: percent, windows_pages_per_second: (1_000 * pages) / loadMs }
}

/** 2,000 hoppers in 100 chunks, half of them inputs, at four items a second. Each chunk has a storage. */
async function hoppers({ loadMs, node, saves }: Server): Promise<Figures> {
  const world = 'overworld'
  const all: Record<'input' | 'output', Stacks[]> = { input: [], output: [] }
  const buildChunk = async (x: number) => {
    const anchor = await node.anchors.create({ storage: `base-${x}`, world, position: { x, y: 0, z: 0 } })
    const inventory = new Map(range(20).map((z) => [String(z), new Stacks(5)]))
    const snapshot = () => [...inventory.values()].map((hopper) => hopper.contents())
    const options = {
      ...saves.of(`chunk-${x}`),
      inventory,
      snapshot,
      apply: () => undefined,
      autosaveMs: 30_000,
    }
    const session = await node.saves.open({ world: `${world}/${x}` }, options)
    for (const [z, hopper] of [...inventory.values()].entries()) {
      const place = { world, position: { x, y: 1, z } }
      const direction = z < 10 ? 'input' : 'output'
      await node.containerTransfers.create({ ...place, anchor: anchor.id, direction, rate: 4 })
      node.containers.attach(hopper, { ...place, session })
      all[direction].push(hopper)
    }
    return node.storageOf(anchor)
  }
  const storages = await Promise.all(range(100).map(buildChunk))
  const steadily = () => sleep(1_000).then(() => percentOfCore(loadMs))
  const heldBy = (some: readonly Stacks[]) => some.reduce((sum, { total }) => sum + total, 0)

  const empty = await steadily()
  for (const input of all.input) input.fill(range(5).map(plainItem), 64)
  const supplied = heldBy(all.input)
  const moving = await steadily()
  const stored = storages.reduce((sum, storage) => sum + Number(storage.totals().items), 0)
  requireCount(heldBy(all.input) + stored + heldBy(all.output), supplied)

  for (const input of all.input) input.amounts.clear()
  for (const output of all.output) output.fill(range(5).map(plainItem), 64)
  for (const storage of storages) for (const kind of range(100)) storage.deposit(plainItem(kind), 64)
  return {
    hoppers_empty_percent: empty,
    hoppers_moving_percent: moving,
    hoppers_blocked_percent: await steadily(),
  }
}

async function percentOfCore(forMs: number): Promise<number> {
  const [wallMs, cpuMs] = [performance.now(), threadCpuMs()]
  await sleep(forMs)
  return (100 * (threadCpuMs() - cpuMs)) / (performance.now() - wallMs)
}

function requireCount(found: number, expected: number): void {
  if (found !== expected) throw new Error(`${found} items were counted, and ${expected} exist`)
}
