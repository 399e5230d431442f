import * as v from 'valibot'
import { call, stream } from '../route.js'
import { flag, timeout } from './fields.js'

/** The longest timeout for adding or dropping a world, whose data may be large. */
export const MAX_WORLD_TIMEOUT_MS = 3_600_000
export const DEFAULT_WORLD_TIMEOUT_MS = 60_000

const world = v.string()
const timeoutMs = timeout(MAX_WORLD_TIMEOUT_MS, DEFAULT_WORLD_TIMEOUT_MS)

/** Which server hosts which world. */
export const worldRoutes = {
  worlds: stream(
    'GET /v1/worlds',
    'List the worlds of the mesh, with the servers that host them',
    {},
    /**
     * `hosted`: by the server that answers. `lasting_hosts`: those that can keep the world.
     * `doubtful_hosts`: those among them that may lack the writes of the others.
     */
    v.object({
      world,
      hosted: v.boolean(),
      hosts: v.array(v.string()),
      lasting_hosts: v.array(v.string()),
      doubtful_hosts: v.optional(v.array(v.string())),
    }),
  ),
  world_add: call(
    'POST /v1/worlds',
    'Host a world from now on; answers when its data is here',
    { world, timeout_ms: timeoutMs },
    v.object({ world, hosted: v.boolean() }),
  ),
  world_drop: call(
    'DELETE /v1/worlds/{world}',
    'Give up a world; force: also the last copy of its data',
    { world, force: flag, timeout_ms: timeoutMs },
    v.object({ world, hosted: v.boolean() }),
  ),
}
