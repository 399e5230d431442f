/**
 * Servers that share a PostgreSQL instead of links. It needs the packages `kysely` and `pg`.
 * @module silo-mesh/postgres
 */

export { PostgresBackend, type PostgresBackendOptions } from './backends/sql/postgres/postgres-backend.js'
