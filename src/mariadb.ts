/**
 * A backend that lets servers share a MariaDB database instead of linking directly. It needs the packages `kysely`
 * and `mysql2`.
 * @module silo-mesh/mariadb
 */

export { MariaBackend, type MariaBackendOptions } from './backends/sql/mariadb/mariadb-backend.js'
