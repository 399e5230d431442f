/** Node's own driver, from 22.13 on. The types of Node 20 do not have it. */
declare module 'node:sqlite' {
  export class DatabaseSync {
    constructor(path: string)
    prepare(sql: string): {
      all(...parameters: unknown[]): unknown[]
      run(...parameters: unknown[]): { changes: number | bigint; lastInsertRowid: number | bigint }
    }
    close(): void
  }
}

declare module 'better-sqlite3' {
  export default class Database {
    constructor(path: string)
    prepare(sql: string): import('kysely').SqliteStatement
    readonly inTransaction: boolean
    close(): void
  }
}
