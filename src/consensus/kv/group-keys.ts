/**
 * What a group says of itself, in its own strong keys.
 *
 *     group/members      most members that the group has had, and whether it is in use (see `MemberCount`), as decimal text
 *     group/ended        id of the group that goes on instead; from then on this one executes nothing
 *     group/home         the home of these keys, after the first move: see consensus/home/core/home.ts
 *     group/moved        the next home and its mover; from then on this one executes nothing
 *     group/restored     the replicas that recovered this group when all servers were lost, a line each, newest first
 *     group/restore-terms   whom the mesh admits since the last of those: see mesh/link/restores.ts
 *     retired            put with each change of a server that is gone for good; has no value
 *     retired/<server>            a server that is gone for good: see mesh/membership/core/retirement.ts
 *     retired-bytes/<key>/<hash>/<number>   a part of such an entry, or of a report: see mesh/membership/retirement-parts.ts
 *     retired-held/<server>/<member>   what a member holds of it, until it has been reclaimed
 *     retired-reported/<server>   put with each such report, so that one comparison covers all of them; has no value
 *     retired-standing/<member>   the run of a member that uses standing reports, and its report while it is stopped
 *     retired-standing            put with each change of those, for the same reason; has no value
 *     trust/rotation              the last rotation of the mesh secret: see mesh/trust/core/entries.ts
 *     trust/key/<server>          the key that owns a name, and its role
 *     trust/invite/<id>           the terms of a token
 */
export const GROUP_PREFIX = 'group/'
export const GROUP_MEMBERS_KEY = `${GROUP_PREFIX}members`
export const GROUP_ENDED_KEY = `${GROUP_PREFIX}ended`
export const GROUP_HOME_KEY = `${GROUP_PREFIX}home`
export const GROUP_MOVED_KEY = `${GROUP_PREFIX}moved`
export const GROUP_RESTORED_KEY = `${GROUP_PREFIX}restored`
export const RESTORE_TERMS_KEY = `${GROUP_PREFIX}restore-terms`
export const RETIREMENTS_KEY = 'retired'
export const RETIREMENT_PREFIX = `${RETIREMENTS_KEY}/`
/** It sorts before the records, so a copy that goes by the order of the keys has the parts first. */
export const RECORD_PART_PREFIX = 'retired-bytes/'
export const HOLDING_PREFIX = 'retired-held/'
export const REPORTED_PREFIX = 'retired-reported/'
export const STANDING_KEY = 'retired-standing'
export const STANDING_PREFIX = `${STANDING_KEY}/`
export const TRUST_PREFIX = 'trust/'
export const ROTATION_KEY = `${TRUST_PREFIX}rotation`
export const BINDING_PREFIX = `${TRUST_PREFIX}key/`
export const INVITE_PREFIX = `${TRUST_PREFIX}invite/`
