import { sql } from 'kysely'
import type { BackendConnectOptions } from '../../base/ports/backend.js'
import { pauseMs } from '../real-time.js'
import type { SqlEngine } from './sql-engine.js'

/** Less than a tick of a game. The query reads one row for each replica. */
const POLL_MS = 40

/** Polls for changes in a database that has no notifications. */
export class SqlPoller {
  private isStopped = false
  private seen = ''

  constructor(
    private readonly db: SqlEngine['db'],
    private readonly options: BackendConnectOptions,
  ) {}

  start(): void {
    void this.poll()
  }

  stop(): void {
    this.isStopped = true
  }

  private async poll(): Promise<void> {
    while (!this.isStopped) {
      try {
        await this.look()
      } catch {
        // The next call of the session shows what is wrong.
      }
      await pauseMs(POLL_MS)
    }
  }

  private async look(): Promise<void> {
    const { clusterId, onNews, serverId } = this.options
    const [row] = await this.db
      .selectNoFrom(({ selectFrom }) => [
        selectFrom('positions')
          .select(sql<string>`sum(ends)`.as('total'))
          .where('cluster', '=', clusterId)
          .as('cells'),
        selectFrom('logs').select('ends').where('cluster', '=', clusterId).as('keys'),
        selectFrom('messages')
          .select('id')
          .where('cluster', '=', clusterId)
          .where('receiver', '=', serverId)
          .limit(1)
          .as('message'),
      ])
      .execute()
    const now = `${row?.cells} ${row?.keys}`
    if (now !== this.seen) onNews()
    else if ((row?.message ?? null) !== null) onNews('messages')
    this.seen = now
  }
}
