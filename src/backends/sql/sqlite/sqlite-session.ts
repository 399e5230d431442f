import type {
  BackendConnectOptions,
  BackendSession,
  CellStore,
  CommandLog,
  CrashLoss,
  MessageStore,
} from '../../../base/ports/backend.js'
import type { SqliteCall, SqliteOpening } from './sqlite-calls.js'
import { SqliteClient } from './sqlite-client.js'
import type { SqliteFile } from './sqlite-engine.js'

/** The session of one server. Its calls go to the thread of SQLite. */
export class SqliteSession implements BackendSession {
  identity = ''
  losesOnCrash: CrashLoss = 'latest'
  warnings: readonly string[] = []
  readonly cells: CellStore = {
    positions: (partition) => this.call('cells', 'positions', partition),
    read: (query) => this.call('cells', 'read', query),
    offer: (pieces) => this.call('cells', 'offer', pieces),
    forget: (partition, replica) => this.call('cells', 'forget', partition, replica),
  }
  readonly keys: CommandLog = {
    read: (query) => this.call('keys', 'read', query),
    append: (commands) => this.call('keys', 'append', commands),
    truncate: (before) => this.call('keys', 'truncate', before),
  }
  readonly messages: MessageStore = {
    send: (messages) => this.call('messages', 'send', messages),
    receive: () => this.call('messages', 'receive'),
  }
  private readonly client = SqliteClient.shared
  private readonly number: number

  private constructor(onNews: () => void) {
    this.number = this.client.add(onNews)
  }

  /** @throws ConfigError without a driver, BackendRefusedError when the file cannot be used */
  static async open(file: SqliteFile, options: BackendConnectOptions): Promise<SqliteSession> {
    const { clusterId, onNews, serverId } = options
    const session = new SqliteSession(onNews)
    try {
      const opening: SqliteOpening = { ...file, clusterId, serverId }
      return Object.assign(session, await session.call<object>('session', 'open', opening))
    } catch (error) {
      session.client.forget(session.number)
      throw error
    }
  }

  async close(): Promise<void> {
    this.client.forget(this.number)
    await this.call('session', 'close')
  }

  private call<Value>(
    store: SqliteCall['store'],
    method: string,
    ...given: readonly unknown[]
  ): Promise<Value> {
    return this.client.call({ session: this.number, store, method, given })
  }
}
