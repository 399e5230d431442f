import pg from 'pg'
import t from 'tap'
import { postgresSaves } from '../../src/index.js'
import { startPgBouncer, withoutPgBouncer } from '../backends/sql/private-databases.js'
import { PrivatePostgres, withoutPostgresServer } from '../backends/sql/private-postgres.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { smallGame } from './backup-game.js'

const SETTINGS = `select pg_sleep(0.1), current_setting('search_path') as path,
  current_setting('idle_in_transaction_session_timeout') as idle`

t.test('backups through PgBouncer', { skip: withoutPostgresServer || withoutPgBouncer }, async (t) => {
  const mesh = new LoopbackMesh(t)
  const postgres = await PrivatePostgres.start(t, ['--idle_in_transaction_session_timeout=1h'])
  const direct = new pg.Pool({ connectionString: postgres.url }).on('error', () => undefined)
  const { create, node } = await smallGame(mesh, postgresSaves(direct, 'saves'))
  let holds = 0
  node.on('hold', () => holds++)

  for (const pooling of [
    ['pool_mode = transaction'],
    ['pool_mode = transaction', 'server_round_robin = 1'],
    ['pool_mode = statement'],
  ])
    await t.test(`${pooling.join(', ')} is refused, and its connections stay as they were`, async (t) => {
      const url = await startPgBouncer(t, postgres, [...pooling, 'default_pool_size = 2'])
      const pool = new pg.Pool({ connectionString: url })
      const settingsOfBoth = async () =>
        (await Promise.all([pool.query(SETTINGS), pool.query(SETTINGS)])).map(({ rows }) => rows)
      const before = await settingsOfBoth()
      t.match(await create(['--saves', url]), { exitCode: 77, stderr: /pooler .* session mode/ })
      t.same(await settingsOfBoth(), before)
      t.equal(holds, 0)
      await pool.end()
    })

  const ofSessions = await startPgBouncer(t, postgres, ['pool_mode = session'])
  t.match(await create(['--saves', ofSessions]), { exitCode: 0, stdout: /\nconsistent: / })
  await direct.end()
})
