import { randomBytes } from 'node:crypto'
import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import type { Task, WriterChild } from './backend-writer.js'
import type { Benchmark, BenchmarkContext } from './benchmark.js'
import { Child } from './child.js'
import type { Work } from './contender.js'
import { perSecond, rounded } from './report.js'
import { CLIENTS, type DatabaseKind, type SqlClientsChild } from './sql-clients.js'
import { median } from './statistics.js'

const WRITERS = ['one', 'two']
const ROUNDS = 3
const WARM_UP_ROUNDS = 1
/** Of each writer in one round, when each key is written once. */
const FRESH_KEYS = 20_000

export interface Database {
  readonly kind: DatabaseKind
  readonly name: string
  readonly address: string
  run(address: string, statement: string): Promise<unknown>
}

export const DATABASES: readonly Database[] = [
  {
    kind: 'postgres',
    name: 'PostgreSQL',
    address: process.env.SILO_TEST_POSTGRES ?? 'postgres://postgres@127.0.0.1:5432/postgres',
    async run(connectionString, statement) {
      const client = new pg.Client({ connectionString })
      await client.connect()
      return client.query(statement).finally(() => client.end())
    },
  },
  {
    kind: 'mariadb',
    name: 'MariaDB',
    address: process.env.SILO_TEST_MARIADB ?? 'mariadb://root@127.0.0.1:3306',
    async run(address, statement) {
      const client = await createConnection(address)
      return client.query(statement).finally(() => client.end())
    },
  },
]

type Result = Readonly<Record<string, number | null>>

/** Deposits through a database, and updates by hand on the same server. */
export const databases: Benchmark = {
  description: 'deposits through PostgreSQL and MariaDB, compared with UPDATE … SET n = n + 1',
  defaultSeconds: 60,
  run: runAll,
}

async function runAll(context: BenchmarkContext): Promise<Result> {
  const seconds = context.seconds / DATABASES.length
  const results: Result[] = []
  for (const database of DATABASES) results.push(await compare(database, { ...context, seconds }))
  return Object.assign({}, ...results)
}

async function compare(
  { address, kind, name, run }: Database,
  { report, seconds, workplace }: BenchmarkContext,
): Promise<Result> {
  const own = `silo_bench_${process.pid}`
  try {
    await run(address, `create database ${own}`)
  } catch {
    report.line(`no ${name} found`)
    return { [`${kind}_deposits`]: null }
  }
  workplace.onClose(async () => void (await run(address, `drop database ${own}`)))
  const url = new URL(address)
  url.pathname = own
  const secret = Uint8Array.from(randomBytes(32))
  const writers = await Promise.all(
    WRITERS.map(async (serverId) => {
      const writer = Child.start<WriterChild>(workplace, new URL(import.meta.resolve('./backend-writer.js')))
      const backend = { type: kind, url: url.href }
      await writer.ask('start', { serverId, secret, dataDir: await workplace.directory(serverId), backend })
      return writer
    }),
  )
  const clients = Child.start<SqlClientsChild>(workplace, new URL(import.meta.resolve('./sql-clients.js')))
  await clients.ask('connect', { kind, url: url.href })

  const measured = async (fresh?: number) => {
    const task: Task = { spanMs: (seconds * 1000) / (4 * ROUNDS), ...(fresh !== undefined && { fresh }) }
    const rates = { ours: [] as number[], byHand: [] as number[] }
    for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
      const ours = rateOf(await Promise.all(writers.map((writer) => writer.ask('deposit', task))))
      const byHand = rateOf([await clients.ask('add', task)])
      if (round < 0) continue
      rates.ours.push(ours)
      rates.byHand.push(byHand)
    }
    return { ours: median(rates.ours), byHand: median(rates.byHand) }
  }
  const repeated = await measured()
  const once = await measured(FRESH_KEYS)
  const ratio = ({ ours, byHand }: typeof once) => rounded(ours / byHand, 1)
  report.line(`${name}: two writers, 10,000 items in 100 storages; medians of ${ROUNDS} interleaved rounds`)
  report.rows([
    [`deposits, until ${name} has them`, perSecond(repeated.ours)],
    [`UPDATE … SET n = n + 1, ${CLIENTS} clients`, `${perSecond(repeated.byHand)}, ratio ${ratio(repeated)}`],
    ['each key once: deposits', perSecond(once.ours)],
    [`each key once: INSERT, ${CLIENTS} clients`, `${perSecond(once.byHand)}, ratio ${ratio(once)}`],
  ])
  await Promise.all([...writers, clients].map((child) => child.stop()))
  return {
    [`${kind}_deposits`]: Math.round(repeated.ours),
    [`${kind}_ratio`]: ratio(repeated),
    [`${kind}_once_deposits`]: Math.round(once.ours),
    [`${kind}_once_ratio`]: ratio(once),
  }
}

function rateOf(works: readonly Work[]): number {
  return works.reduce((sum, { elapsedMs, operations }) => sum + (operations * 1000) / elapsedMs, 0)
}
