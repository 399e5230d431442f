import * as v from 'valibot'
import { MAX_HOLD_MS } from '../../saves/hold/core/hold-messages.js'
import { call, stream } from '../route.js'

export const MIN_HOLD_MS = 100
export const DEFAULT_HOLD_MS = 10_000
export { MAX_HOLD_MS }

export const verdictFields = {
  /** What may be off. A backup is consistent if there is nothing. */
  gaps: v.array(v.object({ server: v.string(), kind: v.string(), detail: v.string() })),
  /** The writes that were made during the hold. */
  unheld: v.array(v.object({ server: v.string(), count: v.number(), names: v.array(v.string()) })),
}

/** The steps of a backup that includes the game's saves. */
export const backupRoutes = {
  backup_place: call(
    'GET /v1/backup/place',
    "Name the database or folder of this server's saves, and give that database's password",
    {},
    v.object({
      /** A URL without its password, or an absolute path. It is absent unless `startServer` has opened the place. */
      place: v.exactOptional(v.string()),
      password: v.exactOptional(v.string()),
    }),
  ),
  backup_reconcile: stream(
    'POST /v1/backup/reconcile',
    'Have all servers reconcile the saves of players who are offline, and report how many are left',
    {},
    v.object({ left: v.number() }),
  ),
  backup_hold: call(
    'POST /v1/backup/hold',
    'Hold the moves and saves of all servers for at most so long, and catch up with them',
    {
      hold_ms: v.exactOptional(
        v.pipe(v.number(), v.integer(), v.minValue(MIN_HOLD_MS), v.maxValue(MAX_HOLD_MS)),
        DEFAULT_HOLD_MS,
      ),
    },
    v.object({ id: v.string() }),
  ),
  backup_release: call(
    'POST /v1/backup/release',
    'End a hold, and learn what it has missed',
    { id: v.string() },
    v.object(verdictFields),
  ),
}
