import { Pool } from 'pg'
import t from 'tap'
import { CREATE_TABLE, saveRow } from '../../../docs/examples/sql-store.js'
import type { MeshNode } from '../../../src/index.js'
import { Bag, type Items } from '../../items/saves/carrier.js'
import { TestMesh } from '../../node/mesh.js'
import { SHARED_URL, withoutPostgres } from './postgres-server.js'

t.test("the manual's store for a SQL table", { skip: withoutPostgres }, async (t) => {
  const schema = `silo_saves_${process.pid}`
  const pool = new Pool({ connectionString: SHARED_URL, options: `-c search_path=${schema}` })
  await pool.query(`create schema ${schema}; ${CREATE_TABLE}`)
  t.teardown(() => pool.query(`drop schema ${schema} cascade`).finally(() => pool.end()))
  const mesh = new TestMesh(t)
  const hub = await mesh.start('hub')
  const game = await mesh.start('game', { peers: [hub.address] })
  await game.ready
  const login = async (node: MeshNode, callbackTimeoutMs = 60_000) => {
    const bag = new Bag()
    const session = await node.saves.open<Items>(
      { player: 'steve' },
      {
        ...saveRow(pool, 'steve'),
        inventory: bag,
        apply: (saved) => Object.assign(bag.items, saved ?? { 'minecraft:diamond': 64 }),
        snapshot: () => bag.items,
        callbackTimeoutMs,
        timeoutMs: 120_000,
      },
    )
    return { bag, session }
  }

  const row = saveRow<number>(pool, 'alex')
  const { signal } = new AbortController()
  const race = (replaces: string | null, round: string) =>
    Promise.allSettled([1, 2, 3].map((state) => row.write({ state, mark: round }, { replaces, signal })))
  for (const results of [await race(null, 'first'), await race('first', 'second')])
    t.equal(results.filter(({ status }) => status === 'fulfilled').length, 1, 'one of three writers wins')

  const first = await login(game, 3_000)
  first.session.storage('vault').insert('diamond', 10)
  const blocker = await pool.connect()
  await blocker.query("begin; select from saves where id = 'steve' for update")
  await t.rejects(first.session.save(), { code: 'SAVE_WRITE_STALLED' })
  first.session.storage('vault').insert('diamond', 5)
  await blocker.query('rollback')
  blocker.release()
  const second = await login(hub)
  t.same(second.bag.items, { 'minecraft:diamond': 49 })
  t.equal(await hub.storage('vault').read('diamond', { level: 'STRONG' }), 15n)
  await second.session.close()
})
