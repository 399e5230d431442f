import { createConnection } from 'mysql2/promise'
import t from 'tap'
import { checkEdit } from '../edited-by-hand.js'
import { mariaUnderTest, withoutMaria } from './mariadb-server.js'
import { postgresUnderTest } from './postgres-server.js'
import { PrivatePostgres, withoutPostgresServer } from './private-postgres.js'

const EDITS = {
  'a piece is deleted': "delete from silo_pieces where area = '' and begins = 0",
  'a position is deleted': "delete from silo_positions where area = ''",
  'a position is lowered': "update silo_positions set ends = 0 where area = ''",
  'a command is altered': "update silo_commands set bytes = 'something else' where number = 2",
  'a command is deleted': 'delete from silo_commands where number = 2',
  'all commands are deleted': 'delete from silo_commands',
  'the ends of the log are deleted': 'delete from silo_logs',
}

t.test('what an operator edits in PostgreSQL is repaired', { skip: withoutPostgresServer }, async (t) => {
  // Each case takes up to 15 connections. Other tests need those of the shared server.
  const { url } = await PrivatePostgres.start(t)
  for (const [name, statement] of Object.entries(EDITS))
    t.test(name, async (t) => {
      const database = await postgresUnderTest(url)
      t.teardown(() => database.close())
      await checkEdit(t, database.open, async () => {
        const client = await database.connect()
        const { rowCount } = await client.query(statement).finally(() => client.end())
        t.ok(rowCount, 'rows were edited')
      })
    })
})

t.test('what an operator edits in MariaDB is repaired', { skip: withoutMaria }, async (t) => {
  for (const [name, statement] of Object.entries(EDITS))
    t.test(name, async (t) => {
      const database = await mariaUnderTest()
      t.teardown(() => database.close())
      await checkEdit(t, database.open, async () => {
        const connection = await createConnection(database.url)
        const [result] = await connection.query(statement).finally(() => connection.end())
        t.notMatch(result, { affectedRows: 0 }, 'rows were edited')
      })
    })
})
