import { join } from 'node:path'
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
const sword = (serial: number, wear = 0) => `rpg:sword{serial:${serial},wear:${wear}}`
const SERIALS = [1, 2, 3, 4, 5]
const KIT = { [GOLD]: 500, [GEM]: 20, ...Object.fromEntries(SERIALS.map((serial) => [sword(serial), 1])) }
const DROPPED_GEMS = 14
const BANKED_GEMS = 4

/** The acts of a player whose sword wears. */
const wear = (serial: number, from: number, to: number): Act[] => [
  ['drop', sword(serial, from), 1],
  ['pick-up', sword(serial, to), 1],
]

/** Counts all states of a sword as one item. */
function withoutWear(counts: ItemCounts): ItemCounts {
  const totals: ItemCounts = {}
  for (const [item, amount] of Object.entries(counts)) {
    const name = item.replace(/,wear:\d+/, '')
    totals[name] = (totals[name] ?? 0) + amount
  }
  return totals
}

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
    const run = async (...words: string[]) => {
      const { exitCode, stderr, stdout } = await silo([
        ...words,
        '--timeout-ms',
        '60000',
        '--data-dir',
        dataDir,
      ])
      t.equal(exitCode, 0, `${words.slice(0, 2).join(' ')}: ${stderr}`)
      return stdout
    }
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
    return withoutWear(totals)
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
    await mine.visit('thief', [['insert', GOLD, 5, 'vault:thief']], { [GOLD]: 10 })
    await mine.visit('ann', [
      ['pick-up', GEM, 6],
      ['insert', GEM, 10, 'vault:ann'],
      ['take', GOLD, 20, 'vault:ann'],
    ])
    const evening = new Date().toISOString()
    await town.visit('ann', [
      ['insert', GOLD, 40, 'guild'],
      ['take', GEM, 1, 'vault:ann'],
      ...wear(1, 0, 3),
      ['insert', sword(1, 3), 1, 'armoury:ann'],
    ])
    const before = { all: await count(), ann: await count(/ann/) }

    // The thief plays as Ann. Sword 2 goes by mail, swords 3 and 4 over the ground, and sword 5 into lava.
    const robbery = new Date().toISOString()
    await mine.visit('ann', [
      ['take', GOLD, 280, 'vault:ann'],
      ['take', GEM, 2, 'vault:ann'],
      ['insert', GOLD, 400, 'mailbox:thief'],
      ...wear(2, 0, 1),
      ['insert', sword(2, 1), 1, 'mailbox:thief'],
      ['drop', GEM, DROPPED_GEMS],
      ...[3, 4, 5].map((serial): Act => ['drop', sword(serial), 1]),
    ])
    await mine.visit('thief', [
      ['pick-up', GEM, DROPPED_GEMS],
      ['insert', GEM, BANKED_GEMS, 'vault:thief'],
      ['pick-up', sword(3, 8), 1],
      ['insert', sword(3, 8), 1, 'vault:thief'],
    ])
    await town.visit('accomplice', [['pick-up', sword(4, 6), 1]])

    const intoMailbox = ['--into', 'mailbox:ann', '--since', robbery, '--yes']
    // The three gems that she has fetched since the evening are an excess, which the first restore returns.
    const excess = ['--accept-item', GEM]
    const commands = {
      // A rollback of the withdrawals too would return the gems from the vault a second time.
      rollback: () => mine.run('rollback', '--by', 'ann', '--storage', 'mailbox:thief', ...intoMailbox),
      restore: () =>
        town.run('saves', 'restore', '--player', 'ann', '--to', evening, ...excess.splice(0), '--yes'),
    }
    for (const name of [...order, ...order]) await commands[name]()
    const plan = await commands.restore()
    t.match(plan, /serial:3.*in storage vault:thief/)
    t.match(plan, /serial:4.*with player accomplice/)
    const consenting = ['--accept-item', 'rpg:sword[wear=0,serial=4]', '--dry-run']
    t.notMatch(
      await town.run('saves', 'restore', '--player', 'ann', '--to', evening, ...consenting),
      /accomplice/,
    )

    await mine.run('rollback', '--storage', 'vault:thief', '--item', sword(3, 8), ...intoMailbox)
    await town.run('saves', 'take', '--player', 'accomplice', sword(4, 6), '1', '--into', 'mailbox:ann')
    await mine.run('saves', 'take', '--player', 'thief', GEM, 'all', '--into', 'evidence', '--by', 'kim')
    await mine.run(
      'storage',
      'withdraw',
      'evidence',
      GEM,
      String(DROPPED_GEMS - BANKED_GEMS),
      '--level',
      'STRONG',
    )
    await mine.run('storage', 'withdraw', 'vault:thief', GEM, String(BANKED_GEMS), '--level', 'STRONG')
    await town.run('saves', 'give', '--player', 'ann', sword(4, 6), '1', '--from', 'mailbox:ann')
    await commands.restore()
    t.strictSame(await count(/ann/), before.ann, 'ann has what she had')
    t.strictSame(await count(/mailbox:thief|guild/), { [GOLD]: 40 })
    t.strictSame(await count(), before.all, 'every item exists once')
    t.match(await town.run('ledger', '--all', '--pattern', '*{serial:3}'), /deposit +vault:thief/)
    const ledger = await town.run('ledger', '--all')
    t.match(ledger, /created +\(inventory\) +rpg:sword.serial:5.* restored +for player:ann/)
    t.match(ledger, /deposit +evidence .* moved by kim/)
  })
