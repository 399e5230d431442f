import type {
  BackendConnectOptions,
  BackendSession,
  CellStore,
  CommandLog,
  CrashLoss,
  MessageStore,
} from '../../base/ports/backend.js'
import { pauseMs } from '../real-time.js'
import { migrate } from './migrations.js'
import { SqlCells } from './sql-cells.js'
import type { SqlEngine, SqlStore } from './sql-engine.js'
import { SqlLog } from './sql-log.js'
import { SqlMessages } from './sql-messages.js'

/** Just below the node's call timeout of ten seconds. */
const OPEN_MS = 9_500

/**
 * One server's session on any SQL database. It translates driver errors, and neither they nor the session expose
 * connection details when inspected.
 */
export class SqlSession implements BackendSession {
  readonly cells: CellStore
  readonly keys: CommandLog
  readonly messages: MessageStore
  readonly identity: string
  readonly losesOnCrash: CrashLoss
  readonly warnings: readonly string[]
  readonly #engine: SqlEngine

  private constructor(
    engine: SqlEngine,
    { identity, losesOnCrash, warnings }: SqlStore,
    { clusterId, serverId }: BackendConnectOptions,
  ) {
    this.#engine = engine
    this.identity = identity
    this.losesOnCrash = losesOnCrash
    this.warnings = warnings
    const explained = async <Value>(answer: Promise<Value>): Promise<Value> => {
      try {
        return await answer
      } catch (error) {
        throw engine.explain(error)
      }
    }
    const cells = new SqlCells(engine, clusterId)
    const keys = new SqlLog(engine, clusterId)
    const messages = new SqlMessages(engine, clusterId, serverId)
    this.cells = {
      positions: (partition) => explained(cells.positions(partition)),
      read: (query) => explained(cells.read(query)),
      offer: (pieces) => explained(cells.offer(pieces)),
      forget: (partition, replica) => explained(cells.forget(partition, replica)),
    }
    this.keys = {
      read: (query) => explained(keys.read(query)),
      append: (commands) => explained(keys.append(commands)),
      truncate: (before) => explained(keys.truncate(before)),
    }
    this.messages = {
      send: (sent) => explained(messages.send(sent)),
      receive: () => explained(messages.receive()),
    }
  }

  /**
   * Opens a session, which then owns the engine. The engine is closed with the session, or at once if opening fails.
   */
  static async open(engine: SqlEngine, options: BackendConnectOptions): Promise<SqlSession> {
    let isSettled = false
    // Close the engine on timeout, because a frozen database may answer later and nobody would close that session.
    void pauseMs(OPEN_MS).then(() => (isSettled ? undefined : engine.close()))
    try {
      await engine.open()
      await migrate(engine)
      return new SqlSession(engine, await engine.store(), options)
    } catch (error) {
      await engine.close()
      throw engine.explain(error)
    } finally {
      isSettled = true
    }
  }

  close(): Promise<void> {
    return this.#engine.close()
  }
}
