/**
 * A backend that lets servers on one machine share a SQLite file instead of linking directly. It needs the package
 * `kysely`, and on Node.js 20 `better-sqlite3`.
 * @module silo-mesh/sqlite
 */

export { SqliteBackend, type SqliteBackendOptions } from './backends/sql/sqlite/sqlite-backend.js'
