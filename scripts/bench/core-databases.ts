import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { MeshNode, mariadbSaves, postgresSaves, type SaveStores } from '../../src/index.js'
import type { BenchmarkContext } from './benchmark.js'
import { plainItem, range, Stacks } from './core-game.js'
import { type Counter, countCalls, DATABASES, ownDatabase, settingsOf } from './databases.js'
import { rounded } from './report.js'
import { median } from './statistics.js'
import { threadCpuMs } from './thread-time.js'

const PLAYERS = 10
const MOVES_PER_VISIT = 10
/** Each move is stored before the next one, so no two moves share a write. */
const PAUSE_MS = 20
const ITEM = plainItem(0)

/** One player between login and logout. */
interface Visit {
  /** Puts one item into the vault, or takes one out. Resolves when the game can show it, with a promise of its storing. */
  move(change: 1 | -1): Promise<{ stored: Promise<unknown> | undefined }>
  leave(): Promise<unknown>
}

type LogIn = (player: string) => Promise<Visit>

type Cost = Record<'seen_ms' | 'stored_ms' | 'statements' | 'thread_us', number>

const LABELS: Record<keyof Cost, string> = {
  seen_ms: 'ms until the player sees the move',
  stored_ms: 'ms until the database has it',
  statements: 'statements a move',
  thread_us: "µs of the game's thread a move",
}

/** The taught calls on both databases, and the PostgreSQL transaction that a game would otherwise make for each move. */
export async function onDatabases(context: BenchmarkContext): Promise<Record<string, number | null>> {
  const { report, seconds, workplace } = context
  report.line(
    `${PLAYERS} players with a vault each, ${MOVES_PER_VISIT} moves a login, pools with default settings; ` +
      'statements and thread include logins and logouts',
  )
  const figures: Record<string, number | null> = {}
  for (const database of DATABASES) {
    const { kind, name } = database
    const url = await ownDatabase(database, context)
    if (!url) {
      report.line(`no ${name} found`)
      figures[`${kind}_statements`] = null
      continue
    }
    const counter = { statements: 0 }
    await using opened = kind === 'postgres' ? await openPostgres(url, counter) : openMariadb(url, counter)
    const names = { clusterId: 'bench', serverId: 'alone', secret: randomBytes(32) }
    const dataDir = await workplace.directory('node')
    await using node = await MeshNode.start({ ...names, dataDir, found: true })
    const contenders = [withSessions(node, opened.saves), ...(opened.peer ? [opened.peer.logIn] : [])]
    const [ours, theirs] = await compare(contenders, counter, seconds * 1_000)
    report.line(opened.peer ? `${name}: sessions, against ${opened.peer.settings}` : `${name}: sessions`)
    const rows: [string, string][] = []
    for (const key of Object.keys(LABELS) as (keyof Cost)[]) {
      const own = rounded(ours![key], 2)
      figures[`${kind}_${key}`] = own
      if (!theirs) {
        rows.push([LABELS[key], String(own)])
        continue
      }
      const [peer, ratio] = [rounded(theirs[key], 2), rounded(ours![key] / theirs[key], 2)]
      Object.assign(figures, { [`transaction_${key}`]: peer, [`${kind}_${key}_ratio`]: ratio })
      rows.push([LABELS[key], `${own} against ${peer}, ratio ${ratio}`])
    }
    report.rows(rows)
  }
  return figures
}

async function openPostgres(connectionString: string, counter: Counter) {
  const pool = new pg.Pool({ connectionString })
  pool.on('connect', (client) => countCalls(client, ['query'], counter))
  await pool.query(`create table players (id text primary key, state text not null);
    create table vaults (id text, item text, amount bigint check (amount >= 0), primary key (id, item))`)
  const settings = `BEGIN, two prepared UPDATEs and COMMIT (${await settingsOf(pool)})`
  for (const player of range(PLAYERS).map(String)) {
    await pool.query('insert into players values ($1, $2)', [player, JSON.stringify(newKit().contents())])
    await pool.query('insert into vaults values ($1, $2, 0)', [player, ITEM])
  }
  return {
    saves: postgresSaves(pool, 'saves'),
    peer: { logIn: withTransactions(pool), settings },
    [Symbol.asyncDispose]: () => pool.end(),
  }
}

function openMariadb(url: string, counter: Counter) {
  const pool = createPool(url)
  pool.pool.on('connection', (connection) => countCalls(connection, ['query', 'execute'], counter))
  return { saves: mariadbSaves(pool, 'saves'), peer: undefined, [Symbol.asyncDispose]: () => pool.end() }
}

function newKit(): Stacks {
  return new Stacks(41).fill(range(38).map(plainItem), 32)
}

function withSessions(node: MeshNode, saves: SaveStores): LogIn {
  return async (player) => {
    const [inventory, store] = [newKit(), saves.of(player)]
    let onStored: (() => void) | undefined
    const session = await node.saves.open(
      { player },
      {
        ...store,
        write: (save, context) => store.write(save, context).then(onStored),
        inventory,
        snapshot: () => inventory.contents(),
        apply: () => undefined,
        takeOverAfterMs: 2_000,
      },
    )
    const vault = session.storage(player)
    return {
      async move(change) {
        const stored = new Promise<void>((resolve) => {
          onStored = resolve
        })
        const { amount } = change > 0 ? vault.insert(ITEM, 1) : await vault.take(ITEM, 1)
        if (Number(amount) !== 1) throw new Error(`a move of one item has moved ${amount}`)
        return { stored }
      },
      leave: () => session.close(),
    }
  }
}

function withTransactions(pool: pg.Pool): LogIn {
  const updateVault = {
    name: 'vault',
    text: 'update vaults set amount = amount + $3 where id = $1 and item = $2',
  }
  const updatePlayer = { name: 'player', text: 'update players set state = $2 where id = $1' }
  return async (player) => {
    const inventory = newKit()
    await pool.query('select state from players where id = $1', [player])
    return {
      async move(change) {
        inventory.amounts.set(ITEM, inventory.amounts.get(ITEM)! - change)
        const client = await pool.connect()
        try {
          await client.query('begin')
          await client.query({ ...updateVault, values: [player, ITEM, change] })
          await client.query({ ...updatePlayer, values: [player, JSON.stringify(inventory.contents())] })
          await client.query('commit')
        } finally {
          client.release()
        }
        return { stored: undefined }
      },
      leave: async () => undefined,
    }
  }
}

/** Returns the medians of interleaved rounds, after one round that warms up. */
async function compare(contenders: readonly LogIn[], counter: Counter, forMs: number): Promise<Cost[]> {
  for (const logIn of contenders) await playRound(logIn, counter)
  const rounds = contenders.map((): Cost[] => [])
  const endMs = performance.now() + forMs
  do {
    for (const [index, logIn] of contenders.entries()) rounds[index]!.push(await playRound(logIn, counter))
  } while (performance.now() < endMs)
  const keys = Object.keys(LABELS) as (keyof Cost)[]
  return rounds.map(
    (costs) => Object.fromEntries(keys.map((key) => [key, median(costs.map((cost) => cost[key]))])) as Cost,
  )
}

async function playRound(logIn: LogIn, counter: Counter): Promise<Cost> {
  const [seenMs, storedMs]: [number[], number[]] = [[], []]
  const [statements, cpuMs] = [counter.statements, threadCpuMs()]
  const play = async (player: number) => {
    await sleep((player * PAUSE_MS) / PLAYERS)
    const visit = await logIn(String(player))
    for (const move of range(MOVES_PER_VISIT)) {
      const beganMs = performance.now()
      const { stored } = await visit.move(move % 2 === 0 ? 1 : -1)
      seenMs.push(performance.now() - beganMs)
      await stored
      storedMs.push(performance.now() - beganMs)
      await sleep(PAUSE_MS)
    }
    await visit.leave()
  }
  await Promise.all(range(PLAYERS).map(play))
  return {
    seen_ms: median(seenMs),
    stored_ms: median(storedMs),
    statements: (counter.statements - statements) / seenMs.length,
    thread_us: (1_000 * (threadCpuMs() - cpuMs)) / seenMs.length,
  }
}
