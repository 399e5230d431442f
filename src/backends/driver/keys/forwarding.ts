import { encodeMessage } from '../../../base/codec/encode.js'
import { boolean, bytes, string, uint } from '../../../base/codec/fields.js'
import { union, variant } from '../../../base/codec/layouts.js'
import { ifReadable } from '../../../base/codec/readable.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import { MAX_SERVER_ID_LENGTH } from '../../../base/model/identity.js'
import { MAX_SERVER_MESSAGE_BYTES } from '../../../base/ports/backend.js'
import type { Authenticator } from '../authenticator.js'

/** What servers say to each other about commands that one of them appends for the other. */
export type Forwarding =
  | {
      readonly type: 'command'
      readonly from: string
      /** The sender's last applied command. Ids of sessions and leases mean the same only in a log that has this one. */
      readonly index: number
      readonly term: number
      readonly wantsReceipt: boolean
      readonly data: Uint8Array
    }
  /** Names the server that has appended a command of the receiver, or that appends those of the sender. */
  | { readonly type: 'receipt'; readonly helper: string }

/** The rest of a message needs less than the difference. */
export const MAX_FORWARDED_BYTES = MAX_SERVER_MESSAGE_BYTES - 1_024
/** The first byte of such a message. No envelope of a link begins with it. */
const MARK = 0xff

const from = string('forwarding.from', MAX_SERVER_ID_LENGTH)
const LAYOUT = union<Forwarding>({
  command: variant(0, {
    from,
    index: uint('forwarding.index'),
    term: uint('forwarding.term'),
    wantsReceipt: boolean('forwarding.wants_receipt'),
    data: bytes('forwarding.data', MAX_FORWARDED_BYTES),
  }),
  receipt: variant(1, { helper: string('forwarding.helper', MAX_SERVER_ID_LENGTH) }),
})

export function isForwarding(message: Uint8Array): boolean {
  return message[0] === MARK
}

/** The message is authenticated like a row of the log, since its receiver would otherwise authenticate a stranger's command. */
export function encodeForwarding(authenticator: Authenticator, to: string, message: Forwarding): Uint8Array {
  return Buffer.concat([
    Uint8Array.of(MARK),
    authenticator.authenticate(placeOf(to), encodeMessage(LAYOUT.write(message))),
  ])
}

/** Returns undefined for a message that was altered, or that a later version has written. */
export function decodeForwarding(
  authenticator: Authenticator,
  to: string,
  message: Uint8Array,
): Forwarding | undefined {
  const opened = authenticator.verify(placeOf(to), message.subarray(1))
  return opened && ifReadable(() => LAYOUT.read(decodeTuple(opened), 0))
}

function placeOf(server: string): string {
  return `mailbox ${server}`
}
