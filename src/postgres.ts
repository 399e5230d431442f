/**
 * A backend that lets servers share a PostgreSQL database instead of linking directly. It needs the packages
 * `kysely` and `pg`.
 * @module silo-mesh/postgres
 */

export { PostgresBackend, type PostgresBackendOptions } from './backends/sql/postgres/postgres-backend.js'
