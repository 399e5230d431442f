import type { CommandLog, LogAppend, LogPage, LogQuery } from '../../base/ports/backend.js'
import { bufferOf, inParts, lastWithin } from './rows.js'
import { inTransaction, type SqlEngine } from './sql-engine.js'

/** The log of one cluster. Its row is locked from the comparison of the last index to the commit. */
export class SqlLog implements CommandLog {
  constructor(
    private readonly engine: SqlEngine,
    private readonly cluster: string,
  ) {}

  async read({ from, maxBytes }: LogQuery): Promise<LogPage> {
    const { db } = this.engine
    const following = db
      .selectFrom('commands')
      .select(['number as position', 'size'])
      .where('cluster', '=', this.cluster)
      .where('number', '>=', from)
      .orderBy('number')
    // One statement sees one state of both tables.
    const rows = await db
      .selectFrom('logs')
      .leftJoin('commands', (join) =>
        join
          .onRef('commands.cluster', '=', 'logs.cluster')
          .on('number', '>=', from)
          .on('number', '<=', lastWithin(db, following, maxBytes)),
      )
      .select(['begins', 'ends', this.engine.bytes.$castTo<Uint8Array | null>().as('bytes')])
      .where('logs.cluster', '=', this.cluster)
      .orderBy('number')
      .execute()
    if (rows.length === 0) return { first: 1, last: 0, commands: [] }
    const first = Number(rows[0]!.begins)
    const commands = from < first ? [] : rows.flatMap(({ bytes }) => (bytes ? [bytes] : []))
    return { first, last: Number(rows[0]!.ends), commands }
  }

  async append({ after, commands }: LogAppend): Promise<number> {
    const { cluster } = this
    const ends = after + commands.length
    const stored = await inTransaction(this.engine, async (db) => {
      const { numUpdatedRows } = await db
        .updateTable('logs')
        .set({ ends })
        .where('cluster', '=', cluster)
        .where('ends', '=', after)
        .executeTakeFirst()
      if (numUpdatedRows === 0n) {
        const found = await db.selectFrom('logs').select('ends').where('cluster', '=', cluster).execute()
        if (found.length > 0) return 0
        await db
          .insertInto('logs')
          .values({ cluster, begins: after + 1, ends })
          .execute()
        // Remove commands that were orphaned by a manual deletion of the log's row.
        await db.deleteFrom('commands').where('cluster', '=', cluster).execute()
      }
      const rows = commands.map((bytes, at) => {
        return { cluster, number: after + 1 + at, size: bytes.length, bytes: bufferOf(bytes) }
      })
      for (const part of inParts(rows)) await db.insertInto('commands').values(part).execute()
      return commands.length
    })
    if (stored > 0) await this.engine.wake()
    return stored
  }

  async truncate(before: number): Promise<void> {
    const { cluster } = this
    await inTransaction(this.engine, async (db) => {
      const [row] = await db
        .selectFrom('logs')
        .select(['begins', 'ends'])
        .where('cluster', '=', cluster)
        .$if(this.engine.locksRows, (query) => query.forUpdate())
        .execute()
      if (!row) return
      const begins = Math.min(before, Number(row.ends) + 1)
      if (begins <= Number(row.begins)) return
      await db.updateTable('logs').set({ begins }).where('cluster', '=', cluster).execute()
      await db.deleteFrom('commands').where('cluster', '=', cluster).where('number', '<', begins).execute()
    })
  }
}
