import * as v from 'valibot'
import { call } from '../route.js'
import { timeoutMs } from './fields.js'

const save = { kind: v.picklist(['player', 'world']), id: v.string() }
const accepted = v.object({ accepted: v.boolean() })

/** An operator's decisions about saves. */
export const saveRoutes = {
  save_accept: call(
    'POST /v1/saves/accept',
    'Let one save load as it is, if nobody can reconcile it',
    { ...save, timeout_ms: timeoutMs },
    accepted,
  ),
  saves_accept_server: call(
    'POST /v1/saves/accept-server',
    'For a week, let the saves of a server load as they are, if nobody can reconcile them',
    { server_id: v.string(), timeout_ms: timeoutMs },
    accepted,
  ),
  saves_accept_restored: call(
    'POST /v1/saves/accept-restored',
    'Accept all saves from before the latest restore of the whole mesh',
    { timeout_ms: timeoutMs },
    accepted,
  ),
  saves_accept_store: call(
    'POST /v1/saves/accept-store',
    'For a week, let the saves that were made until now load as they are, outdated copies included',
    { timeout_ms: timeoutMs },
    accepted,
  ),
  save_settle: call(
    'POST /v1/saves/settle',
    'Make the moves that followed a save on this server final',
    save,
    v.object({ moves: v.number() }),
  ),
}
