/**
 * Servers of one machine that share a file instead of links. It needs the package `kysely`, and on Node.js 20 `better-sqlite3`.
 * @module silo-mesh/sqlite
 */

export { SqliteBackend, type SqliteBackendOptions } from './backends/sql/sqlite/sqlite-backend.js'
