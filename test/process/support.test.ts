import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import t, { type Test } from 'tap'
import type { ItemCounts } from '../../src/index.js'
import { ForkedProgram } from '../../src/platform/forked-program.js'
import { SHARED_URL, withoutPostgres } from '../backends/sql/postgres-server.js'
import { silo, temporaryDirectory } from '../cli/harness.js'
import { programIn } from '../project.js'
import type { Act, Arguments, Handlers } from './support-process.js'

const GOLD = 'rpg:gold'
const GEM = 'rpg:gem'
const SWORD = 'rpg:sword{serial:17}'
const KIT = { [GOLD]: 500, [GEM]: 20, [SWORD]: 1 }
const DROPPED = { [GEM]: 14, [SWORD]: 1 }
/** Longer than the time within which a restore distrusts the clocks of two servers. */
const PAUSE_MS = 5_500

async function network(t: Test) {
  const directory = await temporaryDirectory(t)
  const schema = `silo_support_${process.pid}`
  const pool = new pg.Pool({ connectionString: SHARED_URL })
  await pool.query(`create schema ${schema}`)
  t.teardown(() => pool.query(`drop schema ${schema} cascade`).finally(() => pool.end()))
  const start = async (serverId: string, peers: string[]) => {
    const dataDir = join(directory, serverId)
    const settings: Arguments = { serverId, dataDir, peers, url: SHARED_URL, table: `${schema}.saves` }
    const module = programIn(import.meta.url, 'support-process')
    const server = new ForkedProgram<Handlers>({ id: serverId, module, answerTimeoutMs: 180_000 })
    t.teardown(() => server.kill())
    server.launch([JSON.stringify(settings)], { execArgv: [] })
    const visit = (player: string, acts: readonly Act[], kit: ItemCounts = {}) =>
      server.ask('visit', { player, kit, acts })
    const run = (...words: string[]) =>
      silo([...words, '--timeout-ms', '60000', '--yes', '--data-dir', dataDir])
    return { server, visit, run, address: await server.ask('ready') }
  }
  const town = await start('town', [])
  const mine = await start('mine', [town.address])
  /** Reads the table itself, and adds up the places whose names match. */
  const count = async (names = /./) => {
    const { rows } = await pool.query(`select id, state::json -> 'state' as items from ${schema}.saves`)
    const storages = Object.entries(await town.server.ask('storages'))
    const totals: ItemCounts = {}
    for (const [name, items] of [
      ...storages,
      ...rows.map(({ id, items }) => [id, items as ItemCounts] as const),
    ])
      for (const [item, amount] of Object.entries<number>(names.test(name) ? items : {}))
        if (amount !== 0) totals[item] = (totals[item] ?? 0) + amount
    return totals
  }
  return { town, mine, count }
}

for (const order of [
  ['rollback', 'restore'],
  ['restore', 'rollback'],
] as const)
  t.test(`a robbery is mended by a ${order.join(' and then a ')}`, { skip: withoutPostgres }, async (t) => {
    const { count, mine, town } = await network(t)
    await town.visit('ann', [['insert', GOLD, 300, 'vault:ann']], KIT)
    await delay(PAUSE_MS)
    await mine.visit('thief', [['insert', GOLD, 5, 'vault:thief']], { [GOLD]: 10 })
    await mine.visit('ann', [
      ['pick-up', GEM, 6],
      ['insert', GEM, 10, 'vault:ann'],
      ['take', GOLD, 20, 'vault:ann'],
    ])
    const evening = new Date().toISOString()
    await delay(PAUSE_MS)
    await town.visit('ann', [
      ['insert', GOLD, 40, 'guild'],
      ['take', GEM, 1, 'vault:ann'],
    ])
    const before = { all: await count(), ann: await count(/ann/) }

    const robbery = new Date().toISOString()
    await mine.visit('ann', [
      ['take', GOLD, 280, 'vault:ann'],
      ['take', GEM, 2, 'vault:ann'],
      ['insert', GOLD, 400, 'mailbox:thief'],
      ['drop', GEM, DROPPED[GEM]],
      ['drop', SWORD, 1],
    ])
    await mine.visit('thief', [
      ['pick-up', GEM, DROPPED[GEM]],
      ['pick-up', SWORD, 1],
    ])
    t.strictSame(await count(), before.all)

    // A rollback of the withdrawals too would return the gems from the vault a second time.
    const loot = ['--storage', 'mailbox:thief', '--into', 'mailbox:ann']
    const commands = {
      rollback: () => mine.run('rollback', '--by', 'ann', '--since', robbery, ...loot),
      restore: () => town.run('saves', 'restore', '--player', 'ann', '--to', evening),
    }
    for (const name of [...order, ...order]) {
      const { exitCode, stderr } = await commands[name]()
      t.equal(exitCode, 0, `${name}: ${stderr}`)
    }
    t.strictSame(await count(/ann/), before.ann, 'ann has what she had')
    t.strictSame(await count(/mailbox:thief|guild/), { [GOLD]: 40 })
    t.strictSame(await count(), { ...before.all, [GEM]: before.all[GEM]! + DROPPED[GEM], [SWORD]: 2 })
  })
