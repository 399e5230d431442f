import {
  MAX_MESSAGES_SENT,
  MAX_MESSAGES_WAITING,
  MESSAGE_LIFE_MS,
  type MessageStore,
  type ServerMessage,
} from '../../base/ports/backend.js'
import { bufferOf, inParts, lastWithin } from './rows.js'
import type { SqlEngine } from './sql-engine.js'

/** The approximate size of one read. */
const RECEIVED_BYTES = 4 * 1024 * 1024
/** Messages that nobody takes are removed at one in so many calls of `receive`. Each server calls it at least once a second. */
const RECEIVES_PER_CLEANING = 30

/** Messages to and from one server. A receiver takes whatever it finds, and asks for no position. So a message that a slow transaction commits late is not missed. */
export class SqlMessages implements MessageStore {
  private received = 0

  constructor(
    private readonly engine: SqlEngine,
    private readonly cluster: string,
    private readonly server: string,
  ) {}

  /** Servers that send at the same moment may each exceed the bound by one call. */
  async send(messages: readonly ServerMessage[]): Promise<void> {
    const { cluster } = this
    const { db, nowMs } = this.engine
    const servers = [...new Set(messages.map(({ to }) => to))]
    const rows = await db
      .selectFrom('messages')
      .select(({ fn }) => ['receiver', fn.countAll().as('waiting')])
      .where('cluster', '=', cluster)
      .where('receiver', 'in', servers)
      .groupBy('receiver')
      .execute()
    const waiting = new Map(rows.map((row) => [row.receiver, Number(row.waiting)]))
    const taken = messages.filter(({ to }) => {
      const count = (waiting.get(to) ?? 0) + 1
      waiting.set(to, count)
      return count <= MAX_MESSAGES_WAITING
    })
    for (const part of inParts(taken))
      await db
        .insertInto('messages')
        .values(
          part.map(({ to, bytes }) => {
            return { cluster, receiver: to, sent_ms: nowMs, size: bytes.length, bytes: bufferOf(bytes) }
          }),
        )
        .execute()
    await this.engine.wake(servers)
  }

  async receive(): Promise<readonly Uint8Array[]> {
    const { cluster, server } = this
    const { db } = this.engine
    if (this.received++ % RECEIVES_PER_CLEANING === 0) await this.clean()
    const waiting = db
      .selectFrom('messages')
      .where('cluster', '=', cluster)
      .where('receiver', '=', server)
      .orderBy('id')
      .limit(MAX_MESSAGES_SENT)
    const rows = await waiting
      .select(['id', this.engine.bytes.as('bytes')])
      .where('id', '<=', lastWithin(db, waiting.select(['id as position', 'size']), RECEIVED_BYTES))
      .execute()
    if (rows.length === 0) return []
    const ids = rows.map(({ id }) => id)
    await db.deleteFrom('messages').where('id', 'in', ids).execute()
    return rows.map(({ bytes }) => bytes)
  }

  /** Deletes expired messages, and those dated in the future because the database's clock was set back. */
  private async clean(): Promise<void> {
    const { db, nowMs } = this.engine
    const rows = await db
      .selectFrom('messages')
      .select('id')
      .where('cluster', '=', this.cluster)
      .where(({ eb, or }) =>
        or([
          eb('sent_ms', '<', eb(nowMs, '-', MESSAGE_LIFE_MS)),
          eb('sent_ms', '>', eb(nowMs, '+', MESSAGE_LIFE_MS)),
        ]),
      )
      .limit(MAX_MESSAGES_WAITING)
      .execute()
    const ids = rows.map(({ id }) => id)
    if (ids.length > 0) await db.deleteFrom('messages').where('id', 'in', ids).execute()
  }
}
