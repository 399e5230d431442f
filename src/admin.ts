/**
 * Makes an embedded node operable: the `silo-mesh` command, health probes, metrics and the dashboard.
 * @module silo-mesh/admin
 */

export { type AdminOptions, type AdminServer, serveAdmin } from './admin/serve-admin.js'
export type { LentSaves } from './desk/lent-saves.js'
