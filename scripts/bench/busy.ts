import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { postgresSaves, type SaveEnvelope } from '../../src/index.js'
import { type Benchmark, type BenchmarkContext, UsageError } from './benchmark.js'
import { postgresCpuClock } from './busy-database-cpu.js'
import {
  type Counts,
  HOPPERS_A_CHUNK,
  hopperKitOf,
  KINDS,
  kitOf,
  type Load,
  type Size,
  stockOf,
  sumOf,
} from './busy-game.js'
import { createTables, PEER_METHOD } from './busy-postgres.js'
import { type BusyServerChild, SAVES_TABLE } from './busy-server.js'
import { Child } from './child.js'
import { range } from './core-game.js'
import { DATABASES, ownDatabase, settingsOf } from './databases.js'
import { KEEPER_PLANS } from './equal-servers.js'
import { FLEET_FLAGS, playFleets } from './fleet/fleet.js'
import { rounded } from './report.js'
import { median, percentile } from './statistics.js'

const SERVERS = ['a', 'b', 'c']
const KEEPERS = 2
const MOVE_EVERY_MS = 3_000
const ROWS: Readonly<Record<string, Load>> = {
  idle: { players: 'none', hoppers: 'none' },
  hoppers: { players: 'none', hoppers: 'rate' },
  supplied: { players: 'none', hoppers: 'supply' },
  // The players come after the hoppers, because their rights return to the keepers for a while after they have left.
  players: { players: 'single', hoppers: 'none' },
  everything: { players: 'single', hoppers: 'rate' },
  deals: { players: 'single', hoppers: 'rate', dealsASecond: 20 },
  // It comes last, because its preloads would leave the rights in place for the other rows.
  bursts: { players: 'bursts', hoppers: 'rate' },
}
/** Below this share of the due work, the machine was too busy, and the thread's share is too low. */
const FULL_PACE = 0.9
/** The warm-up begins with the rush, when all players have just logged in. */
const RUSH_SECONDS = 6

const LABELS = {
  thread_percent: "% of the game's thread",
  all_cpu_percent: '% of a core for all servers and the database',
  database_cpu_percent: 'of which the database',
  longest_turn_ms: 'ms in the longest turn',
  seen_p50_ms: 'ms until a player sees a move, median',
  seen_p99_ms: 'the same, 99th percentile',
  saved_p50_ms: 'ms until a move is saved, median',
  saved_p99_ms: 'the same, 99th percentile',
  rush_seen_p99_ms: 'ms until a player sees a move right after the logins, 99th percentile',
  rush_saved_p99_ms: 'the same until it is saved',
  open_p50_ms: 'ms until a new window can be used, median',
  open_p99_ms: 'the same, 99th percentile',
  vault_takes_waited_percent: '% of the takes from vaults that leave their turn',
  statements_per_s: 'statements a second',
  refused: 'moves and deals refused',
  pace: 'share of the due work that was done',
} as const

type Figures = Partial<Record<keyof typeof LABELS, number>>
type Server = Child<BusyServerChild>

/**
 * A busy game on three servers with journals and ledgers, two of them keepers or all equal, beside the same game on PostgreSQL alone.
 *
 * Each server has 200 players on PostgreSQL who move every three seconds, 20 open windows, and 1,000 hoppers in 50 chunks, of which
 * half move four items a second. Each chunk is saved every 30 seconds, at a time of its own. In the row `supplied`, the hoppers could
 * move 64 items a second, and their machines handle one every quarter of a second. In the row `bursts`, a player opens a window every
 * 15 seconds for five moves, and a vault's window preloads it. Each row first plays for as long as it is measured, and the first one
 * twice as long. The row `deals` adds 20 trades a second between the players of each server to `everything`. Every item is counted at the end.
 *
 * With `--servers`, it plays much larger meshes instead (fleet/fleet.ts).
 */
export const busy: Benchmark = {
  description:
    "a game's share of a core with 200 players, 20 windows and 1,000 hoppers, beside PostgreSQL alone",
  defaultSeconds: 8,
  flags: {
    rows: `the loads to play (default: ${Object.keys(ROWS)})`,
    players: 'the players of each server, with five hoppers for each (default: 200)',
    keepers: 'named, or all for equal servers; with --servers also named,all (default: named)',
    ...FLEET_FLAGS,
  },
  async run(context) {
    const { flags, report } = context
    if (flags.servers !== undefined) return playFleets(context)
    const stray = Object.keys(FLEET_FLAGS).find((flag) => flags[flag] !== undefined)
    if (stray) throw new UsageError(`--${stray} needs --servers`)
    const names = flags.rows?.split(',') ?? Object.keys(ROWS)
    if (!names.every((name) => Object.hasOwn(ROWS, name)))
      throw new UsageError(`--rows: some of ${Object.keys(ROWS)}`)
    const { keepers = 'named' } = flags
    if (!Object.hasOwn(KEEPER_PLANS, keepers)) throw new UsageError('--keepers: named or all')
    const players = Number(flags.players ?? 200)
    if (!Number.isSafeInteger(players) || players < 4)
      throw new UsageError('--players: a whole number from 4 on')
    const size = {
      servers: SERVERS,
      players,
      moveEveryMs: MOVE_EVERY_MS,
      chunks: Math.round((5 * players) / HOPPERS_A_CHUNK),
    }
    const url = await ownDatabase(DATABASES.find(({ kind }) => kind === 'postgres')!, context)
    if (!url) {
      report.line('no PostgreSQL found')
      return { rows: null }
    }
    const pool = new pg.Pool({ connectionString: url, max: 1 })
    await using _ = { [Symbol.asyncDispose]: () => pool.end() }
    const stage = { context, pool, url, size, loads: names.map((name) => ROWS[name]!) }
    const [ours, theirs] = [await onMesh(stage, keepers === 'all'), await onPostgres(stage)]
    report.line(`silo-mesh against ${PEER_METHOD} (${await settingsOf(pool)})`)
    const rows = names.map((name, at) => [name, compared(context, name, ours[at]!, theirs[at]!)])
    return { players, keepers, rows: Object.fromEntries(rows) }
  },
}

interface Stage {
  readonly context: BenchmarkContext
  readonly pool: pg.Pool
  readonly url: string
  readonly size: Size
  readonly loads: readonly Load[]
}

function startServer({ context }: Stage): Server {
  return Child.start(context.workplace, new URL(import.meta.resolve('./busy-server.js')))
}

async function onMesh(stage: Stage, areEqual: boolean): Promise<Figures[]> {
  const { context, pool, size, url } = stage
  const secret = Uint8Array.from(randomBytes(32))
  const [servers, peers]: [Server[], string[]] = [[], []]
  for (const [number, serverId] of SERVERS.entries()) {
    const server = startServer(stage)
    const dataDir = await context.workplace.directory(serverId)
    const roles = { found: number === 0, ...(!areEqual && { keeper: number < KEEPERS }) }
    peers.push(await server.ask('startMesh', { serverId, url, size, secret, peers, dataDir, ...roles }))
    servers.push(server)
  }
  if (areEqual) await Promise.all(servers.map((server) => server.ask('stockOwnShare')))
  else await servers.at(-1)!.ask('stock')
  await Promise.all(servers.map((server) => server.ask('buildMachines')))
  const figures = await playRows(stage, servers)
  await Promise.all(servers.map((server) => server.ask('settle')))
  const saves = postgresSaves(pool, SAVES_TABLE)
  let saved = 0
  for await (const id of saves.list()) {
    const { debts, state } = (await saves.of(id).read())!.state as SaveEnvelope<Counts | Counts[]>
    saved += itemsIn(state) + debts.reduce((sum, { amount }) => sum + Number(amount), 0)
  }
  for (const server of servers) requireCount(stage, saved + (await server.ask('stored')))
  await Promise.all(servers.map((server) => server.stop()))
  return figures
}

async function onPostgres(stage: Stage): Promise<Figures[]> {
  const { pool, size, url } = stage
  await createTables(pool, size)
  const servers = SERVERS.map(() => startServer(stage))
  await Promise.all(
    servers.map((server, at) => server.ask('startPeer', { serverId: SERVERS[at]!, url, size })),
  )
  const figures = await playRows(stage, servers)
  const stored = Number((await pool.query('select sum(amount) from storages')).rows[0].sum)
  const { rows } = await pool.query<{ state: string }>('select state from states')
  requireCount(
    stage,
    rows.reduce((sum, { state }) => sum + itemsIn(JSON.parse(state)), stored),
  )
  await Promise.all(servers.map((server) => server.stop()))
  return figures
}

async function playRows(
  { context: { seconds }, loads, pool }: Stage,
  servers: readonly Server[],
): Promise<Figures[]> {
  const onAll = <Result>(ask: (server: Server) => Promise<Result>) => Promise.all(servers.map(ask))
  const databaseCpuMs = await postgresCpuClock(pool)
  const rows: Figures[] = []
  for (const load of loads) {
    await onAll((server) => server.ask('begin', load))
    const warmUpSeconds = rows.length === 0 ? 2 * seconds : seconds
    const rushSeconds = Math.min(RUSH_SECONDS, warmUpSeconds)
    const rush = await onAll((server) => server.ask('play', rushSeconds))
    await onAll((server) => server.ask('play', warmUpSeconds - rushSeconds))
    const [beganMs, databaseMs] = [performance.now(), databaseCpuMs?.() ?? 0]
    const runs = await onAll((server) => server.ask('play', seconds))
    const database = databaseCpuMs && (databaseCpuMs() - databaseMs) / (performance.now() - beganMs)
    const turns = await onAll((server) => server.ask('longestTurnMs', seconds / 2))
    await onAll((server) => server.ask('end'))
    const sum = (read: (run: (typeof runs)[number]) => number) =>
      runs.reduce((all, run) => all + read(run), 0)
    const [seenMs, openedMs] = [runs.flatMap((run) => run.seenMs), runs.flatMap((run) => run.openedMs)]
    const savedMs = runs.flatMap((run) => run.savedMs)
    const [rushSeenMs, rushSavedMs] = [rush.flatMap((run) => run.seenMs), rush.flatMap((run) => run.savedMs)]
    rows.push({
      thread_percent: (100 * sum(({ thread }) => thread)) / runs.length,
      ...(database !== undefined && {
        all_cpu_percent: 100 * (sum((run) => run.process) + database),
        database_cpu_percent: 100 * database,
      }),
      longest_turn_ms: Math.max(...turns),
      ...(seenMs.length > 0 && {
        seen_p50_ms: median(seenMs),
        seen_p99_ms: percentile(seenMs, 0.99),
        vault_takes_waited_percent:
          (100 * sum((run) => run.waitedTakes)) /
          Math.max(
            1,
            sum((run) => run.vaultTakes),
          ),
        refused: sum(({ refused }) => refused),
      }),
      ...(savedMs.length > 0 && { saved_p50_ms: median(savedMs), saved_p99_ms: percentile(savedMs, 0.99) }),
      ...(rushSeenMs.length > 0 && { rush_seen_p99_ms: percentile(rushSeenMs, 0.99) }),
      ...(rushSavedMs.length > 0 && { rush_saved_p99_ms: percentile(rushSavedMs, 0.99) }),
      ...(openedMs.length > 0 && { open_p50_ms: median(openedMs), open_p99_ms: percentile(openedMs, 0.99) }),
      statements_per_s: sum(({ statementsASecond }) => statementsASecond) / runs.length,
      pace: sum(({ pace }) => pace) / runs.length,
    })
  }
  return rows
}

function compared({ report }: BenchmarkContext, name: string, ours: Figures, theirs: Figures) {
  const keys = (Object.keys(LABELS) as (keyof Figures)[]).filter((key) => key in ours && key in theirs)
  const cells = keys.map((key) => {
    const [own, peer] = [ours[key]!, theirs[key]!]
    return {
      key,
      ours: rounded(own, 2),
      peer: rounded(peer, 2),
      ratio: peer > 0 ? rounded(own / peer, 2) : null,
    }
  })
  report.line(
    Math.min(ours.pace!, theirs.pace!) < FULL_PACE ? `${name}, on a machine that was too busy for it` : name,
  )
  report.rows(
    cells.map(({ key, ours, peer, ratio }) => [
      LABELS[key],
      `${ours} against ${peer}${ratio === null ? '' : `, ratio ${ratio}`}`,
    ]),
  )
  return Object.fromEntries(cells.map(({ key, ...cell }) => [key, cell]))
}

/** A player's state is one record of counts, and a chunk's is one for each hopper. */
function itemsIn(state: Counts | Counts[]): number {
  return [state].flat().reduce((sum, counts) => sum + sumOf(counts), 0)
}

function requireCount({ loads, size }: Stage, counted: number): void {
  const stocked = stockOf(size).reduce((sum, [, amount]) => sum + KINDS * amount, 0)
  const ofPlayers = loads.some(({ players }) => players !== 'none') ? size.players * sumOf(kitOf(0)) : 0
  const ofChunks = loads.some(({ hoppers }) => hoppers !== 'none')
    ? size.chunks * itemsIn(range(HOPPERS_A_CHUNK).map(hopperKitOf))
    : 0
  const expected = stocked + SERVERS.length * (ofPlayers + ofChunks)
  if (counted !== expected) throw new Error(`there are ${counted} items instead of ${expected}`)
}
