/** A busy server's cost lies in the number of its hops, so this test holds those numbers for a small version of `bench busy`. */
import t, { type Test } from 'tap'
import { BusyGame, type Load, paceOf, type Size, TICK_MS, type Time } from '../../scripts/bench/busy-game.js'
import { MeshContender } from '../../scripts/bench/busy-mesh.js'
import { range } from '../../scripts/bench/core-game.js'
import { memorySaves, type SaveStores } from '../../src/index.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { ProcessDisk } from '../../src/virtual/disk/process-disk.js'
import { VirtualChannel } from '../../src/virtual/network/channel.js'

type Counts = Record<'journalWrites' | 'frames' | 'statements' | 'callbacks', number>

interface Row {
  readonly load: Load
  /** The game warms up for so long, and is then counted for as long again. */
  readonly seconds: number
  /** For each server and second, about a tenth above the present counts. A change that saves hops lowers them. */
  readonly most: Counts
}

const EVERYTHING: Load = { players: 'single', hoppers: 'rate' }
const SUPPLIED: Load = { players: 'none', hoppers: 'supply' }
const ROWS_BY_SERVERS: Readonly<Record<number, readonly Row[]>> = {
  3: [
    // This row comes first, because the rights of players who have left would return to the keepers during it.
    { load: SUPPLIED, seconds: 3, most: { journalWrites: 4, frames: 21, statements: 0, callbacks: 77 } },
    {
      load: EVERYTHING,
      seconds: 2,
      most: { journalWrites: 26, frames: 65, statements: 18, callbacks: 72 },
    },
  ],
  8: [
    {
      load: EVERYTHING,
      seconds: 1,
      most: { journalWrites: 29, frames: 165, statements: 18, callbacks: 72 },
    },
  ],
}
/** Each server has sixteen moves a second and twenty hoppers. Its players are few and fast, since their vaults take long to stock. */
const EACH_SERVER = { players: 4, moveEveryMs: 250, chunks: 1 }
const KEEPERS = 2

/** Has `count` called before each call of a method. */
function before(object: object, method: string, count: () => void): void {
  const original = Reflect.get(object, method)
  Reflect.set(object, method, function (this: unknown, ...parameters: unknown[]) {
    count()
    return original.apply(this, parameters)
  })
}

/** Counts at the ports, so that no part of a node can escape it. */
function countAtPorts(t: Test, counts: Counts): void {
  const { openAppend } = ProcessDisk.prototype
  const { send } = VirtualChannel.prototype
  t.teardown(() => {
    ProcessDisk.prototype.openAppend = openAppend
    VirtualChannel.prototype.send = send
  })
  before(VirtualChannel.prototype, 'send', () => counts.frames++)
  ProcessDisk.prototype.openAppend = async function (path) {
    const file = await openAppend.call(this, path)
    if (path.includes('/journal-')) before(file, 'append', () => counts.journalWrites++)
    return file
  }
}

/** In a database, each read or write of a save is at most one statement. */
function countedSaves(counts: Counts): SaveStores {
  const saves = memorySaves()
  const of: SaveStores['of'] = (id) => {
    const store = { ...saves.of(id) }
    for (const method of ['read', 'write']) before(store, method, () => counts.statements++)
    return store
  }
  return { ...saves, of }
}

/** The virtual time of the games. */
class Ticks implements Time {
  private elapsedMs = 0
  private sleepers: (() => void)[] = []

  constructor(private readonly mesh: TestMesh) {}

  nowMs(): number {
    return this.elapsedMs
  }

  /** These games sleep only until their next tick. */
  sleep(): Promise<void> {
    return new Promise((resolve) => this.sleepers.push(resolve))
  }

  async play(games: readonly BusyGame[], seconds: number) {
    const played = Promise.all(games.map((game) => game.play(seconds)))
    for (const _ of range((seconds * 1_000) / TICK_MS)) {
      // The ticks of real servers are out of step, so their moves do not share writes by chance.
      for (const wake of this.sleepers.splice(0)) {
        await this.mesh.pass(TICK_MS / games.length)
        this.elapsedMs += TICK_MS / games.length
        wake()
        await Promise.resolve()
      }
    }
    return played
  }
}

for (const [servers, rows] of Object.entries(ROWS_BY_SERVERS))
  t.test(`the hops of ${servers} busy servers do not grow`, async (t) => {
    const counts: Counts = { journalWrites: 0, frames: 0, statements: 0, callbacks: 0 }
    const size: Size = { ...EACH_SERVER, servers: range(Number(servers)).map((number) => `s${number}`) }
    countAtPorts(t, counts)
    const saves = countedSaves(counts)
    const countCallbacks = (container: object) => {
      for (const method of ['contents', 'extract', 'insert', 'spaceFor'])
        before(container, method, () => counts.callbacks++)
    }
    const mesh = new TestMesh()
    // An orderly stop of all servers would take as long as the rest.
    t.teardown(() => {
      for (const serverId of size.servers) mesh.crash(serverId)
      return mesh.stop()
    })
    const contenders: MeshContender[] = []
    for (const [number, serverId] of size.servers.entries()) {
      const node = await mesh.start(serverId, { keeper: number < KEEPERS })
      await mesh.passUntil(node.ready)
      contenders.push(new MeshContender(node, saves, size, countCallbacks))
    }
    await mesh.passUntil(contenders.at(-1)!.stock())
    await mesh.passUntil(Promise.all(contenders.map((contender) => contender.buildMachines())))

    const ticks = new Ticks(mesh)
    for (const row of rows) {
      const { load, most, seconds } = row
      const games = size.servers.map((serverId) => new BusyGame(serverId, size, load, ticks))
      await mesh.passUntil(Promise.all(games.map((game, number) => game.begin(contenders[number]!))))
      await ticks.play(games, seconds)
      const earlier = { ...counts }
      const played = await ticks.play(games, seconds)
      const pace =
        played.reduce((sum, each) => sum + paceOf(each, size, load, seconds * 1_000), 0) / games.length
      t.ok(pace >= 0.75, `the game has done ${pace} of its work`)
      for (const name of Object.keys(most) as (keyof Counts)[]) {
        const count = (counts[name] - earlier[name]) / games.length / seconds
        t.ok(count <= most[name], `${name} with hoppers that their ${load.hoppers} limits: ${count}`)
      }
      if (row !== rows.at(-1)) await mesh.passUntil(Promise.all(games.map((game) => game.end())))
    }
  })
