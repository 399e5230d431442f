import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import type { WireTuple, WireValue } from '../../base/codec/wire-value.js'
import { ConflictError, FrameError, InvalidArgumentError, NotFoundError } from '../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH } from '../../base/model/identity.js'
import type { KeyValue } from '../kv/key-value-store.js'

/** The part of an entry of the strong keys from which an entity is decoded. */
export type StoredEntity = Pick<KeyValue, 'key' | 'modRevision' | 'value'>

/** What anchors and transfers have in common. */
export interface Entity {
  /** A UUID; version 7 unless the creator chose another. */
  readonly id: string
  /** Server id of the creator. */
  readonly createdBy: string
  /** Wall time at the creator, in milliseconds since the Unix epoch. */
  readonly createdAtMs: number
  /** Server id of the server that wrote this version. */
  readonly updatedBy: string
  /** Wall time at that server, in milliseconds since the Unix epoch. */
  readonly updatedAtMs: number
  /** The value to pass as `expectedVersion`. It grows with every change, even across deletion and re-creation. */
  readonly version: number
}

/** The format version of encoded entities. A reader refuses versions that it does not know. */
const FORMAT_VERSION = 1
/** The format of transfers whose content goes on with stock levels, which a reader must not ignore. */
export const FORMAT_WITH_STOCK = 2
const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[1-8][0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/

/** @throws InvalidArgumentError unless a UUID in lower case */
export function checkEntityId(value: unknown, what: string): string {
  if (typeof value === 'string' && UUID.test(value)) return value
  throw new InvalidArgumentError(`${what}: a UUID in lower case expected`)
}

/** @throws InvalidArgumentError */
export function checkExpectedVersion(value: unknown): void {
  if (value === undefined || (Number.isSafeInteger(value) && (value as number) > 0)) return
  throw new InvalidArgumentError('expectedVersion: the version of an entity expected')
}

/** @throws NotFoundError if the entity is missing; ConflictError if its version is not the expected one */
export function requireVersion<E extends Entity>(
  entity: E | undefined,
  what: string,
  expectedVersion: number | undefined,
): E {
  if (entity === undefined) throw new NotFoundError(`no ${what}`)
  if (expectedVersion !== undefined && entity.version !== expectedVersion)
    throw new ConflictError(`${what} has version ${entity.version}, not ${expectedVersion}`)
  return entity
}

/** Who created and last updated an entity, and when. It is encoded before the content. */
export type Authorship = Pick<Entity, 'createdBy' | 'createdAtMs' | 'updatedBy' | 'updatedAtMs'>

/** `id` and `version` are the key and its revision in the strong keys, so they are not part of the value. */
export function encodeEntity(
  authorship: Authorship,
  content: WireValue,
  format = FORMAT_VERSION,
): Uint8Array {
  const { createdBy, createdAtMs, updatedBy, updatedAtMs } = authorship
  return encodeMessage([format, createdBy, createdAtMs, updatedBy, updatedAtMs, content])
}

/** @throws FrameError */
export function decodeEntity(
  id: string,
  version: number,
  value: Uint8Array,
): { entity: Entity; content: WireValue | undefined } {
  return entityFromTuple(id, version, decodeTuple(value))
}

function entityFromTuple(
  id: string,
  version: number,
  tuple: WireTuple,
): { entity: Entity; content: WireValue | undefined } {
  const [format, createdBy, createdAtMs, updatedBy, updatedAtMs, content] = tuple
  if (format !== FORMAT_VERSION && format !== FORMAT_WITH_STOCK)
    throw new FrameError(`an entity of format ${String(format)} is not known here`)
  const entity = {
    id,
    createdBy: expectString(createdBy, MAX_SERVER_ID_LENGTH, 'created_by'),
    createdAtMs: expectUint(createdAtMs, 'created_at_ms'),
    updatedBy: expectString(updatedBy, MAX_SERVER_ID_LENGTH, 'updated_by'),
    updatedAtMs: expectUint(updatedAtMs, 'updated_at_ms'),
    version,
  }
  return { entity, content }
}

/** An entity with its id and version, as events carry it. */
export function encodePayload(id: string, version: number, value: Uint8Array): Uint8Array {
  return encodeMessage([id, version, decodeTuple(value)])
}

/** Reverse of `encodePayload`. @throws FrameError */
export function decodePayload(payload: Uint8Array): { entity: Entity; content: WireValue | undefined } {
  const [id, version, tuple] = decodeTuple(payload)
  if (typeof id !== 'string' || !UUID.test(id)) throw new FrameError('payload.id: a UUID expected')
  return entityFromTuple(id, expectUint(version, 'payload.version'), expectTuple(tuple, 6, 'payload.entity'))
}
