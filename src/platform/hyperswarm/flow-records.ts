import { MAX_CHANNEL_MESSAGE_BYTES } from '../../base/ports/environment.js'

/**
 * hyperdht applies no backpressure, so a channel has its own flow control. It sends at most this much beyond what
 * the peer has reported as consumed, and a reader buffers at most the window plus one message.
 */
export const WINDOW_BYTES = 2 * 1024 * 1024
/** Taken bytes are reported once there are so many. */
const REPORT_BYTES = WINDOW_BYTES / 4

const MESSAGE = 0
const TAKEN = 1
const TAKEN_BYTES = 5

/** What one record of the secret stream holds. */
type FlowRecord =
  | { readonly kind: 'message'; readonly message: Uint8Array }
  | { readonly kind: 'taken'; readonly bytes: number }

export function messageRecord(message: Uint8Array): Uint8Array {
  const record = new Uint8Array(1 + message.length)
  record[0] = MESSAGE
  record.set(message, 1)
  return record
}

export function takenRecord(bytes: number): Uint8Array {
  const record = Buffer.alloc(TAKEN_BYTES)
  record[0] = TAKEN
  record.writeUInt32LE(bytes, 1)
  return record
}

/** Undefined: not a record of this format. */
export function readRecord(record: Uint8Array): FlowRecord | undefined {
  if (record[0] === MESSAGE && record.length > 1 && record.length <= 1 + MAX_CHANNEL_MESSAGE_BYTES) {
    return { kind: 'message', message: record.subarray(1) }
  }
  if (record[0] !== TAKEN || record.length !== TAKEN_BYTES) return undefined
  return { kind: 'taken', bytes: new DataView(record.buffer, record.byteOffset).getUint32(1, true) }
}

/** Counts the bytes of one direction at both of its ends. */
export class Window {
  private open = 0
  private unreported = 0

  /** Whether another message may be sent. */
  get hasSpace(): boolean {
    return this.open < WINDOW_BYTES
  }

  /** Counts bytes that were sent or received. Returns false if they exceed the window. */
  add(bytes: number): boolean {
    const isAllowed = this.hasSpace
    this.open += bytes
    return isAllowed
  }

  /** Applies the peer's report of consumed bytes. Returns false if it reports more than was sent. */
  reported(bytes: number): boolean {
    this.open -= bytes
    return this.open >= 0
  }

  /** Counts consumed bytes, and returns the amount to report now, or 0. */
  take(bytes: number): number {
    this.unreported += bytes
    if (this.unreported < REPORT_BYTES) return 0
    const report = this.unreported
    this.open -= report
    this.unreported = 0
    return report
  }
}
