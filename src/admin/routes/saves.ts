import * as v from 'valibot'
import { TOKEN } from '../../base/model/store-token.js'
import { call } from '../route.js'
import { timeoutMs } from './fields.js'

const save = { kind: v.picklist(['player', 'world']), id: v.string() }
const accepted = v.object({ accepted: v.boolean() })

/** An operator's decisions about saves. */
const liveWrites = v.array(
  v.object({ identity: v.string(), token: v.pipe(v.string(), v.regex(TOKEN)), server: v.string() }),
)

export const saveRoutes = {
  save_accept: call(
    'POST /v1/saves/accept',
    'Let one save load as it is, if nobody can reconcile it',
    { ...save, timeout_ms: timeoutMs },
    accepted,
  ),
  saves_accept_server: call(
    'POST /v1/saves/accept-server',
    'For 30 days, let the saves of a server load as they are, if nobody can reconcile them',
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
    'For 30 days, let the saves that were made until now load as they are, outdated copies included',
    { timeout_ms: timeoutMs },
    accepted,
  ),
  save_stores: call(
    'GET /v1/saves/stores',
    'List the stores of saves that the mesh remembers',
    { timeout_ms: timeoutMs },
    v.object({
      stores: v.array(
        v.object({
          id: v.string(),
          /** Absent if the store has none, so that no backup can check for it. */
          identity: v.exactOptional(v.string()),
          place: v.string(),
          /** Where the servers have found it since their latest starts. */
          places: v.array(v.string()),
          holds: v.array(v.picklist(['player', 'world'])),
          servers: v.array(v.string()),
        }),
      ),
      /** The identities that restores have given. `isReplaced` tells by them which stores the mesh refuses. */
      restored: v.array(v.string()),
      /** Always empty. The command of 0.10.0 requires the field. */
      older_servers: v.array(v.string()),
      /** False if no majority has answered, so that the list may lack stores. */
      is_current: v.boolean(),
    }),
  ),
  save_store_forget: call(
    'POST /v1/saves/stores/forget',
    'Stop expecting a store of saves in backups',
    { id: v.string(), timeout_ms: timeoutMs },
    v.object({ id: v.string() }),
  ),
  save_store_use: call(
    'POST /v1/saves/stores/use',
    'Move the mesh to a store of saves that it refuses, for players or chunks if that is given, and refuse the present one instead',
    { id: v.string(), holds: v.exactOptional(v.picklist(['player', 'world'])), timeout_ms: timeoutMs },
    v.object({
      id: v.string(),
      /** False if no server could mark the store, so that its original and its other copies are accepted too. */
      is_sealed: v.exactOptional(v.boolean()),
    }),
  ),
  save_store_allow_former: call(
    'POST /v1/saves/stores/allow-former',
    'Let saves be carried over from a store of another mesh',
    { id: v.string(), timeout_ms: timeoutMs },
    v.object({ id: v.string() }),
  ),
  save_stores_probe: call(
    'POST /v1/saves/stores/probe',
    'Have the servers write a probe into each store of saves, which a backup must then hold',
    {},
    v.object({ writes: liveWrites }),
  ),
  save_stores_confirm: call(
    'POST /v1/saves/stores/confirm',
    'Remove those probes, and list the ones that were still there',
    { writes: liveWrites },
    v.object({ writes: liveWrites }),
  ),
  save_settle: call(
    'POST /v1/saves/settle',
    'Make the moves that followed a save on this server final',
    save,
    v.object({ moves: v.number() }),
  ),
}
