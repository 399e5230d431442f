import * as v from 'valibot'
import { call } from '../route.js'
import { optionalNumber, timeoutMs } from './fields.js'

const role = v.picklist(['voter', 'member', 'observer'])

const invite = v.object({
  id: v.string(),
  role,
  state: v.picklist(['open', 'used-up', 'expired', 'revoked']),
  uses_left: v.number(),
  expires_at_ms: v.number(),
  by: v.string(),
})

const key = v.object({
  generation: v.number(),
  have: v.array(v.string()),
  awaited: v.array(v.string()),
  is_unsaved: v.optional(v.boolean()),
})

/** Tokens, the mesh secret, and servers that are not trusted any more. */
export const trustRoutes = {
  invites: call('GET /v1/invites', 'List the invites', {}, v.object({ invites: v.array(invite) })),
  invite_create: call(
    'POST /v1/invites',
    'Create a token with which a server joins',
    { role: v.exactOptional(role), uses: optionalNumber, ttl_ms: optionalNumber, timeout_ms: timeoutMs },
    v.object({ ...invite.entries, token: v.string() }),
  ),
  invite_revoke: call(
    'POST /v1/invites/revoke',
    'Revoke an invite',
    { id: v.string(), timeout_ms: timeoutMs },
    v.object({ id: v.string(), revoked: v.boolean() }),
  ),
  key: call('GET /v1/key', 'Show which servers have the present mesh secret', {}, key),
  key_rotate: call('POST /v1/key/rotate', 'Rotate the mesh secret', { timeout_ms: timeoutMs }, key),
  members_remove: call(
    'POST /v1/members/remove',
    'Remove servers, and rotate the mesh secret',
    { server_ids: v.array(v.string()), timeout_ms: timeoutMs },
    key,
  ),
}
