/** How each type of entity is stored and where it stands, for code that treats all types alike. */

import { ifReadable } from '../../base/codec/readable.js'
import { keySegment } from '../../base/model/world-position.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { type Anchor, anchorOf } from './anchor.js'
import { type ContainerTransfer, containerTransferOf } from './container-transfer.js'
import type { Entity } from './entity.js'
import { ANCHOR_PREFIX, anchorKey, lastSegment, STORAGE_PREFIX } from './keys.js'
import { readDefinition, type StorageDefinition } from './storages.js'
import { type Transfer, transferOf } from './transfer.js'
import { CONTAINER_TRANSFERS, TRANSFERS } from './transfer-records.js'

export interface EntityType<Stored extends Entity = Entity> {
  /** Names the type in keys and messages. */
  readonly name: 'anchor' | 'transfer' | 'container-transfer' | 'storage'
  /** All keys of the entities begin with this. A transaction puts at most one of them. */
  readonly prefix: string
  find(store: StrongKeys, id: string): KeyValue | undefined
  /** @throws FrameError when a later version wrote it */
  decode(store: StrongKeys, entry: KeyValue): Stored
}

export const ANCHOR: EntityType<Anchor> = {
  name: 'anchor',
  prefix: ANCHOR_PREFIX,
  find: (store, id) => store.get(anchorKey(id)),
  decode: (_, entry) => anchorOf(entry),
}

export const TRANSFER: EntityType<Transfer> = {
  name: 'transfer',
  prefix: TRANSFERS.stem,
  find: (store, id) => TRANSFERS.find(store, id),
  decode: (_, entry) => transferOf(entry),
}

export const CONTAINER_TRANSFER: EntityType<ContainerTransfer> = {
  name: 'container-transfer',
  prefix: CONTAINER_TRANSFERS.stem,
  find: (store, id) => CONTAINER_TRANSFERS.find(store, id),
  decode: (_, entry) => containerTransferOf(entry),
}

export const STORAGE: EntityType<StorageDefinition> = {
  name: 'storage',
  prefix: STORAGE_PREFIX,
  find: (store, id) => store.get(STORAGE_PREFIX + keySegment(id)),
  decode: readDefinition,
}

export const ENTITY_TYPES: readonly EntityType[] = [ANCHOR, TRANSFER, CONTAINER_TRANSFER, STORAGE]

export function typeOfKey(key: string): EntityType | undefined {
  return ENTITY_TYPES.find(({ prefix }) => key.startsWith(prefix))
}

/** Names an entity among those of all types. Unlike its key, the path stays when a transfer gets a stock level. */
export function pathOf(type: EntityType, id: string): string {
  return `${type.name}/${keySegment(id)}`
}

/** Undefined for a key that holds no entity. */
export function pathOfKey(key: string): string | undefined {
  const type = typeOfKey(key)
  return type && `${type.name}/${lastSegment(key)}`
}

/** The fields that place an entity, or a row that is to become one. */
export interface Placed {
  readonly id: string
  readonly world?: string | undefined
  readonly anchor?: string
  readonly from?: string
  readonly to?: string
}

/** The ids of the anchors without which an entity cannot exist. */
export function anchorsOf({ anchor, from, to }: Placed): string[] {
  return [anchor, from, to].filter((id) => id !== undefined)
}

/** A transfer stands in the worlds of its two anchors, and a shared storage in none. */
export function worldsOf(entity: Placed, worldsOfAnchor: (id: string) => readonly string[]): string[] {
  return entity.world === undefined ? anchorsOf(entity).flatMap(worldsOfAnchor) : [entity.world]
}

/** Undefined if a later version wrote the entry. */
export function readEntity(store: StrongKeys, entry: KeyValue): (Entity & Placed) | undefined {
  return ifReadable(() => typeOfKey(entry.key)?.decode(store, entry))
}
