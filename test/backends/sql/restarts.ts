import { randomBytes } from 'node:crypto'
import type { Test } from 'tap'
import { type Backend, MeshNode, type Storage } from '../../../src/index.js'
import { until } from '../../until.js'

interface Database {
  run(statements: string): Promise<void>
  kill(): Promise<void>
  start(): Promise<void>
  changeUnseen(statements: string): Promise<void>
}

/** The tables with cells. */
const TABLES = ['silo_pieces', 'silo_positions']

/** Statements before the database is killed, and those while no server can reach it. */
export const RETURNS: Readonly<Record<string, { readonly before: string; readonly meanwhile: string }>> = {
  'with its data': { before: '', meanwhile: '' },
  empty: {
    before: '',
    meanwhile: ['version', 'pieces', 'positions', 'logs', 'commands', 'messages']
      .map((name) => `drop table silo_${name};`)
      .join(' '),
  },
  older: {
    before: TABLES.map((name) => `create table old_${name} as select * from ${name};`).join(' '),
    meanwhile: TABLES.map(
      (name) => `delete from ${name}; insert into ${name} select * from old_${name};`,
    ).join(' '),
  },
}

/** Two servers go on while their database is away, and lose nothing when it is back. */
export async function checkRestart(
  t: Test,
  database: Database,
  open: () => Backend,
  { before, meanwhile }: { readonly before: string; readonly meanwhile: string },
): Promise<void> {
  const secret = randomBytes(32)
  const nodes = await Promise.all(
    ['a', 'b'].map((serverId) =>
      MeshNode.start({ clusterId: 'test', serverId, secret, backend: open(), syncIntervalMs: 100 }),
    ),
  )
  t.teardown(() => Promise.all(nodes.map((node) => node.stop())))
  const [a, b] = nodes.map((node) => node.storage('vault')) as [Storage, Storage]
  const both = async (quantity: bigint) => {
    await until(() => [a, b].every((vault) => vault.quantity('stone') === quantity))
  }
  a.deposit('stone', 10)
  b.deposit('stone', 1)
  await both(11n)
  if (before) await database.run(before)
  a.deposit('stone', 5)
  await both(16n)
  await database.kill()
  a.deposit('stone', 20)
  b.deposit('stone', 2)
  t.equal(a.tryWithdraw('stone', 35)?.kind, 'backed', 'withdrawals within rights go on')
  if (meanwhile) await database.changeUnseen(meanwhile)
  await database.start()
  await both(3n)
  b.deposit('stone', 4)
  await both(7n)
  t.pass('all servers are equal')
}
