/**
 * The bytes of one operation cell in memory. They never reach a disk or a link, so the layout may change freely.
 *
 *     head (2 bytes)   the record's length in units of 4 bytes, and three flags
 *     number, rest     its sequence number, and how many further numbers belong to its batch
 *     storage, id      the index of the storage's namespace, and the operation id
 *     value            expiry, time made, verb and amount, item, withdrawal id, amount moved, origin
 *
 * Integers are varints, and the number and the times are differences from those of the chunk's first record. A text is a
 * UUID in 16 bytes, the number of an interned text, or its characters. A deposit with a UUID takes 36 or 40 bytes.
 */

import type { ObjectValue } from '../model/cell.js'
import { NOT_SHARED, type SharedTexts } from './shared-texts.js'

/** Records begin at multiples of this. */
export const RECORD_UNIT = 4
/** Bounds each text of a value, so that the head can express the record's length. */
const LONGEST_TEXT = 2_048

const UNITS_MASK = 0x1fff
const IS_REMOVED = 0x2000
/** The record ends after the id, and the log keeps its value on the heap. */
const IS_UNUSUAL = 0x4000
const IS_REVERSIBLE = 0x8000

/** The two lowest bits of a text's tag. The other bits are its length, or the number of the interned text. */
const Form = { latin: 0, wide: 1, shared: 2, uuid: 3 } as const
const FORMS = 4
/** Twice the difference of two such times is still a safe integer. */
const LATEST_TIME = 2 ** 50

const UUID_LENGTH = 36
const DASH = 0x2d
/** Where the two digits of each byte of a UUID begin. */
const UUID_DIGITS = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34]
const DIGITS = '0123456789abcdef'
/** The characters of the UUID that is being read. Only the digits are ever overwritten. */
const uuidText = Buffer.alloc(UUID_LENGTH, DASH)
/** By character code: the value of a lower-case hexadecimal digit, or -1. */
const DIGIT_VALUES = Int8Array.from({ length: 128 }, (_, code) => DIGITS.indexOf(String.fromCharCode(code)))

/** The value of nearly every operation cell. state/operations/operation-cell.ts explains the fields. */
export type UsualValue = readonly [
  expiresAtMs: number,
  content: string,
  withdrawalId: string,
  amount: string | null,
  origin: string,
  madeAtMs: number,
  isReversible: boolean,
]

/** What the number and the times of a chunk's records are counted from. */
export interface RecordBase {
  readonly firstNumber: number
  readonly baseExpiryMs: number
  readonly baseMadeAtMs: number
}

export interface RecordHead {
  readonly number: number
  readonly batchRest: number
  readonly namespace: number
  readonly id: string
}

/** Whether a record would return exactly this value. Values of other versions, and of duplicates, have other lengths. */
export function isUsual(value: ObjectValue): value is UsualValue {
  if (value.length !== 7 || typeof value[6] !== 'boolean' || !isTime(value[0]) || !isTime(value[5]))
    return false
  const amount = value[3]
  return (
    isText(value[1]) &&
    isText(value[2]) &&
    isText(value[4]) &&
    (amount === null || (amount !== '' && isText(amount)))
  )
}

function isTime(value: unknown): boolean {
  return Number.isInteger(value) && (value as number) > 0 && (value as number) < LATEST_TIME
}

function isText(value: unknown): boolean {
  return typeof value === 'string' && value.length <= LONGEST_TEXT
}

export function recordBytes(bytes: Buffer, start: number): number {
  return (bytes.readUInt16LE(start) & UNITS_MASK) * RECORD_UNIT
}

export function isRemoved(bytes: Buffer, start: number): boolean {
  return (bytes.readUInt16LE(start) & IS_REMOVED) !== 0
}

/** Writes and reads records. It holds a position between its private calls, so it is not re-entrant. */
export class RecordCodec {
  private bytes: Buffer = Buffer.alloc(0)
  private at = 0

  constructor(private readonly shared: SharedTexts) {}

  /** An upper bound on the length of a record. */
  static mostBytes(id: string, value: UsualValue | undefined): number {
    const texts = value ? value[1].length + value[2].length + (value[3]?.length ?? 0) + value[4].length : 0
    return 2 * (id.length + texts) + 80
  }

  /** Writes a record and returns its end. Without `value`, it is marked as unusual. */
  write(
    bytes: Buffer,
    start: number,
    base: RecordBase,
    head: RecordHead,
    value: UsualValue | undefined,
  ): number {
    this.bytes = bytes
    this.at = start + 2
    this.writeUint(head.number - base.firstNumber)
    this.writeUint(head.batchRest)
    this.writeUint(head.namespace)
    this.writeText(head.id)
    if (value) {
      const content = value[1]
      this.writeInteger(value[0] - base.baseExpiryMs)
      this.writeInteger(value[5] - base.baseMadeAtMs)
      // "deposit 64 " and the item repeat far more often than their combination.
      const cut = content.indexOf(' ', content.indexOf(' ') + 1) + 1
      this.writeShared(content.slice(0, cut))
      this.writeShared(content.slice(cut))
      this.writeText(value[2])
      this.writeText(value[3] ?? '')
      this.writeShared(value[4])
    }
    const units = Math.ceil((this.at - start) / RECORD_UNIT)
    const flags = value ? (value[6] ? IS_REVERSIBLE : 0) : IS_UNUSUAL
    bytes[start] = units
    bytes[start + 1] = (units | flags) >>> 8
    return start + units * RECORD_UNIT
  }

  numberAt(bytes: Buffer, start: number, base: RecordBase): number {
    this.bytes = bytes
    this.at = start + 2
    return base.firstNumber + this.readUint()
  }

  /** Returns the record's fields. The value is undefined if it is unusual. */
  read(
    bytes: Buffer,
    start: number,
    base: RecordBase,
  ): RecordHead & { readonly value: UsualValue | undefined } {
    const number = this.numberAt(bytes, start, base)
    const batchRest = this.readUint()
    const namespace = this.readUint()
    const id = this.readText()
    const flags = bytes.readUInt16LE(start)
    return {
      number,
      batchRest,
      namespace,
      id,
      value: flags & IS_UNUSUAL ? undefined : this.readValue(base, flags),
    }
  }

  private readValue(base: RecordBase, flags: number): UsualValue {
    const expiresAtMs = base.baseExpiryMs + this.readInteger()
    const madeAtMs = base.baseMadeAtMs + this.readInteger()
    const content = this.readText() + this.readText()
    const withdrawalId = this.readText()
    const amount = this.readText() || null
    return [
      expiresAtMs,
      content,
      withdrawalId,
      amount,
      this.readText(),
      madeAtMs,
      (flags & IS_REVERSIBLE) !== 0,
    ]
  }

  /** Marks a record as removed, and releases its interned texts. */
  remove(bytes: Buffer, start: number): void {
    const flags = bytes.readUInt16LE(start)
    bytes.writeUInt16LE(flags | IS_REMOVED, start)
    if (flags & IS_UNUSUAL) return
    this.bytes = bytes
    this.at = start + 2
    for (let field = 0; field < 3; field++) this.readUint()
    this.releaseText()
    for (let field = 0; field < 2; field++) this.readUint()
    for (let field = 0; field < 5; field++) this.releaseText()
  }

  private writeUint(value: number): void {
    let rest = value
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.bytes[this.at++] = (rest & 0x7f) | 0x80
    this.bytes[this.at++] = rest
  }

  private readUint(): number {
    let value = 0
    for (let factor = 1; ; factor *= 0x80) {
      const byte = this.bytes[this.at++]!
      value += (byte & 0x7f) * factor
      if (byte < 0x80) return value
    }
  }

  /** Zigzag encoding, because a clock may go back. */
  private writeInteger(value: number): void {
    this.writeUint(value < 0 ? -2 * value - 1 : 2 * value)
  }

  private readInteger(): number {
    const value = this.readUint()
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2
  }

  private writeShared(text: string): void {
    const number = this.shared.acquire(text)
    if (number === NOT_SHARED) this.writeText(text)
    else this.writeUint(number * FORMS + Form.shared)
  }

  private writeText(text: string): void {
    if (text.length === UUID_LENGTH && this.writeUuid(text)) return
    const start = this.at
    this.writeUint(text.length * FORMS + Form.latin)
    for (let position = 0; position < text.length; position++) {
      const code = text.charCodeAt(position)
      if (code > 0xff) {
        this.at = start
        this.writeUint(text.length * FORMS + Form.wide)
        this.at += this.bytes.write(text, this.at, 'utf16le')
        return
      }
      this.bytes[this.at++] = code
    }
  }

  /** Returns false, and stays where it was, unless the text is a UUID in lower case. */
  private writeUuid(text: string): boolean {
    for (let dash = 8; dash <= 23; dash += 5) if (text.charCodeAt(dash) !== DASH) return false
    const { at, bytes } = this
    for (let byte = 0; byte < UUID_DIGITS.length; byte++) {
      const position = UUID_DIGITS[byte]!
      const high = text.charCodeAt(position)
      const low = text.charCodeAt(position + 1)
      const value = (high | low) < 0x80 ? (DIGIT_VALUES[high]! << 4) | DIGIT_VALUES[low]! : -1
      if (value < 0) return false
      bytes[at + 1 + byte] = value
    }
    bytes[at] = Form.uuid
    this.at += 1 + UUID_DIGITS.length
    return true
  }

  private readText(): string {
    const tag = this.readUint()
    const form = tag % FORMS
    if (form === Form.shared) return this.shared.textOf(tag >>> 2)
    const start = this.at
    this.at += textBytes(tag)
    if (form !== Form.uuid)
      return this.bytes.toString(form === Form.wide ? 'utf16le' : 'latin1', start, this.at)
    for (let byte = 0; byte < UUID_DIGITS.length; byte++) {
      const value = this.bytes[start + byte]!
      uuidText[UUID_DIGITS[byte]!] = DIGITS.charCodeAt(value >>> 4)
      uuidText[UUID_DIGITS[byte]! + 1] = DIGITS.charCodeAt(value & 0xf)
    }
    return uuidText.toString('latin1')
  }

  private releaseText(): void {
    const tag = this.readUint()
    if (tag % FORMS === Form.shared) this.shared.release(tag >>> 2)
    else this.at += textBytes(tag)
  }
}

/** The bytes that follow the tag of a text that is not interned. */
function textBytes(tag: number): number {
  const form = tag % FORMS
  return form === Form.uuid ? UUID_DIGITS.length : (tag >>> 2) * (form === Form.wide ? 2 : 1)
}
