/**
 * Servers that share a MariaDB instead of links. It needs the packages `kysely` and `mysql2`.
 * @module silo-mesh/mariadb
 */

export { MariaBackend, type MariaBackendOptions } from './backends/sql/mariadb/mariadb-backend.js'
