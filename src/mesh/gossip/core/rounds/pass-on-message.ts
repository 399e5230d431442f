import { encodeMessage } from '../../../../base/codec/encode.js'
import * as field from '../../../../base/codec/fields.js'
import { record } from '../../../../base/codec/layouts.js'
import { MessageType } from '../../../../base/codec/message-type.js'
import type { WireTuple } from '../../../../base/codec/wire-value.js'
import { MAX_SERVER_ID_LENGTH } from '../../../../base/model/identity.js'
import { expectReplica, MAX_SERVERS, type ReplicaRow } from '../messages.js'

/** In a hello, it says that the server has the option `rounds`. */
export const ROUNDS_FEATURE = 'rounds'

/** Asks a hub to pass on some writes of the shared partition now, instead of with its next round. */
export interface PassOn {
  /** The one server that waits for them. If it is undefined, they go to all. */
  readonly waiter: string | undefined
  /** Each replica's writes up to that sequence number. */
  readonly writes: readonly ReplicaRow[]
}

const WRITES = record<ReplicaRow>('pass_on.writes', {
  replica: field.plain((element) => expectReplica(element, 'pass_on.replica')),
  sequence: field.uint('pass_on.sequence'),
})

const PASS_ON = record<PassOn>('pass_on', {
  waiter: field.nullable(field.string('pass_on.waiter', MAX_SERVER_ID_LENGTH)),
  writes: field.list('pass_on.writes', MAX_SERVERS, WRITES),
})

/** Replicas beyond the limit of a message are left out, and wait for the receiver's round. */
export function encodePassOn({ waiter, writes }: PassOn): Uint8Array {
  const fitting = { waiter, writes: writes.slice(0, MAX_SERVERS) }
  return encodeMessage([MessageType.passOn, ...PASS_ON.write(fitting)])
}

/** @throws FrameError */
export function passOnFromTuple(tuple: WireTuple): PassOn {
  return PASS_ON.read(tuple, 1)
}
