import type { Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Handlers } from '../handler.js'
import type { trustRoutes } from '../routes/trust.js'
import { toWire } from '../wire.js'

/** The answer waits for up to a second, so that it can say who has the new secret. */
const LOOKS = 50
const LOOK_EVERY_MS = 20

export function trustHandlers(
  { invites, keys, members }: MeshNode,
  scheduler: Scheduler,
): Handlers<typeof trustRoutes> {
  const view = () => {
    const { isUnsaved, ...holders } = keys.view()
    return { ...toWire(holders), ...(isUnsaved && { is_unsaved: true }) }
  }
  const spread = async () => {
    for (let look = 0; look < LOOKS && keys.view().awaited.length > 0; look++)
      await pause(scheduler, LOOK_EVERY_MS)
    return view()
  }
  return {
    invites: async () => toWire({ invites: invites.list() }),
    invite_create: async ({ timeout_ms: timeoutMs, ttl_ms: ttlMs, ...terms }) => {
      const invite = await invites.create({ ...terms, timeoutMs, ...(ttlMs !== undefined && { ttlMs }) })
      return toWire({ ...invite, token: invite.token })
    },
    invite_revoke: async ({ id, timeout_ms: timeoutMs }) => {
      await invites.revoke(id, { timeoutMs })
      return { id, revoked: true }
    },
    key: async () => view(),
    key_rotate: async ({ timeout_ms: timeoutMs }) => {
      await keys.rotate({ timeoutMs })
      return spread()
    },
    members_remove: async ({ server_ids: servers, timeout_ms: timeoutMs }) => {
      await members.remove(servers, { timeoutMs })
      return spread()
    },
  }
}
