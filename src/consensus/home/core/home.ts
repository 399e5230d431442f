import { GROUP_HOME_KEY, GROUP_MOVED_KEY } from '../../kv/group-keys.js'
import type { StateMachine } from '../../kv/state-machine.js'

/**
 * Where a mesh keeps its strong keys after a move, as `<epoch>.<random id>.<place>`. It is a single string because a
 * cell, a strong key and a group id all carry it.
 */
export type Home = string

/** No move has happened: the options of the servers name the place. */
export const FIRST_HOME: Home = ''
/** The place that means the Raft group. Any other place is the name of a backend. */
export const MESH_PLACE = 'mesh'
export const HOME_ID_BYTES = 3
/** The length limit makes a home fit into a group id. */
export const PLACE_NAME = /^[a-z0-9-]{1,16}$/
const HOME = /^[1-9]\d{0,4}\.[0-9a-f]{6}\.[a-z0-9-]{1,16}$/

/** A move that has frozen its source. */
export interface Move {
  readonly to: Home
  /** The one replica that copies the keys. */
  readonly mover: string
}

type Keys = Pick<StateMachine, 'get'>

export function makeHome(epoch: number, id: Uint8Array, place: string): Home {
  return `${epoch}.${Buffer.from(id).toString('hex')}.${place}`
}

/** Parses a home. An invalid value reads as the first home, which loses every comparison. */
export function readHome(value: Uint8Array | string | undefined): Home {
  const text = typeof value === 'string' ? value : Buffer.from(value ?? []).toString()
  return HOME.test(text) ? text : FIRST_HOME
}

export function epochOf(home: Home): number {
  return Number(home.split('.')[0])
}

/** Undefined for the first home. */
export function placeOf(home: Home): string | undefined {
  return home.split('.')[2]
}

/** A total order: by epoch, and then by id. Positive when `one` is the later home. */
export function compareHomes(one: Home, other: Home): number {
  return epochOf(one) - epochOf(other) || Number(one > other) - Number(one < other)
}

export function latestHome(...homes: Home[]): Home {
  return homes.sort(compareHomes).at(-1) ?? FIRST_HOME
}

/** Appends the home to a group id, so that the journal and every Raft message identify the home too. */
export function groupAt(id: string, home: Home): string {
  return home === FIRST_HOME ? id : `${id}@${home}`
}

export function homeOfGroup(groupId: string): Home {
  return readHome(groupId.split('@')[1] ?? '')
}

export function homeOfKeys(keys: Keys): Home {
  return readHome(keys.get(GROUP_HOME_KEY)?.value ?? '')
}

export function encodeMove({ to, mover }: Move): Uint8Array {
  return Buffer.from(`${to} ${mover}`)
}

/** Undefined while the keys are not frozen. */
export function moveOf(keys: Keys): Move | undefined {
  const stored = keys.get(GROUP_MOVED_KEY)
  if (!stored) return undefined
  const [to, mover = ''] = Buffer.from(stored.value).toString().split(' ')
  return { to: readHome(to), mover }
}
