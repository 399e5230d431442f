import {
  expectArray,
  expectBoolean,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import type { WireValue } from '../../../base/codec/wire-value.js'

/** The description of its strong group that a server sends in its heartbeats. */
export interface GroupAdvertisement {
  /** '' while it belongs to none. */
  readonly groupId: string
  /**
   * The group's highest weighted member count so far: 65,536 for each member with a disk and 1 for any other, and
   * 2³⁰ more while the group is in use. Undefined until the first count.
   */
  readonly members: number | undefined
  /** The group has a leader as far as this server knows. */
  readonly isLed: boolean
  /** This server is about to found a group, because none of its peers belongs to one. */
  readonly isFounding: boolean
  /** Ended groups that this server's linked peers still belong to. */
  readonly ended: readonly string[]
  /** The revision of the latest item rename that this server has applied, or 0. */
  readonly renamesAt: number
  /** The revision of the latest retirement change that this server has applied, or 0. */
  readonly retirementsAt: number
  /** Absent for a server without a backend. */
  readonly backends?: BackendAdvertisement
}

export interface BackendAdvertisement {
  /** The names of the backends to which the server is connected. */
  readonly places: readonly string[]
  /** Identity of the store in which it uses the strong keys now; '' for none. */
  readonly store: string
}

const MAX_PLACES = 2
const MAX_NAME_LENGTH = 200

export const MAX_GROUP_ID_LENGTH = 64
/** Most ended groups that a server remembers, and that one heartbeat names. */
export const MAX_ENDED_GROUPS = 32
const MAX_MEMBERS = 2 ** 32

export function advertisementToValue({
  groupId,
  members,
  isLed,
  isFounding,
  ended,
  renamesAt,
  retirementsAt,
  backends,
}: GroupAdvertisement): WireValue {
  const last = backends ? [[...backends.places], backends.store] : []
  return [groupId, members ?? null, isLed, isFounding, [...ended], renamesAt, retirementsAt, ...last]
}

/** @throws FrameError */
export function advertisementFromValue(value: WireValue | undefined): GroupAdvertisement {
  const fields = expectTuple(value, 5, 'heartbeat.group')
  return {
    groupId: expectString(fields[0], MAX_GROUP_ID_LENGTH, 'heartbeat.group_id'),
    members: fields[1] === null ? undefined : expectUint(fields[1], 'heartbeat.members', MAX_MEMBERS),
    isLed: expectBoolean(fields[2], 'heartbeat.is_led'),
    isFounding: expectBoolean(fields[3], 'heartbeat.is_founding'),
    ended: endedFromValue(fields[4]),
    // The remaining fields are optional.
    renamesAt: fields[5] === undefined ? 0 : expectUint(fields[5], 'heartbeat.renames_at'),
    retirementsAt: fields[6] === undefined ? 0 : expectUint(fields[6], 'heartbeat.retirements_at'),
    ...(fields[7] !== undefined && {
      backends: {
        places: expectArray(fields[7], MAX_PLACES, 'heartbeat.places').map((place) =>
          expectString(place, MAX_NAME_LENGTH, 'heartbeat.place'),
        ),
        store: expectString(fields[8], MAX_NAME_LENGTH, 'heartbeat.store'),
      },
    }),
  }
}

/** @throws FrameError */
export function endedFromValue(value: WireValue | undefined): string[] {
  return expectArray(value, MAX_ENDED_GROUPS, 'ended_groups').map((id) =>
    expectString(id, MAX_GROUP_ID_LENGTH, 'ended_group'),
  )
}
