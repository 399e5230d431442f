import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { type ArchivingSaveStores, folderSaves, MeshNode, postgresSaves } from '../../src/index.js'
import { directoryNameOf } from '../../src/save-stores/folder-saves.js'
import { type Benchmark, type BenchmarkContext, UsageError } from './benchmark.js'
import { milliseconds, rounded } from './report.js'
import { StallWatch } from './stall-watch.js'
import { TurnWatch } from './turn-watch.js'

const KINDS_IN_SAVE = 20
const KINDS_IN_STORAGE = 5
const TURN_LIMIT_MS = 20
/** What a node does right after its start is not the ranking's. */
const SETTLING_MS = 4_000
const PER_STATEMENT = 1_000
const POSTGRES = process.env.SILO_TEST_POSTGRES ?? 'postgres://postgres@127.0.0.1:5432/postgres'

const swordOf = (serial: number) => `rpg:sword{damage:${serial % 90},serial:${serial}}`
const goldOf = (number: number) => 1 + ((number * 7_919) % 10_007)

/** What a leaderboard and the search for one sword cost a running game. A storage has 5 kinds, and a save 20. */
export const ranking: Benchmark = {
  description: "ranking the holders of an item over many storages and players' saves",
  defaultSeconds: 1,
  flags: {
    holders: 'the number of storages, and of saves; default 100000',
    store: 'postgres or folder; default postgres',
  },
  async run(context) {
    const { flags, report, workplace } = context
    const count = Number(flags.holders ?? 100_000)
    const options = { clusterId: 'bench', serverId: 'alone', secret: randomBytes(32) }
    const dataDir = await workplace.directory('node')
    const store = await filledStore(context, count)
    await fillStorages(await MeshNode.start({ ...options, dataDir }), count)
    // After a restart the storages are dormant, as most of a real network's are.
    await using node = await MeshNode.start({ ...options, dataDir })
    globalThis.gc?.()
    await delay(SETTLING_MS)
    report.line(this.description)
    const results: Record<string, unknown> = {}
    for (const [pattern, holders] of [
      ['rpg:gold', 2 * count],
      [`*{serial:${count - 1}}`, 1],
    ] as const) {
      const [turns, stalls, startMs] = [new TurnWatch(TURN_LIMIT_MS), new StallWatch(), performance.now()]
      const found = await node.holders(pattern, { saves: { store } })
      const [tookMs, { longestMs }, { maxMs }] = [performance.now() - startMs, turns.stop(), stalls.stop()]
      if (found.count !== holders)
        throw new Error(`${found.count} of ${holders} holders of ${pattern} were found`)
      report.rows([
        [`${pattern}, in all`, milliseconds(tookMs)],
        ['its longest turn, in CPU time', milliseconds(longestMs)],
        ['its longest stall, in wall time', milliseconds(maxMs)],
      ])
      results[pattern] = {
        ms: rounded(tookMs, 0),
        turn_ms: rounded(longestMs, 1),
        stall_ms: rounded(maxMs, 1),
      }
    }
    return results
  },
}

async function fillStorages(node: MeshNode, count: number): Promise<void> {
  for (let number = 0; number < count; number++) {
    const storage = node.storage(`bank:${number}`)
    storage.deposit('rpg:gold', goldOf(number))
    storage.deposit(swordOf(count + number), 1)
    for (let kind = 2; kind < KINDS_IN_STORAGE; kind++) storage.deposit(`rpg:ore_${kind}`, kind)
    if (number % PER_STATEMENT === 0) await node.flush()
  }
  await node.stop()
}

function stateOf(number: number) {
  const ores = Array.from({ length: KINDS_IN_SAVE - 2 }, (_, kind) => [`rpg:ore_${kind}`, 1 + kind])
  const state = { ...Object.fromEntries(ores), 'rpg:gold': goldOf(number), [swordOf(number)]: 1 }
  return { siloMeshSave: 1, state, debts: [] }
}

/** Writes past the store, whose one durable write for each save would take most of the run. */
async function filledStore(
  { flags, workplace }: BenchmarkContext,
  count: number,
): Promise<ArchivingSaveStores> {
  if (flags.store === 'folder') {
    const folder = await workplace.directory('saves')
    for (let number = 0; number < count; number++) {
      const directory = join(folder, directoryNameOf(`p${number}`))
      mkdirSync(directory)
      writeFileSync(join(directory, 'save.json'), JSON.stringify({ mark: null, state: stateOf(number) }))
    }
    return folderSaves(folder)
  }
  if ((flags.store ?? 'postgres') !== 'postgres') throw new UsageError('--store is postgres or folder')
  const table = `silo_bench_ranking_${process.pid}`
  const pool = new pg.Pool({ connectionString: POSTGRES })
  workplace.onClose(() => pool.query(`drop table if exists ${table}`).then(() => pool.end()))
  const store = postgresSaves(pool, table)
  await store.of('p0').read()
  for (let first = 0; first < count; first += PER_STATEMENT) {
    const numbers = Array.from(
      { length: Math.min(PER_STATEMENT, count - first) },
      (_, index) => first + index,
    )
    await pool.query(`insert into ${table} (id, state) select * from unnest($1::text[], $2::text[])`, [
      numbers.map((number) => `p${number}`),
      numbers.map((number) => JSON.stringify(stateOf(number))),
    ])
  }
  await pool.query(`analyze ${table}`)
  return store
}
