/** One game server of `bench busy`. */
import { fileURLToPath } from 'node:url'
import pg from 'pg'
import { MeshNode, type MeshNodeOptions, postgresSaves } from '../../src/index.js'
import { BusyGame, type Contender, type Load, paceOf, type Size, stockOf } from './busy-game.js'
import { MeshContender } from './busy-mesh.js'
import { PostgresContender } from './busy-postgres.js'
import { serveParent } from './child.js'
import { countCalls } from './databases.js'
import { processCpuMs, threadCpuMs } from './thread-time.js'
import { TurnWatch } from './turn-watch.js'

export const SAVES_TABLE = 'saves'

interface Setting {
  readonly serverId: string
  readonly url: string
  readonly size: Size
}

const counter = { statements: 0 }
let setting: Setting
let pool: pg.Pool | undefined
let node: MeshNode | undefined
let mesh: MeshContender
let contender: Contender
let game: BusyGame
let load: Load

function connect(given: Setting): pg.Pool {
  setting = given
  pool = new pg.Pool({ connectionString: given.url })
  return pool.on('connect', (client) => countCalls(client, ['query'], counter))
}

const handlers = {
  async startMesh(
    given: Setting & Pick<MeshNodeOptions, 'secret' | 'dataDir' | 'peers' | 'found' | 'keeper'>,
  ) {
    const { size, url: _, ...options } = given
    node = await MeshNode.start({
      clusterId: 'bench',
      listen: { host: '127.0.0.1', port: 0 },
      ...options,
    })
    await node.ready
    mesh = new MeshContender(node, postgresSaves(connect(given), SAVES_TABLE), size)
    contender = mesh
    return node.address
  },
  startPeer(given: Setting) {
    contender = new PostgresContender(connect(given), given.serverId, given.size)
  },
  stock: () => mesh.stock(),
  stockOwnShare: () => mesh.stockOwnShare(),
  buildMachines: () => mesh.buildMachines(),
  settle: () => mesh.settle(),
  begin(given: Load) {
    load = given
    game = new BusyGame(setting.serverId, setting.size, load)
    return game.begin(contender)
  },
  async play(seconds: number) {
    const [beganMs, threadMs, statements] = [performance.now(), threadCpuMs(), counter.statements]
    const processMs = processCpuMs()
    const played = await game.play(seconds)
    const elapsedMs = performance.now() - beganMs
    return {
      ...played,
      thread: (threadCpuMs() - threadMs) / elapsedMs,
      process: (processCpuMs() - processMs) / elapsedMs,
      statementsASecond: (1_000 * (counter.statements - statements)) / elapsedMs,
      pace: paceOf(played, setting.size, load, elapsedMs),
    }
  },
  /** The watch samples every millisecond, which would distort the thread's share, so it has a run of its own. */
  async longestTurnMs(seconds: number) {
    const watch = new TurnWatch(Number.POSITIVE_INFINITY)
    await game.play(seconds)
    return watch.stop().longestMs
  },
  end: () => game.end(),
  stored: () =>
    stockOf(setting.size).reduce((sum, [id]) => sum + Number(node!.storage(id).totals().items), 0),
}
export type BusyServerChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url))
  serveParent(handlers, async () => {
    await node?.stop({ keepRights: true })
    await pool?.end()
  })
